package server

import (
	"net/http"

	"cryptoserve/api/wire"
	"cryptoserve/engine/service/encryption"
)

func (s *Server) messageKey(x *exchange, in *wire.MessageKeyRequest) error {
	return x.respondMessageKey(s.config.Engine.Encryption.MessageKey(x.r.Context(), &x.call, &encryption.MessageKeyRequest{
		Context: in.Context, Messages: in.Messages, IfAvailable: in.IfAvailable,
	}))
}

func (s *Server) openMessageKey(x *exchange, in *wire.OpenMessageKeyRequest) error {
	return x.respondMessageKey(s.config.Engine.Encryption.OpenMessageKey(x.r.Context(), &x.call, &encryption.MessageKeyRequest{
		Context: in.Context, Head: in.Head, Messages: in.Messages, IfAvailable: in.IfAvailable,
	}))
}

func (x *exchange) respondMessageKey(key encryption.MessageKeyResult, err error) error {
	if err != nil {
		return err
	}
	if key.Key == nil { // the request set if_available
		x.status = http.StatusNoContent
		return nil
	}
	defer clear(key.Key)
	resp := wire.MessageKeyResponse{
		Head: key.Head, Key: key.Key, Algorithm: key.Algorithm, KeyID: key.KeyID, Messages: key.Messages,
		Seconds: key.Seconds, Rewrap: key.Rewrap, Warnings: key.Warnings,
	}
	if resp.Warnings == nil {
		resp.Warnings = []string{}
	}
	return x.respond(resp)
}
