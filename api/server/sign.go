package server

import (
	"cryptoserve/api/server/internal/codec"
	"cryptoserve/api/server/internal/problem"
	"cryptoserve/api/wire"
	"cryptoserve/engine/service/encryption"
	"cryptoserve/engine/service/keyops"
)

func signRequest(in *wire.SignRequest) keyops.SignRequest {
	return keyops.SignRequest{
		Key: in.Key, Message: in.Message, Prehashed: in.Prehashed, Hash: in.Hash, Format: in.SignatureFormat,
		Context: in.SignatureContext, Padding: in.Padding, Version: in.Version, VersionID: in.KeyID,
	}
}

// resolveKeyName uses the "key_id" field as the key name if the "key" field is absent, as upstream CryptoServe clients
// expect. Afterward, keyID is empty or a version ID.
func resolveKeyName(key, keyID *string) error {
	if *key == "" || *key == *keyID {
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
	res, err := s.config.Engine.KeyOps.Sign(x.r.Context(), &x.call, &request)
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
	res, err := s.config.Engine.KeyOps.Verify(x.r.Context(), &x.call, &keyops.VerifyRequest{
		SignRequest: signRequest(&in.SignRequest), Signature: in.Signature, JWS: in.JWS, KeyID: in.KeyID,
	})
	if err != nil {
		return err
	}
	return x.respondVerification(&res)
}

func (x *exchange) respondVerification(res *keyops.VerifyResult) error {
	x.recordVerification(res.Valid)
	return x.respond(wire.VerifyResponse{
		Valid: res.Valid, KeyID: res.KeyID, Algorithm: res.Algorithm, Warnings: res.Warnings,
	})
}

func macRequest(in *wire.MACRequest) keyops.MACRequest {
	return keyops.MACRequest{
		Key: in.Key, Message: in.Message, Customization: in.Customization, OutputBytes: in.OutputBytes,
		Version: in.Version,
	}
}

func (s *Server) mac(x *exchange, in *wire.MACRequest) error {
	request := macRequest(in)
	res, err := s.config.Engine.KeyOps.MAC(x.r.Context(), &x.call, &request)
	if err != nil {
		return err
	}
	return x.respond(wire.MACResponse{
		MAC: res.MAC, KeyID: res.KeyID, Version: res.Version, Algorithm: res.Algorithm, Warnings: res.Warnings,
	})
}

func (s *Server) macBatch(x *exchange, in *wire.BatchMACRequest) error {
	items := make([]encryption.BatchItem, len(in.Items))
	for i := range in.Items {
		items[i].Data = in.Items[i].Message
	}
	res, err := s.config.Engine.KeyOps.MACBatch(x.r.Context(), &x.call, &keyops.MACBatchRequest{
		Key: in.Key, Version: in.Version, Customization: in.Customization, OutputBytes: in.OutputBytes, Items: items,
	})
	if err != nil {
		return err
	}
	x.recordItems(&res.BatchResult)
	results := make([]wire.BatchMACResult, len(res.Items))
	for i := range res.Items {
		results[i] = wire.BatchMACResult{Reference: in.Items[i].Reference, MAC: res.Items[i].Data}
		if err := res.Items[i].Err; err != nil {
			p := problem.Of(err)
			results[i].Error = &wire.ItemError{Code: p.Code, Detail: p.Detail, NextStep: p.NextStep}
		}
	}
	failed := res.Failed()
	return x.respond(wire.BatchMACResponse{
		Results: results, KeyID: res.KeyID, Version: res.Version, Algorithm: res.Algorithm,
		Succeeded: len(results) - failed, Failed: failed, Warnings: res.Warnings,
	})
}

func (s *Server) verifyMAC(x *exchange, in *wire.MACVerifyRequest) error {
	res, err := s.config.Engine.KeyOps.VerifyMAC(x.r.Context(), &x.call, &keyops.MACVerifyRequest{
		MACRequest: macRequest(&in.MACRequest), MAC: in.MAC, KeyID: in.KeyID,
	})
	if err != nil {
		return err
	}
	return x.respondVerification(&res)
}
