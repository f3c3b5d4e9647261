package server

import (
	"context"
	"net/http"

	"cryptoserve/api/server/auth"
	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/authn"
	"cryptoserve/engine/usecase"
)

func opaqueTokenRoutes(l Limits) []route {
	const path = applicationsPath + "/:application/opaque-tokens"
	return []route{
		listRoute(l, path, rbac.ListOpaqueTokens, (*Server).listOpaqueTokens),
		withSecretResponse(writeRoute(l, http.MethodPost, path, rbac.IssueOpaqueToken,
			withBody((*Server).issueOpaqueToken))),
		writeRoute(l, http.MethodPost, path+"/revoke", rbac.RevokeOpaqueToken, withBody((*Server).revokeOpaqueToken)),
	}
}

func wireOpaqueToken(t *entity.OpaqueToken) wire.OpaqueToken {
	out := wire.OpaqueToken{
		ID: t.ID, Kind: string(t.Kind), Name: t.Name, Parent: t.Parent, CreatedBy: t.CreatedBy,
		CreatedAt: formatUnixMilli(t.CreatedAt), TTLSeconds: int(t.TTL / 1000),
	}
	if t.Expires() {
		out.ExpiresAt = formatUnixMilli(t.ExpiresAt)
	}
	if t.NotAfter != entity.NoExpiry {
		out.NotAfter = formatUnixMilli(t.NotAfter)
	}
	return out
}

func (s *Server) listOpaqueTokens(x *exchange) error {
	list := func(ctx context.Context, c *usecase.Call, r usecase.Range) (usecase.List[*entity.OpaqueToken], error) {
		return s.config.Engine.Authn.OpaqueTokens(ctx, c, x.params.ByName("application"), r)
	}
	return respondList(x, "tokens", list, wireOpaqueToken)
}

func (s *Server) issueOpaqueToken(x *exchange, in *wire.IssueOpaqueTokenRequest) error {
	spec := authn.OpaqueTokenSpec{
		Name: in.Name, SecretID: in.AppRole, Short: in.Short, TTLSeconds: in.TTLSeconds, LifetimeSeconds: in.LifetimeSeconds,
	}
	application := x.params.ByName("application")
	var out wire.IssuedOpaqueToken

	switch {
	case spec.SecretID:
		out.RoleID = application
		out.SecretID, spec.Hash = auth.NewSecretID()
	case spec.Short:
		out.Token, spec.Hash = auth.NewShortToken()
	default:
		out.Token, spec.Hash = auth.NewOpaqueToken()
	}

	t, err := s.config.Engine.Authn.IssueOpaqueToken(x.r.Context(), &x.call, application, spec)
	if err != nil {
		return err
	}
	out.OpaqueToken = wireOpaqueToken(t)
	return x.respond(out)
}

func (s *Server) revokeOpaqueToken(x *exchange, in *wire.RevokeOpaqueTokenRequest) error {
	return x.respondEmpty(s.config.Engine.Authn.RevokeOpaqueToken(x.r.Context(), &x.call, x.params.ByName("application"),
		in.TokenID))
}
