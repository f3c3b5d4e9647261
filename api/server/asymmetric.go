package server

import (
	"cryptoserve/api/wire"
	"cryptoserve/engine/material/keyuse"
	"cryptoserve/engine/service/keyops"
)

// Handlers for key encapsulation, key agreement and encryption with named keys.

func (s *Server) encapsulate(x *exchange, in *wire.EncapsulateRequest) error {
	res, err := s.config.Engine.KeyOps.Encapsulate(x.r.Context(), &x.call, in.Key)
	if err != nil {
		return err
	}
	m := x.newObjectWriter(len(res.Ciphertext) + len(res.SharedSecret))
	m.Binary("ciphertext", res.Ciphertext)
	m.Secret("shared_secret", res.SharedSecret)
	m.Text("key_id", res.KeyID)
	m.Text("algorithm", res.Algorithm)
	m.Warnings(res.Warnings)
	x.out = m.End()
	return nil
}

func (s *Server) decapsulate(x *exchange, in *wire.DecapsulateRequest) error {
	res, err := s.config.Engine.KeyOps.Decapsulate(x.r.Context(), &x.call, keyuse.VersionRef{Key: in.Key, KeyID: in.KeyID},
		in.Ciphertext)
	return x.respondSecret("shared_secret", &res, err)
}

func (s *Server) agree(x *exchange, in *wire.AgreeRequest) error {
	res, err := s.config.Engine.KeyOps.Agree(x.r.Context(), &x.call, &keyops.AgreeRequest{
		VersionRef: keyuse.VersionRef{Key: in.Key, KeyID: in.KeyID}, Peer: in.PeerPublicKey, PeerPEM: in.PeerPublicKeyPEM,
		Salt: in.Salt, Info: in.Info, Bytes: in.Bytes,
	})
	return x.respondSecret("derived_key", &res, err)
}

func (s *Server) keyEncrypt(x *exchange, in *wire.KeyEncryptRequest) error {
	res, err := s.config.Engine.KeyOps.KeyEncrypt(x.r.Context(), &x.call, &keyops.KeyEncryptRequest{
		Key: in.Key, Plaintext: in.Plaintext, Info: in.Info, AssociatedData: in.AssociatedData,
	})
	if err != nil {
		return err
	}
	return x.respond(wire.KeyEncryptResponse{
		Ciphertext: res.Ciphertext, KeyID: res.KeyID, Algorithm: res.Algorithm, Warnings: res.Warnings,
	})
}

func (s *Server) keyDecrypt(x *exchange, in *wire.KeyDecryptRequest) error {
	res, err := s.config.Engine.KeyOps.KeyDecrypt(x.r.Context(), &x.call, &keyops.KeyDecryptRequest{
		Key: in.Key, KeyID: in.KeyID, Ciphertext: in.Ciphertext, Info: in.Info, AssociatedData: in.AssociatedData,
	})
	return x.respondSecret("plaintext", &res, err)
}

// respondSecret writes a wire.DecapsulateResponse, wire.AgreeResponse or wire.KeyDecryptResponse. name is the JSON
// field that holds the secret.
func (x *exchange) respondSecret(name string, res *keyuse.SecretResult, err error) error {
	if err != nil {
		return err
	}
	m := x.newObjectWriter(len(res.Secret))
	m.Secret(name, res.Secret)
	m.Text("key_id", res.KeyID)
	m.Text("algorithm", res.Algorithm)
	m.Warnings(res.Warnings)
	x.out = m.End()
	return nil
}
