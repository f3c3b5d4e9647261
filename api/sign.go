package api

import (
	"cryptoserve/api/internal/codec"
	"cryptoserve/api/wire"
	"cryptoserve/engine"
)

func signRequest(in *wire.SignRequest) engine.SignRequest {
	return engine.SignRequest{
		Key: in.Key, Message: in.Message, Prehashed: in.Prehashed, Hash: in.Hash, Format: in.SignatureFormat,
		Context: in.SignatureContext,
	}
}

// resolveKeyName uses the "key_id" field as the key name if the "key" field is absent, as upstream CryptoServe clients
// expect.
func resolveKeyName(key, keyID *string) error {
	if *key == "" {
		*key, *keyID = *keyID, ""
	}
	if *key == "" {
		return codec.MissingField("key")
	}
	return nil
}

func (s *Server) sign(x *exchange, in *wire.SignRequest) error {
	if err := resolveKeyName(&in.Key, &in.KeyID); err != nil {
		return err
	}
	request := signRequest(in)
	res, err := s.config.Engine.Sign(x.r.Context(), &x.call, &request)
	if err != nil {
		return err
	}
	return x.respond(wire.SignResponse{
		Signature: res.Signature, JWS: res.JWS, KeyID: res.KeyID, Version: res.Version, Algorithm: res.Algorithm,
		Warnings: res.Warnings,
	})
}

func (s *Server) verify(x *exchange, in *wire.VerifyRequest) error {
	if err := resolveKeyName(&in.Key, &in.KeyID); err != nil {
		return err
	}
	res, err := s.config.Engine.Verify(x.r.Context(), &x.call, &engine.VerifyRequest{
		SignRequest: signRequest(&in.SignRequest), Signature: in.Signature, JWS: in.JWS, KeyID: in.KeyID,
	})
	if err != nil {
		return err
	}
	return x.respond(verifyResponse(&res))
}

func verifyResponse(res *engine.VerifyResult) wire.VerifyResponse {
	return wire.VerifyResponse{Valid: res.Valid, KeyID: res.KeyID, Algorithm: res.Algorithm, Warnings: res.Warnings}
}

func macRequest(in *wire.MACRequest) engine.MACRequest {
	return engine.MACRequest{
		Key: in.Key, Message: in.Message, Customization: in.Customization, OutputBytes: in.OutputBytes,
	}
}

func (s *Server) mac(x *exchange, in *wire.MACRequest) error {
	request := macRequest(in)
	res, err := s.config.Engine.MAC(x.r.Context(), &x.call, &request)
	if err != nil {
		return err
	}
	return x.respond(wire.MACResponse{
		MAC: res.MAC, KeyID: res.KeyID, Version: res.Version, Algorithm: res.Algorithm, Warnings: res.Warnings,
	})
}

func (s *Server) verifyMAC(x *exchange, in *wire.MACVerifyRequest) error {
	res, err := s.config.Engine.VerifyMAC(x.r.Context(), &x.call, &engine.MACVerifyRequest{
		MACRequest: macRequest(&in.MACRequest), MAC: in.MAC, KeyID: in.KeyID,
	})
	if err != nil {
		return err
	}
	return x.respond(verifyResponse(&res))
}
