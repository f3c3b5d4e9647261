package cluster

import (
	"slices"
	"sync"
	"time"

	"cryptoserve/engine/record/entity"
)

// maxLagSamples limits the samples in a lagTracker. When the limit is reached, the older half loses every other sample.
const maxLagSamples = 1024

// lagTracker computes how far each standby is behind this node. Log entries carry no timestamps, so it samples this
// node's applied index. The zero value is ready to use.
type lagTracker struct {
	mu       sync.Mutex
	samples  []appliedSample // in ascending order
	standbys map[string]standbyObservation
}

// appliedSample is the time at which this node was first seen to have applied the entries up to index.
type appliedSample struct {
	index uint64
	at    time.Time
}

// standbyObservation is the result of the latest poll of a standby.
type standbyObservation struct {
	status entity.NodeStatus
	at     time.Time
}

// sample records this node's applied index.
func (t *lagTracker) sample(applied uint64, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.samples) > 0 && t.samples[len(t.samples)-1].index >= applied {
		return
	}
	if len(t.samples) == maxLagSamples {
		kept := t.samples[:0]
		for i, s := range t.samples {
			if i >= maxLagSamples/2 || i%2 == 0 {
				kept = append(kept, s)
			}
		}
		t.samples = kept
	}
	t.samples = append(t.samples, appliedSample{applied, now})
}

// observe adds the lag to a status that was requested at time "asked", when this node had applied the entries up to
// "applied". An unreachable standby is assumed to be where it last reported. If it has never reported to this node, its
// lag is unknown.
func (t *lagTracker) observe(s entity.NodeStatus, applied uint64, asked time.Time) entity.NodeStatus {
	t.mu.Lock()
	defer t.mu.Unlock()
	before := t.standbys[s.ID].status
	if !s.Reachable {
		s.Applied, s.UnusableKeys = before.Applied, before.UnusableKeys
	}
	if s.LagKnown = s.Reachable || before.LagKnown; s.LagKnown && s.Applied < applied {
		s.LagEntries = applied - s.Applied
		if i := slices.IndexFunc(t.samples, func(a appliedSample) bool { return a.index > s.Applied }); i >= 0 {
			s.LagMillis = max(0, asked.Sub(t.samples[i].at).Milliseconds())
		}
	}
	if t.standbys == nil {
		t.standbys = map[string]standbyObservation{}
	}
	t.standbys[s.ID] = standbyObservation{s, asked}
	return s
}

// recent returns the latest status of a standby, if it was requested after the given time.
func (t *lagTracker) recent(id string, after time.Time) (entity.NodeStatus, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	o := t.standbys[id]
	return o.status, o.at.After(after)
}
