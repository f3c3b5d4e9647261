package server

import (
	"cryptoserve/api/server/auth"
	"cryptoserve/api/wire"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/users"
)

func wireCredential(s *entity.Session) wire.ServiceCredential {
	out := wire.ServiceCredential{
		ID: users.SessionID(s.Hash), Label: s.Label, IssuedBy: s.IssuedBy, CreatedAt: formatUnixMilli(s.CreatedAt),
	}
	if s.ExpiresAt != entity.NoExpiry {
		out.ExpiresAt = formatUnixMilli(s.ExpiresAt)
	}
	if s.SeenAt != 0 {
		out.LastUsedAt = formatUnixMilli(s.SeenAt)
	}
	return out
}

func (s *Server) listCredentials(x *exchange) error {
	list, err := s.config.Engine.Users.Credentials(x.r.Context(), &x.call, x.params.ByName("user"))
	if err != nil {
		return err
	}
	resp := wire.ServiceCredentialsResponse{Credentials: make([]wire.ServiceCredential, 0, len(list))}
	for _, credential := range list {
		resp.Credentials = append(resp.Credentials, wireCredential(credential))
	}
	return x.respond(resp)
}

func (s *Server) issueCredential(x *exchange, in *wire.IssueCredentialRequest) error {
	token, hash := auth.NewSessionToken()
	credential, err := s.config.Engine.Users.IssueCredential(x.r.Context(), &x.call, x.params.ByName("user"),
		users.CredentialSpec{Label: in.Label, Seconds: in.LifetimeSeconds, Hash: hash})
	if err != nil {
		return err
	}
	return x.respond(wire.IssuedCredential{ServiceCredential: wireCredential(credential), Token: token})
}

func (s *Server) revokeCredential(x *exchange, in *wire.RevokeCredentialRequest) error {
	return x.respondEmpty(s.config.Engine.Users.RevokeCredential(x.r.Context(), &x.call, x.params.ByName("user"),
		in.CredentialID))
}
