package auth

import "time"

// discovery is the immutable set of issuers whose keys the node may fetch.
type discovery struct {
	issuers map[string]*discoveredKeys
	since   time.Time // when it replaced another set; tokens that were cached before are verified again
}

func (w *workloadVerifier) newDiscovery(fetchers map[string]FetchKeys) *discovery {
	d := &discovery{issuers: make(map[string]*discoveredKeys, len(fetchers))}
	for issuer, fetch := range fetchers {
		d.issuers[issuer] = &discoveredKeys{issuer: issuer, fetch: fetch, now: w.now, log: w.log}
	}
	return d
}

// SetDiscovery replaces WorkloadConfig.Discovery. The issuers in kept continue with their cached keys. It requires
// VerifierConfig.Workloads. Calls must not overlap.
func (v *Verifier) SetDiscovery(fetchers map[string]FetchKeys, kept []string) {
	w := v.workloads
	next, previous := w.newDiscovery(fetchers), w.discovered.Load()
	for _, issuer := range kept {
		if keys := previous.issuers[issuer]; keys != nil {
			next.issuers[issuer] = keys
		}
	}
	next.since = w.now()
	w.discovered.Store(next)
}
