package server

import (
	"net/url"
	"strconv"

	"encoding/json/v2"

	"cryptoserve/api/server/internal/codec"
	"cryptoserve/api/wire"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/keyenc"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/namedkeys"
)

const keysPath = "/api/v1/keys"

func (s *Server) listKeys(x *exchange) error {
	return respondList(x, "keys", s.config.Engine.NamedKeys.Keys, loading[*keys.NamedKey](wireKey), "prefix")
}

func (s *Server) getKey(x *exchange) error {
	return respondLarge(x, wireKey)(s.config.Engine.NamedKeys.Key(x.r.Context(), &x.call, x.params.ByName("key")))
}

func (s *Server) createKey(x *exchange, in *wire.CreateKeyRequest) error {
	spec, err := parseKeySpec(in)
	if err != nil {
		return err
	}
	info, err := s.config.Engine.NamedKeys.CreateKey(x.r.Context(), &x.call, spec)
	return x.respondCreatedKey(&info, err)
}

func (s *Server) rotateKey(x *exchange, in *wire.RotateRequest) error {
	x.call.Force = in.Force
	return respondAs(x, wireKey)(s.config.Engine.NamedKeys.RotateKey(x.r.Context(), &x.call, x.params.ByName("key")))
}

func setKeyDisabled(disabled bool) handler {
	return withoutBody(func(s *Server, x *exchange) error {
		return respondAs(x, wireKey)(s.config.Engine.NamedKeys.SetKeyDisabled(x.r.Context(), &x.call, x.params.ByName("key"),
			disabled))
	})
}

// parseKeySpec converts a request to create a key.
func parseKeySpec(in *wire.CreateKeyRequest) (namedkeys.KeySpec, error) {
	spec := namedkeys.KeySpec{
		Name: in.Name, Context: in.Context, Description: in.Description, Algorithm: in.Algorithm,
		Purpose: keys.ParsePurpose(in.Purpose), Protection: keys.ParseProtection(in.Protection),
	}
	switch {
	case in.Purpose != "" && spec.Purpose == keys.PurposeUnknown:
		return spec, codec.InvalidField("purpose", "must be 'sign', 'mac', 'kem', 'agree' or 'encrypt'")
	case in.Protection != "" && spec.Protection == keys.ProtectionUnknown:
		return spec, invalidProtection()
	}
	return spec, nil
}

func invalidProtection() error { return codec.InvalidField("protection", "must be host or hsm") }

func (x *exchange) respondCreatedKey(info *namedkeys.KeyInfo, err error) error {
	if err != nil {
		return err
	}
	x.setCreated(keysPath + "/" + info.Record.Name)
	return x.respond(wireKey(*info))
}

func wireKey(info namedkeys.KeyInfo) wire.Key {
	o := info.Record
	out := wire.Key{
		Name: o.Name, Context: o.Context, Description: o.Description, Purpose: o.Purpose.String(),
		Algorithm: string(o.Algorithm), Protection: o.Protection.String(), Status: keyStatus(o), KeyID: o.ActiveKey,
		CreatedAt: formatUnixMilli(o.CreatedAt), FIPS: keyFIPS(o),
		Versions: make([]wire.KeyVersion, 0, len(info.Versions)), Warnings: info.Warnings,
		RotationDays: int(o.RotationDays), CreatedBy: o.CreatedBy, DisabledByManifest: o.DisabledByManifest,
		MinimumVersion: o.MinimumVersion, Usability: wireUsability(info.UsabilityOf[o.ActiveKey]),
	}
	for _, v := range info.Versions {
		out.Versions = append(out.Versions, wire.KeyVersion{
			KeyID: v.ID, Version: v.Number, State: v.State.String(), Imported: v.Imported || o.Adopted,
			CreatedAt: formatUnixMilli(v.CreatedAt), PublicKey: v.Public, Storage: v.Storage(), Adopted: wireAdopted(v),
			Certified: o.CountsAsCertified(v, info.Versions), Certificates: wireKeyCertificates(info.Certificates[v.ID]),
			Usability: wireUsability(info.UsabilityOf[v.ID]),
		})
	}

	if o.CreatedBy != "" {
		out.Label, out.Deleted = describeGeneratedKey(o, info.Versions)
	}
	return out
}

// describeGeneratedKey returns the label of an application's key, and whether the application has deleted the key. The
// versions are sorted newest first.
func describeGeneratedKey(o *keys.NamedKey, versions []*keys.Version) (label string, deleted bool) {
	for _, v := range versions {
		if v.ID == o.ActiveKey || o.HasObjects(v) { // the oldest one decides
			label = v.ObjectLabel(keys.PrivateKeyObject).Label
			deleted = v.Deleted
		}
	}
	return label, deleted
}

// keyFIPS reports the FIPS status of a key's algorithm and implementation. For an HSM-protected key it never reports a
// validated module, because the node cannot determine whether the HSM is FIPS-validated.
func keyFIPS(o *keys.NamedKey) wire.KeyFIPS {
	row, _ := algs.Lookup(o.Algorithm)
	if o.Protection == keys.HSM {
		row.Runs = algs.RunsHSM
	}
	return wire.KeyFIPS{
		ApprovedAlgorithm: row.Approval.String(), RunsIn: row.Runs.String(), ValidatedModule: row.Validated(algs.RunningModule()),
	}
}

// getPublicKey returns the public key of the active version, or of the version that the query names.
func (s *Server) getPublicKey(x *exchange) error {
	number, err := parseVersionQuery(x.r.URL.RawQuery)
	if err != nil {
		return err
	}
	info, err := s.config.Engine.NamedKeys.Key(x.r.Context(), &x.call, x.params.ByName("key"))
	if err != nil {
		return err
	}
	for _, v := range info.Versions {
		if v.Number == number || number == 0 && v.ID == info.Record.ActiveKey {
			return x.respondPublicKey(v, previousPublicVersion(info.Versions, v.Number))
		}
	}
	return fault.New(fault.NotFound, "api.key", "key version not found")
}

// parseVersionQuery parses the query of getPublicKey, which is empty or version=N. It returns 0 for the active version.
func parseVersionQuery(query string) (uint32, error) {
	if query == "" {
		return 0, nil
	}
	values, err := url.ParseQuery(query)
	given := values["version"]
	if err != nil || len(values) != 1 || len(given) != 1 {
		return 0, invalidQuery("a single version=N parameter")
	}
	n, err := strconv.ParseUint(given[0], 10, 32)
	if err != nil || n == 0 || given[0][0] == '0' {
		return 0, &fault.Error{
			Kind: fault.Malformed, Op: "api.query", Detail: "invalid query parameter",
			Fields: []fault.Field{{Name: "version", Detail: "must be a positive integer"}},
		}
	}
	return uint32(n), nil
}

// previousPublicVersion returns the highest number below the given one whose version has a public key, or 0.
func previousPublicVersion(versions []*keys.Version, number uint32) (previous uint32) {
	for _, v := range versions {
		if v.Number < number && len(v.Public) > 0 {
			previous = max(previous, v.Number)
		}
	}
	return previous
}

func (x *exchange) respondPublicKey(v *keys.Version, previous uint32) error {
	if len(v.Public) == 0 {
		return fault.New(fault.NotFound, "api.key", "a symmetric key has no public key")
	}
	resp := wire.PublicKeyResponse{
		KeyID: v.ID, Version: v.Number, PreviousVersion: previous, Algorithm: string(v.Algorithm), PublicKey: v.Public,
	}
	// keyenc.PEM and keyenc.JWK return fault.Malformed if the format does not support the key's algorithm.
	text, err := keyenc.PEM(v.Algorithm, v.Public)
	if err != nil && fault.Of(err) != fault.Malformed {
		return err
	}
	resp.PEM = string(text)
	jwk, err := keyenc.JWK(v.Algorithm, v.ID, v.Public)
	switch {
	case err == nil:
		err = json.Unmarshal(jwk, &resp.JWK)
	case fault.Of(err) == fault.Malformed:
		err = nil
	}
	if err != nil {
		return err
	}
	return x.respond(resp)
}

func keyStatus(o *keys.NamedKey) string {
	if o.Disabled {
		return "disabled"
	}
	return "active"
}
