package auth

import (
	"strings"
	"sync/atomic"
	"time"

	"cryptoserve/engine/access/rbac"
)

// recentTokenTTL is how long a token stays in recentTokens. A hit there bypasses the main cache, Verifier.verified. The
// TTL is short so that the main cache still sees regular lookups and does not evict an active token as unused.
const recentTokenTTL = time.Second

// recentTokens caches recently verified access tokens, to avoid hashing a token on every request.
type recentTokens struct {
	slots [256]atomic.Pointer[recentToken]
}

type recentToken struct {
	token   string
	subject *rbac.Subject
	expires time.Time
}

// slot returns the cache slot for a token. Tokens that collide replace each other.
func (r *recentTokens) slot(token string) *atomic.Pointer[recentToken] {
	var at byte
	if n := len(token); n > 3 {
		at = token[n-3]<<5 + token[n-2] // last signature characters; the final one has little entropy
	}
	return &r.slots[at]
}

// get returns the subject of a recently verified token, or nil. The token comparison is not constant-time, but Go
// compares strings many bytes at a time, so an attacker cannot use the timing to guess a token byte by byte.
func (r *recentTokens) get(token string, now time.Time) *rbac.Subject {
	if t := r.slot(token).Load(); t != nil && t.token == token && now.Before(t.expires) {
		return t.subject
	}
	return nil
}

func (r *recentTokens) put(token string, s *rbac.Subject, now time.Time) {
	until := now.Add(recentTokenTTL)
	if s.Expires.Before(until) {
		until = s.Expires
	}
	r.slot(token).Store(&recentToken{strings.Clone(token), s, until}) // clone to avoid retaining the request headers
}

func (r *recentTokens) remove(token string) { r.slot(token).Store(nil) }
