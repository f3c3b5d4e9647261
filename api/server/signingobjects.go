package server

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"net/http"
	"net/url"
	"slices"

	"cryptoserve/api/server/internal/codec"
	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/crypto/keyenc"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/signingobjects"
	"cryptoserve/engine/sys/certfile"
	"cryptoserve/engine/usecase"
)

const signingObjectsPath = "/api/v1/signing-objects"

func signingObjectRoutes(l Limits) []route {
	const inContext, key, object = contextsPath + "/:context", keysPath + "/:key", signingObjectsPath + "/:object"
	chain := writeRoute(l, http.MethodPost, key+"/certificates", rbac.StoreCertificateChain,
		withBody((*Server).storeCertificateChain))
	chain.bodyBytes = l.ImportBodyBytes
	return []route{
		listRoute(l, inContext+"/signing-objects", rbac.ListSigningObjects, (*Server).listSigningObjects),
		writeRoute(l, http.MethodPost, inContext+"/signing-objects", rbac.StoreCertificate,
			withBody((*Server).storeCertificate)),
		writeRoute(l, http.MethodPut, object, rbac.LabelSigningObject, withBody((*Server).labelSigningObject)),
		deleteRoute(l, object, rbac.DeleteSigningObject, (*Server).deleteSigningObject),
		withHSMKeygen(keygenRoute(l, inContext+"/signing-keys", rbac.CreateSigningKey, withBody((*Server).createSigningKey))),
		writeRoute(l, http.MethodPost, key+"/certificate-request", rbac.CreateCertificateRequest,
			withBody((*Server).createCertificateRequest)),
		chain,
	}
}

var objectClasses = []string{
	keys.PrivateKeyObject: "private_key", keys.PublicKeyObject: "public_key", keys.CertificateObject: "certificate",
}

func (s *Server) listSigningObjects(x *exchange) error {
	p, err := x.parsePage("class", "label", "id", "subject", "object_id")
	if err != nil {
		return err
	}
	f, err := parseObjectFilter(p.query)
	if err != nil {
		return err
	}
	list := func(ctx context.Context, c *usecase.Call, part usecase.Range) (usecase.List[*signingobjects.Object], error) {
		return s.config.Engine.SigningObjects.SigningObjects(ctx, c, x.params.ByName("context"), f, part)
	}
	return respondPage(x, &p, "objects", list, wireSigningObject)
}

// parseObjectFilter treats an empty label or ID as a value to search for.
func parseObjectFilter(q url.Values) (f signingobjects.Filter, _ error) {
	class := slices.Index(objectClasses, q.Get("class"))
	id, idErr := hex.DecodeString(q.Get("id"))
	subject, subjectErr := hex.DecodeString(q.Get("subject"))
	switch {
	case class < 0:
		return f, codec.InvalidField("class", "must be private_key, public_key or certificate")
	case idErr != nil:
		return f, codec.InvalidField("id", "must be hexadecimal")
	case subjectErr != nil || q.Has("subject") && len(subject) != sha256.Size:
		return f, codec.InvalidField("subject", "must be a SHA-256 digest in hexadecimal")
	}
	f.Class, f.SubjectSum, f.Object = keys.ObjectClass(class), hex.EncodeToString(subject), q.Get("object_id") //nolint:gosec // 0 to 3
	if q.Has("label") {
		f.Label = &q["label"][0]
	}
	if q.Has("id") {
		f.ID = &id
	}
	return f, nil
}

func wireSigningObject(o *signingobjects.Object) wire.SigningObject {
	out := wire.SigningObject{
		ObjectID: o.Ref.String(), Class: objectClasses[o.Ref.Class], Label: o.Label.Label,
		ID: append([]byte{}, o.Label.ID...), Modifiable: o.Modifiable,
	}
	if o.Certificate != nil {
		out.Certificate = o.Certificate.DER
		return out
	}
	v := o.Version
	out.Key, out.KeyID, out.Version, out.Algorithm, out.Hash = o.Key.Name, v.ID, v.Number, string(v.Algorithm), string(v.Hash)
	out.Protection, out.Imported = o.Key.Protection.String(), v.Imported || o.Key.Adopted
	out.PublicKey, _ = keyenc.MarshalSPKI(v.Algorithm, v.Public) // every algorithm with objects has this encoding
	return out
}

func wireKeyCertificates(list []*keys.Certificate) (out []wire.KeyCertificate) {
	for _, stored := range list {
		if c, err := certfile.ParseOutline(stored.DER); err == nil {
			out = append(out, wire.KeyCertificate{
				ObjectID: stored.ID, Subject: certfile.Name(c.Subject), Issuer: certfile.Name(c.Issuer), Names: c.Names(),
				NotBefore: formatTime(c.NotBefore), NotAfter: formatTime(c.NotAfter),
			})
		}
	}
	return out
}

// parseObjectLabel copies the ID out of the decoder's buffer.
func parseObjectLabel(in *wire.ObjectLabel) keys.ObjectLabel {
	if in == nil {
		return keys.ObjectLabel{}
	}
	return keys.ObjectLabel{Label: in.Label, ID: slices.Clone(in.ID)}
}

func (s *Server) storeCertificate(x *exchange, in *wire.StoreCertificateRequest) error {
	if in.Certificate == nil {
		return codec.MissingField("certificate")
	}
	return respondAs(x, wireSigningObject)(s.config.Engine.SigningObjects.StoreCertificate(x.r.Context(), &x.call,
		x.params.ByName("context"), slices.Clone(in.Certificate), parseObjectLabel(&wire.ObjectLabel{Label: in.Label, ID: in.ID})))
}

func (s *Server) labelSigningObject(x *exchange, in *wire.LabelSigningObjectRequest) error {
	return respondAs(x, wireSigningObject)(s.config.Engine.SigningObjects.LabelSigningObject(x.r.Context(), &x.call,
		x.params.ByName("object"), in.Label, in.ID))
}

func (s *Server) deleteSigningObject(x *exchange) error {
	return x.respondEmpty(
		s.config.Engine.SigningObjects.DeleteSigningObject(x.r.Context(), &x.call, x.params.ByName("object")))
}

func (s *Server) createSigningKey(x *exchange, in *wire.CreateSigningKeyRequest) error {
	spec := signingobjects.KeySpec{
		Context: x.params.ByName("context"), Algorithm: in.Algorithm, Protection: keys.ParseProtection(in.Protection),
		Nonce: in.Nonce, Private: parseObjectLabel(in.PrivateKey), Public: parseObjectLabel(in.PublicKey),
	}
	switch {
	case in.Algorithm == "":
		return codec.MissingField("algorithm")
	case in.Nonce == nil:
		return codec.MissingField("nonce")
	case in.Protection != "" && spec.Protection == keys.ProtectionUnknown:
		return invalidProtection()
	}
	pair, err := s.config.Engine.SigningObjects.CreateSigningKey(x.r.Context(), &x.call, spec)
	if err != nil {
		return err
	}
	return x.respond(wire.SigningKeyPair{
		PrivateKey: wireSigningObject(pair.Private), PublicKey: wireSigningObject(pair.Public), Warnings: pair.Warnings,
	})
}

func (s *Server) createCertificateRequest(x *exchange, in *wire.CertificateRequestRequest) error {
	if in.Subject == "" {
		return codec.MissingField("subject")
	}
	out, err := s.config.Engine.SigningObjects.CreateCertificateRequest(x.r.Context(), &x.call, x.params.ByName("key"),
		in.Subject, in.Names)
	if err != nil {
		return err
	}
	return x.respond(wire.CertificateRequestResponse{PEM: out.PEM, KeyID: out.Version.ID, Version: out.Version.Number})
}

func (s *Server) storeCertificateChain(x *exchange, in *wire.StoreCertificateChainRequest) error {
	if in.PEM == "" {
		return codec.MissingField("pem")
	}
	return respondAs(x, wireKey)(s.config.Engine.SigningObjects.StoreCertificateChain(x.r.Context(), &x.call,
		x.params.ByName("key"), in.PEM))
}
