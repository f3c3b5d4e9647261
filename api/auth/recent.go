package auth

import (
	"strings"
	"sync/atomic"
	"time"

	"cryptoserve/engine/access/rbac"
)

// recentTokenTTL is how long a token stays in recentTokens. Then the cache of tokens is asked again, and learns that it
// is in use.
const recentTokenTTL = time.Second

// recentTokens holds the access tokens that were good a moment ago, so that one which comes again is not hashed again.
type recentTokens struct {
	slots [256]atomic.Pointer[recentToken]
}

type recentToken struct {
	token   string
	subject *rbac.Subject
	expires time.Time
}

// slot returns the place for a token. Several tokens share one and take turns.
func (r *recentTokens) slot(token string) *atomic.Pointer[recentToken] {
	var at byte
	if n := len(token); n > 3 {
		at = token[n-3]<<5 + token[n-2] // the end of its signature, but for the last character, which has few values
	}
	return &r.slots[at]
}

// get returns the subject of a recently verified token, or nil. The comparison takes many bytes at a time, so its
// duration lets nobody guess a token piece by piece.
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
	r.slot(token).Store(&recentToken{strings.Clone(token), s, until}) // the rest of the request's headers may go
}

func (r *recentTokens) remove(token string) { r.slot(token).Store(nil) }
