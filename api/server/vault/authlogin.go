package vault

import (
	"crypto/x509"
	"net/http"
	"strings"

	"cryptoserve/api/server/auth"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/authn"
)

var errNoCredential = fault.New(fault.Malformed, "vault.login", "the login has no supported credential; send role_id "+
	"and secret_id, send a jwt, or connect with the application's client certificate, which requires "+
	"'tls.client_certificates: request' in the cluster settings")

func loginRoute(path string) Route {
	return Route{Method: http.MethodPost, Path: path, Action: rbac.TokenLogin, Public: true, Handle: (*Adapter).login}
}

// clientCertificate returns the certificate whose private key the client used in the TLS handshake, or nil.
func (r *Request) clientCertificate() *x509.Certificate {
	if state := r.HTTP.TLS; state != nil && len(state.PeerCertificates) > 0 {
		return state.PeerCertificates[0]
	}
	return nil
}

// parseLogin selects the login method by the credential in the request, so that a client may use any mount name.
func (a *Adapter) parseLogin(r *Request) (in authn.TokenLogin, err error) {
	b, certificate := &r.Body, r.clientCertificate()
	switch {
	case b.Has("role_id") || b.Has("secret_id") || r.Arg == "approle":
		b.Require("role_id")
		b.Require("secret_id")
		secretID := b.Text("secret_id")
		in.Kind, in.Role = entity.TokenAppRole, b.Text("role_id")
		in.Verify = func() (*rbac.Subject, error) { return a.Auth.SecretID(secretID) }
		if in.Role == "" {
			b.Fail("role_id", "is required")
		}
	case b.Has("jwt") || r.Arg == "jwt" || r.Arg == "kubernetes":
		b.Require("jwt")
		jwt := strings.TrimSpace(string(b.scalar("jwt", "a string"))) // often read from a file
		in.Kind, in.Role = entity.TokenWorkload, b.Text("role")
		in.Verify = func() (*rbac.Subject, error) {
			w, err := a.Auth.VerifyWorkload(jwt, in.Role)
			if err != nil {
				return nil, err
			}
			return w.Subject, nil
		}
	case certificate != nil:
		in.Kind, in.Role = entity.TokenCertificate, b.Text("name")
		in.Verify = func() (*rbac.Subject, error) { return a.Auth.Certificate(certificate) }
	default:
		return in, errNoCredential
	}
	return in, b.Err()
}

func (a *Adapter) login(r *Request) error {
	in, err := a.parseLogin(r)
	if err != nil {
		return err
	}
	verify := in.Verify
	in.Verify = func() (*rbac.Subject, error) {
		s, err := verify()
		if namespace := r.Namespace(); err == nil && namespace != "" && !a.Engine.Tenants.IsTenant(s.Tenant, namespace) {
			return nil, errNamespace
		}
		return s, err
	}
	var token string
	token, in.Hash = auth.NewOpaqueToken()
	own, err := a.Engine.Authn.LoginForToken(r.Context(), r.Call, in)
	if fault.Of(err) == fault.Unauthenticated || fault.CauseOf(err) == "wrong-role" {
		return WithStatus(http.StatusBadRequest, err)
	} else if err != nil {
		return err
	}
	return r.Auth(newTokenLease(token, own))
}
