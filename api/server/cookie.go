package server

import (
	"net/http"
	"strings"
	"time"

	"cryptoserve/api/server/auth"
	"cryptoserve/api/server/internal/problem"
	"cryptoserve/engine/access/rbac"
)

// sessionCookie holds a browser's session token. The __Host- prefix makes browsers reject the cookie if it was set by
// another host or over plain HTTP (RFC 6265bis section 4.1.3.2).
const sessionCookie = "__Host-session"

// setSessionCookie sets the session cookie, or clears it if the token is empty.
func (x *exchange) setSessionCookie(token string, expires time.Time) {
	seconds := -1
	if token != "" {
		seconds = max(int(time.Until(expires)/time.Second), 1)
	}
	http.SetCookie(x.w, &http.Cookie{
		Name: sessionCookie, Value: token, Path: "/", MaxAge: seconds, Secure: true, HttpOnly: true,
		SameSite: http.SameSiteLaxMode,
	})
}

// authenticateBrowser authenticates a request by its session cookie. It also checks the origin, because browsers attach
// the cookie to cross-site requests.
func (x *exchange) authenticateBrowser() (*rbac.Subject, error) {
	cookies := x.r.CookiesNamed(sessionCookie)
	if len(cookies) != 1 || !strings.HasPrefix(cookies[0].Value, auth.SessionPrefix) {
		return x.server.config.Auth.Authenticate("")
	}
	subject, err := x.server.config.Auth.Authenticate("Bearer " + cookies[0].Value)
	if err != nil {
		return nil, err
	}
	return subject, x.checkSameOrigin()
}

// upstreamSDKCookie is the cookie in which the upstream CryptoServe SDK sends the session when it registers an
// application.
const upstreamSDKCookie = "access_token"

// hasSDKCookie reports whether a non-browser client sent upstreamSDKCookie. The node never sets that cookie, but a
// browser could have received it from another host. hasSDKCookie therefore returns false for browser requests, which it
// recognizes by their Origin or Sec-Fetch-Site header.
func (x *exchange) hasSDKCookie() bool {
	h := x.r.Header
	return len(h["Origin"]) == 0 && len(h["Sec-Fetch-Site"]) == 0 && len(x.r.CookiesNamed(upstreamSDKCookie)) > 0
}

func (x *exchange) authenticateSDK() (*rbac.Subject, error) {
	cookies := x.r.CookiesNamed(upstreamSDKCookie)
	if len(cookies) != 1 || !strings.HasPrefix(cookies[0].Value, auth.SessionPrefix) {
		return x.server.config.Auth.Authenticate("")
	}
	return x.server.config.Auth.Authenticate("Bearer " + cookies[0].Value)
}

// checkSameOrigin rejects cross-origin browser requests that can change state. Non-browser clients send neither
// Sec-Fetch-Site nor Origin and are allowed.
func (x *exchange) checkSameOrigin() error {
	if x.server.origins.Check(x.r) != nil {
		return problem.ErrCrossOrigin
	}
	return nil
}
