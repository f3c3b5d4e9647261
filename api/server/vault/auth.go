package vault

import (
	"errors"
	"net/http"
	"strings"

	"cryptoserve/api/server/auth"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/service/authn"
)

func authRoutes() []Route {
	const get, post = http.MethodGet, http.MethodPost
	return []Route{
		{Method: post, Path: "auth/token/create", Action: rbac.CreateChildToken, Handle: (*Adapter).createToken},
		tokenRoute(get, "lookup-self", rbac.LookUpToken, selectSelf, (*Adapter).lookUpToken),
		tokenRoute(post, "lookup-self", rbac.LookUpToken, selectSelf, (*Adapter).lookUpToken),
		tokenRoute(get, "lookup", rbac.LookUpToken, selectTokenOrSelf, (*Adapter).lookUpToken),
		tokenRoute(post, "lookup", rbac.LookUpToken, selectTokenOrSelf, (*Adapter).lookUpToken),
		tokenRoute(post, "lookup-accessor", rbac.LookUpToken, selectAccessor, (*Adapter).lookUpToken),
		tokenRoute(post, "renew-self", rbac.RenewToken, selectSelf, (*Adapter).renewToken),
		tokenRoute(post, "renew", rbac.RenewToken, selectToken, (*Adapter).renewToken),
		tokenRoute(post, "renew-accessor", rbac.RenewToken, selectAccessor, (*Adapter).renewToken),
		tokenRoute(post, "revoke-self", rbac.RevokeToken, selectSelf, (*Adapter).revokeToken),
		tokenRoute(post, "revoke", rbac.RevokeToken, selectToken, (*Adapter).revokeToken),
		tokenRoute(post, "revoke-accessor", rbac.RevokeToken, selectAccessor, (*Adapter).revokeToken),
		loginRoute("auth/{arg}/login"),
		loginRoute("auth/{arg}/{name}/login"),
		loginRoute("auth/{arg}/{name}/{name}/login"),
	}
}

// Clients recognize the first two words of these messages.
var (
	errBadToken = WithStatus(http.StatusForbidden, fault.New(fault.NotFound, "vault.token",
		"bad token: it is mistyped, expired or revoked"))
	errBadAccessor = fault.New(fault.Malformed, "vault.token",
		"invalid accessor: the application has no such token; it may have expired or been revoked")
)

// selectedToken is the token that a request is about.
type selectedToken struct {
	ref  authn.TokenRef
	text string // empty if the request has only the accessor
}

func tokenRoute(
	method, name string, action rbac.Action, selector func(*Request) selectedToken,
	handle func(*Adapter, *Request, selectedToken) error,
) Route {
	return Route{Method: method, Path: "auth/token/" + name, Action: action, Handle: func(a *Adapter, r *Request) error {
		t := selector(r)
		if err := r.Body.Err(); err != nil {
			return err
		}
		err := handle(a, r, t)
		if t.text == "" && errors.Is(err, authn.ErrUnknownToken) {
			return errBadAccessor
		}
		return err
	}}
}

func selectSelf(r *Request) selectedToken { return selectedToken{text: Token(r.HTTP.Header)} }

func selectTokenOrSelf(r *Request) selectedToken {
	if r.HTTP.URL.Query().Has("token") {
		r.Body.Fail("token", "must be sent in the body of a POST request, because proxies log URLs")
	}
	if r.Body.Text("token") == "" {
		return selectSelf(r)
	}
	return selectToken(r)
}

func selectToken(r *Request) selectedToken {
	text := strings.TrimSpace(r.Body.Text("token"))
	hash, opaque := auth.HashOpaqueToken(text) // a malformed token has the zero hash, which matches no record
	switch {
	case text == "":
		r.Body.Fail("token", "is required")
	case text == Token(r.HTTP.Header):
		return selectSelf(r)
	case !opaque && (strings.HasPrefix(text, "cs_") || strings.HasPrefix(text, "eyJ")):
		// A JWT or another of the appliance's credentials may be valid, so it must not be reported as revoked.
		r.Body.Fail("token", "must be the caller's token or one of its descendants")
	}
	return selectedToken{ref: authn.TokenRef{Hash: &hash}, text: text}
}

func selectAccessor(r *Request) selectedToken {
	id := strings.TrimSpace(r.Body.Text("accessor"))
	if id == "" {
		r.Body.Fail("accessor", "is required")
	}
	return selectedToken{ref: authn.TokenRef{ID: id}}
}

func (a *Adapter) lookUpToken(r *Request, t selectedToken) error {
	own, err := a.Engine.Authn.LookUpOwnToken(r.Context(), r.Call, t.ref)
	if t.text != "" && errors.Is(err, authn.ErrUnknownToken) {
		return errBadToken
	} else if err != nil {
		return err
	}
	return r.Data(newTokenInfo(t.text, own))
}

func (a *Adapter) renewToken(r *Request, t selectedToken) error {
	increment := r.Body.Duration("increment")
	if err := r.Body.Err(); err != nil {
		return err
	}
	var certified *rbac.Subject
	if certificate := r.clientCertificate(); certificate != nil {
		certified, _ = a.Auth.Certificate(certificate) // an invalid certificate counts as none
	}
	own, err := a.Engine.Authn.RenewOwnToken(r.Context(), r.Call, t.ref, increment, certified)
	if err != nil {
		return err
	}
	r.warnIfCapped(increment, own)
	return r.Auth(newTokenLease(t.text, own))
}

func (a *Adapter) revokeToken(r *Request, t selectedToken) error {
	switch err := a.Engine.Authn.RevokeOwnToken(r.Context(), r.Call, t.ref); {
	case !errors.Is(err, authn.ErrUnknownToken):
		return r.NoContent(err)
	case t.text != "":
		return r.NoContent(nil)
	default:
		r.Warn("nothing was revoked, because the application has no token with this accessor")
		return r.Data(nil)
	}
}
