package server

import (
	"encoding/hex"

	"cryptoserve/api/server/internal/codec"
	"cryptoserve/api/wire"
	"cryptoserve/engine/crypto/kdf"
)

// The handlers in this file operate only on request data and use no stored keys.

func (s *Server) hash(x *exchange, in *wire.HashRequest) error {
	res, err := s.config.Engine.KeyOps.Hash(x.r.Context(), &x.call, in.Algorithm, in.Data, in.OutputBytes)
	if err != nil {
		return err
	}
	return x.respond(wire.HashResponse{
		Digest: res.Value, Hex: hex.EncodeToString(res.Value), Algorithm: res.Algorithm, Warnings: res.Warnings,
	})
}

func (s *Server) deriveKey(x *exchange, in *wire.KDFRequest) error {
	params := kdf.Params{
		Secret: in.Secret, Salt: in.Salt, Info: in.Info, Label: in.Label, Context: in.Context,
		OutputBytes: in.OutputBytes,
	}
	if c := in.Cost; c != nil {
		params.Cost = kdf.Cost{
			Iterations: c.Iterations, MemoryKiB: c.MemoryKiB, Time: c.Time, Parallelism: c.Parallelism, N: c.N, R: c.R,
			P: c.P,
		}
	}
	res, err := s.config.Engine.KeyOps.DeriveKey(x.r.Context(), &x.call, in.Algorithm, &params)
	if err != nil {
		return err
	}
	m := x.newObjectWriter(len(res.Value))
	m.Secret("key", res.Value)
	m.Text("algorithm", res.Algorithm)
	if c := params.Cost; c != (kdf.Cost{}) {
		err = m.JSON("cost", wire.KDFCost{
			Iterations: c.Iterations, MemoryKiB: c.MemoryKiB, Time: c.Time, Parallelism: c.Parallelism, N: c.N, R: c.R,
			P: c.P,
		})
	}
	m.Warnings(res.Warnings)
	x.out = m.End()
	return err
}

func (s *Server) random(x *exchange, in *wire.RandomRequest) error {
	res, err := s.config.Engine.Encryption.Random(x.r.Context(), &x.call, in.Bytes)
	if err != nil {
		return err
	}
	m := x.newObjectWriter(len(res))
	m.Secret("random", res)
	x.out = m.End()
	return nil
}

// Indexes into passwordHashFields and passwordVerifyFields. Password requests are decoded with these field tables
// instead of wire.PasswordHashRequest and wire.PasswordVerifyRequest, which would hold the password in a Go string that
// cannot be zeroized.
const (
	passwordField = iota
	passwordAlgorithmField
	passwordHashField = passwordAlgorithmField
)

var (
	passwordHashFields = codec.FieldsOf[wire.PasswordHashRequest]([]codec.Field{
		passwordField:          {Name: "password", Kind: codec.Secret, Required: true},
		passwordAlgorithmField: {Name: "algorithm", Kind: codec.Text},
	})
	passwordVerifyFields = codec.FieldsOf[wire.PasswordVerifyRequest]([]codec.Field{
		passwordField:     {Name: "password", Kind: codec.Secret, Required: true},
		passwordHashField: {Name: "hash", Kind: codec.Text, Required: true},
	})
)

func (s *Server) hashPassword(x *exchange) error {
	if err := x.decoder.DecodeFields(x.body, passwordHashFields); err != nil {
		return err
	}
	v := &x.decoder.Values
	res, err := s.config.Engine.KeyOps.HashPassword(x.r.Context(), &x.call, v[passwordAlgorithmField].Text,
		v[passwordField].Bytes)
	if err != nil {
		return err
	}
	return x.respond(wire.PasswordHashResponse{Hash: res.Hash, Algorithm: res.Algorithm, Warnings: res.Warnings})
}

func (s *Server) verifyPassword(x *exchange) error {
	if err := x.decoder.DecodeFields(x.body, passwordVerifyFields); err != nil {
		return err
	}
	v := &x.decoder.Values
	res, err := s.config.Engine.KeyOps.VerifyPassword(x.r.Context(), &x.call, v[passwordHashField].Text,
		v[passwordField].Bytes)
	if err != nil {
		return err
	}
	x.recordVerification(res.Valid)
	return x.respond(wire.PasswordVerifyResponse{
		Valid: res.Valid, NeedsRehash: res.NeedsRehash, Algorithm: res.Algorithm, Warnings: res.Warnings,
	})
}
