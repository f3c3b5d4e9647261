package signin

import (
	"crypto/rand"
	"encoding/base64"
	"net/http"
	"time"

	"cryptoserve/api/ticket"
	"cryptoserve/engine/secret"
)

const (
	// StateLifetime is how long a sign-in may take.
	StateLifetime = 10 * time.Minute
	// MaxSkew is how far the clock of the node that began a sign-in may be ahead.
	MaxSkew = time.Minute
	// CookieName is the name of the cookie. The prefix makes browsers refuse one that another host or plain HTTP set.
	CookieName = "__Host-signin"
)

const (
	maxCookieBytes = 4096 // what browsers keep at least (RFC 6265 section 6.1)
	cookieInfo     = "cryptoserve/1/signin-cookie"
)

// State is what the browser keeps between Begin and Finish.
type State struct {
	value string
}

// Value is the cookie's value, for Finish.
func (s State) Value() string { return s.value }

// Cookie returns the cookie to set with the redirect. SameSite is Lax: a browser does not send a strict cookie when the
// provider redirects to this node.
func (s State) Cookie() *http.Cookie { return newCookie(s.value, int(StateLifetime/time.Second)) }

// ClearCookie returns the cookie that removes a State from the browser: send it with every answer to a callback.
func ClearCookie() *http.Cookie { return newCookie("", -1) }

func newCookie(value string, seconds int) *http.Cookie {
	return &http.Cookie{
		Name: CookieName, Value: value, Path: "/", MaxAge: seconds, Secure: true, HttpOnly: true, SameSite: http.SameSiteLaxMode,
	}
}

// pendingSignIn is the state of a sign-in between Begin and Finish.
type pendingSignIn struct {
	Provider   string `json:"p"`
	State      string `json:"s"`
	Nonce      string `json:"n"`
	Verifier   string `json:"v"`
	IssuedAt   int64  `json:"t"` // Unix milliseconds
	Redirect   string `json:"r"`
	Invitation string `json:"i,omitzero"`
}

// expired reports whether the sign-in took too long, or was begun in the future.
func (p *pendingSignIn) expired(now time.Time) bool {
	issued := time.UnixMilli(p.IssuedAt)
	return !now.Before(issued.Add(StateLifetime)) || now.Before(issued.Add(-MaxSkew))
}

// randomToken returns 256 random bits in base64url: 43 characters.
func randomToken() string {
	var b [32]byte
	rand.Read(b[:])
	return base64.RawURLEncoding.EncodeToString(b[:])
}

// seal returns the sign-in as a State.
func (p *pendingSignIn) seal(key secret.Bytes) (State, error) {
	value, err := ticket.Seal(key, cookieInfo, p)
	return State{value: value}, err
}

// openCookie returns the sign-in in a cookie's value. It reports false for whatever this cluster did not seal.
func openCookie(value string, key secret.Bytes) (*pendingSignIn, bool) {
	var p pendingSignIn
	if len(value) > maxCookieBytes || !ticket.Open(key, cookieInfo, value, &p) {
		return nil, false
	}
	return &p, true
}
