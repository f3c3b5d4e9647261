package signin

import (
	"crypto/rand"
	"encoding/base64"
	"net/http"
	"time"

	"cryptoserve/api/server/ticket"
	"cryptoserve/engine/sensitive"
)

const (
	// StateLifetime is how long a sign-in may take.
	StateLifetime = 10 * time.Minute
	// MaxSkew is the tolerated clock skew between the node that begins a sign-in and the node that finishes it.
	MaxSkew = time.Minute
	// CookieName is the name of the state cookie. The __Host- prefix makes browsers reject the cookie if it was set by
	// another host or over plain HTTP.
	CookieName = "__Host-signin"
)

const (
	maxCookieBytes = 4096 // the minimum that browsers must support (RFC 6265 section 6.1)
	cookieInfo     = "cryptoserve/1/signin-cookie"
)

// State is the encrypted sign-in state that the browser stores between Begin and Finish.
type State struct {
	value string
}

// Cookie returns the cookie to set with the redirect. It uses SameSite=Lax, because a browser would not send a
// SameSite=Strict cookie when the provider redirects back to this node.
func (s State) Cookie() *http.Cookie { return newCookie(s.value, int(StateLifetime/time.Second)) }

// ClearCookie returns a cookie that deletes the State from the browser. Send it with every response to a callback.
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

// expired reports whether the sign-in has expired or its start time is in the future.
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

// seal encrypts the sign-in into a State.
func (p *pendingSignIn) seal(key sensitive.Bytes) (State, error) {
	value, err := ticket.Seal(key, cookieInfo, p)
	return State{value: value}, err
}

// openCookie decrypts a cookie value. It returns false if this cluster did not issue the value.
func openCookie(value string, key sensitive.Bytes) (*pendingSignIn, bool) {
	var p pendingSignIn
	if len(value) > maxCookieBytes || !ticket.Open(key, cookieInfo, value, &p) {
		return nil, false
	}
	return &p, true
}
