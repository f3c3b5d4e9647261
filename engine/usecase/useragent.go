package usecase

import (
	"maps"
	"strings"
	"sync/atomic"

	"cryptoserve/engine/redact"
)

const (
	// maxUserAgentBytes is the number of bytes of a User-Agent header that are scanned for secrets; the rest is
	// dropped. An audit record stores at most half as many bytes.
	maxUserAgentBytes = 256
	// maxCachedUserAgents bounds the size of userAgentCache.
	maxCachedUserAgents = 256
)

// userAgentCache caches redacted User-Agent strings. Redacting one takes longer than an encryption, and most requests
// come from a few clients. It is safe for concurrent use.
type userAgentCache struct {
	cache atomic.Pointer[map[string]string]
}

// redact removes secrets from a User-Agent (RFC 9110 section 10.1.5) and truncates it if it is too long.
func (a *userAgentCache) redact(agent string) string {
	if len(agent) > maxUserAgentBytes {
		// Truncate at a word boundary, because a partial secret would not be recognized.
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
	a.cache.Store(&next) // a concurrent addition may be lost; it is recomputed later
	return text
}
