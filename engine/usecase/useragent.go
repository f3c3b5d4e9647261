package usecase

import (
	"maps"
	"strings"
	"sync/atomic"

	"cryptoserve/engine/redact"
)

const (
	// maxUserAgentBytes bounds what is read of a User-Agent, in bytes. A record shows half of it at most.
	maxUserAgentBytes = 256
	// maxCachedUserAgents bounds how many are remembered.
	maxCachedUserAgents = 256
)

// userAgentCache remembers how the programs of callers are recorded: to look for secrets in the name of one takes
// longer than to encrypt, and most calls come from few programs. Goroutines may share it.
type userAgentCache struct {
	cache atomic.Pointer[map[string]string]
}

// redact returns a User-Agent (RFC 9110 section 10.1.5) without the secrets in it, and of a long one the words at its
// beginning.
func (a *userAgentCache) redact(agent string) string {
	if len(agent) > maxUserAgentBytes {
		// A secret that is cut is not recognised any more, so no word is.
		agent = agent[:strings.LastIndexByte(agent[:maxUserAgentBytes], ' ')+1] + "…"
	}
	known := a.cache.Load()
	if known != nil {
		if text, ok := (*known)[agent]; ok {
			return text
		}
	}
	next := map[string]string{}
	if known != nil && len(*known) < maxCachedUserAgents {
		next = maps.Clone(*known)
	}
	text := redact.Text(agent)
	next[strings.Clone(agent)] = text
	a.cache.Store(&next) // what another goroutine has added meanwhile is found out again
	return text
}
