package server

import (
	"net/http"
	"net/url"
	"strings"

	"cryptoserve/api/server/internal/conn"
	"cryptoserve/api/server/signin"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/service/users"
)

// redirectFailedSignIn sends a browser to the console's sign-in page instead of sending the prepared error response.
// The URL holds only a fixed word and the request ID, so no text from the identity provider reaches the page.
func (x *exchange) redirectFailedSignIn() {
	query := url.Values{"failed": {signInFailure(x.err, x.status)}, "request_id": {x.call.RequestID}}
	h := x.w.Header()
	h.Del("Retry-After")
	h.Del("Www-Authenticate")
	if strings.HasPrefix(x.r.URL.Path, CallbackPath) && h.Get("Set-Cookie") == "" { // rejected before its handler
		http.SetCookie(x.w, signin.ClearCookie())
	}
	failure := x.status
	x.contentType, x.out = conn.ApplicationJSON, x.out[:0]
	_ = x.redirect(http.StatusSeeOther, PagesPath+"/sign-in?"+query.Encode()) // an empty object always encodes
	x.writeResponse()
	x.status = failure // for the log and the metrics
}

// signInFailure returns a key of the console's signInFailures. It does not reveal why an account was denied.
func signInFailure(err error, status int) string {
	switch {
	case status == http.StatusTooManyRequests:
		return "busy"
	case signin.ProviderUnavailable(err):
		return "provider-unavailable"
	case status >= http.StatusInternalServerError:
		return "unavailable"
	case status == http.StatusNotFound:
		return "unknown-provider"
	case users.RejectsInvitation(err):
		return "invitation"
	case status != http.StatusUnauthorized && status != http.StatusForbidden:
		return "invalid"
	}
	switch fault.CauseOf(err) {
	case signin.CauseDenied:
		return "canceled"
	case signin.CauseCookie, signin.CauseState, signin.CauseExpired, signin.CauseReplay, signin.CauseCode:
		return "expired"
	case "", signin.CauseProvider:
		return "unknown-provider"
	case signin.CauseGroups:
		return "groups"
	case signin.CauseClient, signin.CauseIssuer, signin.CauseSignature, signin.CauseAudience, signin.CauseNonce,
		signin.CauseClaims, signin.CauseProfile, signin.CauseUserInfo, signin.CauseWeakKey:
		return "unverified"
	default:
		return "denied"
	}
}
