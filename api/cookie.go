package api

import (
	"net/http"
	"strings"
	"time"

	"cryptoserve/api/auth"
	"cryptoserve/api/internal/problem"
	"cryptoserve/engine/access/rbac"
)

// sessionCookie holds the token of a browser's session. The prefix makes browsers refuse one that another host or plain
// HTTP set (RFC 6265bis section 4.1.3.2).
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

// authenticateBrowser returns the user whose session the browser's cookie is. It holds for what a page of this node
// asks for: a page of another site makes the browser send the cookie too.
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

// hasSDKCookie reports whether a program brings that cookie. A browser never sends it: this node sets no such cookie,
// and one that another host has set for it would come with one of the header fields that only browsers send.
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

// checkSameOrigin refuses a request that changes something and that a browser sends for a page of another site.
// Programs send neither Sec-Fetch-Site nor Origin, and pass.
func (x *exchange) checkSameOrigin() error {
	if x.server.origins.Check(x.r) != nil {
		return problem.ErrCrossOrigin
	}
	return nil
}
