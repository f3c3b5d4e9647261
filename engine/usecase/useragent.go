package usecase

import (
	"maps"
	"strings"
	"sync/atomic"

	"cryptoserve/engine/redact"
)

const (
	// maxAgent bounds what is read of a User-Agent, in bytes. A record shows half of it at most.
	maxAgent = 256
	// maxAgents bounds how many are remembered.
	maxAgents = 256
)

// agents remembers how the programs of callers are recorded: to look for secrets in the name of one takes longer than to encrypt, and most
// calls come from few programs. Goroutines may share it.
type agents struct {
	known atomic.Pointer[map[string]string]
}

// recorded returns a User-Agent (RFC 9110 section 10.1.5) without the secrets in it, and of a long one the words at its beginning.
func (a *agents) recorded(agent string) string {
	if len(agent) > maxAgent {
		// A secret that is cut is not recognised any more, so no word is.
		agent = agent[:strings.LastIndexByte(agent[:maxAgent], ' ')+1] + "…"
	}
	known := a.known.Load()
	if known != nil {
		if text, ok := (*known)[agent]; ok {
			return text
		}
	}
	next := map[string]string{}
	if known != nil && len(*known) < maxAgents {
		next = maps.Clone(*known)
	}
	text := redact.Text(agent)
	next[strings.Clone(agent)] = text
	a.known.Store(&next) // what another goroutine has added meanwhile is found out again
	return text
}
