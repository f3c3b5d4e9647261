package server

import (
	"encoding/pem"
	"net/http"
	"strconv"

	"cryptoserve/api/wire"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/format/upstream"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/keyimport"
)

const (
	importsPath = "/api/v1/key-imports"
	legacyPath  = "/api/v1/legacy-imports"
)

func (s *Server) createImport(x *exchange, in *wire.CreateImportRequest) error {
	protection := keys.Host
	if in.Protection != "" {
		if protection = keys.ParseProtection(in.Protection); protection == keys.ProtectionUnknown {
			return invalidProtection()
		}
	}
	pair, err := s.config.Engine.Imports.CreateImport(x.r.Context(), &x.call, protection)
	if err != nil {
		return err
	}
	x.setCreated(importsPath + "/" + pair.ID)
	return x.respond(wire.ImportResponse{
		ImportID: pair.ID, Protection: pair.Protection.String(), OAEPHash: string(pair.Hash),
		PublicKey: string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: pair.Public})),
		ExpiresAt: formatUnixMilli(pair.ExpiresAt),
	})
}

func (s *Server) listImports(x *exchange) error {
	return respondList(x, "imports", s.config.Engine.Imports.Imports, func(i *keys.Import) wire.Import {
		return wire.Import{
			ImportID: i.ID, Protection: i.Protection.String(), CreatedBy: i.CreatedBy,
			CreatedAt: formatUnixMilli(i.CreatedAt), ExpiresAt: formatUnixMilli(i.ExpiresAt),
		}
	})
}

func (s *Server) deleteImport(x *exchange) error {
	return x.respondEmpty(s.config.Engine.Imports.DropImport(x.r.Context(), &x.call, x.params.ByName("import")))
}

func (s *Server) importKey(x *exchange, in *wire.ImportKeyRequest) error {
	spec, err := parseKeySpec(&in.CreateKeyRequest)
	if err != nil {
		return err
	}

	x.call.Force = in.Force
	info, err := s.config.Engine.Imports.ImportKey(x.r.Context(), &x.call, spec, keyimport.ImportRequest{
		Import: x.params.ByName("import"), Wrapped: in.WrappedKey, Public: in.PublicKey,
	})
	return x.respondCreatedKey(&info, err)
}

func (s *Server) importLegacy(x *exchange, in *wire.LegacyImportRequest) error {
	request := keyimport.LegacyRequest{Import: in.ImportID, Wrapped: in.WrappedMaster, Master: in.Master}
	for _, k := range in.Keys {
		request.Versions = append(request.Versions, keyimport.LegacyVersion{
			KeyID: k.KeyID, Context: k.Context, Tenant: k.Tenant, Number: k.Version, Derivation: upstream.Derivation(k.Derivation),
		})
	}
	for _, p := range in.HybridKeys {
		request.Pairs = append(request.Pairs, keyimport.LegacyPair{
			KeyID: p.KeyID, Context: p.Context, Algorithm: p.Algorithm, Nonce: p.Nonce,
			Encrypted: p.EncryptedPrivateKey, WrapInfo: p.WrapInfo,
		})
	}
	res, err := s.config.Engine.Imports.ImportLegacy(x.r.Context(), &x.call, &request)
	if err != nil {
		return err
	}
	x.status = http.StatusCreated
	return x.respond(wire.LegacyImportResponse{Master: res.Master, Keys: res.Keys})
}

func (s *Server) listLegacyImports(x *exchange) error {
	list, err := s.config.Engine.Imports.Legacies(x.r.Context(), &x.call)
	if err != nil {
		return err
	}
	resp := wire.LegacyImportsResponse{Imports: make([]wire.LegacyImport, 0, len(list))}
	for _, info := range list {
		one := wire.LegacyImport{
			Master: info.Master.Number, CreatedAt: formatUnixMilli(info.Master.CreatedAt),
			Contexts:  make([]wire.LegacyContext, 0, len(info.Contexts)),
			DestroyAt: formatOptionalTime(info.Erasure.At), DestroyDelay: info.Erasure.Delays.String(),
			DestroyForced: info.Erasure.Forced,
		}
		for _, c := range info.Contexts {
			one.Contexts = append(one.Contexts, wire.LegacyContext{
				Context: c.Name, Keys: c.Keys, HybridKeys: c.HybridKeys, Opened: c.Usage.Processed,
				LastOpenedAt: formatOptionalTime(c.Usage.LastProcess),
			})
		}
		resp.Imports = append(resp.Imports, one)
	}
	return x.respond(resp)
}

// parseLegacyMasterNumber returns the number of the imported master key in the request path.
func parseLegacyMasterNumber(x *exchange) (uint32, error) {
	number, err := strconv.ParseUint(x.params.ByName("master"), 10, 32)
	if err != nil {
		return 0, fault.New(fault.NotFound, "api.legacy", "imported master key not found; specify its number")
	}
	return uint32(number), nil
}

func (s *Server) cancelLegacyDestruction(x *exchange) error {
	number, err := parseLegacyMasterNumber(x)
	if err != nil {
		return err
	}
	return x.respondEmpty(s.config.Engine.Imports.CancelLegacyDestruction(x.r.Context(), &x.call, number))
}

func (s *Server) destroyLegacy(x *exchange, in *wire.DestroyLegacyRequest) error {
	number, err := parseLegacyMasterNumber(x)
	if err != nil {
		return err
	}

	x.call.Force = in.Force
	return x.respondDestruction(s.config.Engine.Imports.DestroyLegacy(x.r.Context(), &x.call, number, in.Reason))
}
