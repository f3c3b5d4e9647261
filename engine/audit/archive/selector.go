package archive

import (
	"time"

	"cryptoserve/engine/audit/checkpoint"
	"cryptoserve/engine/audit/notary"
)

// cosignatureWait is how long records are held back for lack of cosignatures. After that, an unproven copy is better
// than none.
const cosignatureWait = time.Minute

// Selector selects the checkpoint to archive. A part cannot gain cosignatures later, so it prefers a checkpoint that
// already has enough. It is not safe for concurrent use.
type Selector struct {
	newest, cosigned *notary.Signed
	waiting          time.Time // since when the newest checkpoints have lacked cosignatures, or zero
}

// Observe notes the log's newest checkpoint.
func (s *Selector) Observe(newest *notary.Signed, policy *checkpoint.Policy, now time.Time) {
	s.newest = newest
	if t, err := policy.Verify(newest.Text); err == nil && t.Covers(newest.At, newest.At) == nil {
		s.cosigned, s.waiting = newest, time.Time{}
		return
	}
	if s.cosigned == newest || s.cosigned != nil && s.cosigned.Origin != newest.Origin {
		s.cosigned = nil // the policy changed, or the log restarted
	}
	if s.waiting.IsZero() {
		s.waiting = now
	}
}

// Cosigned returns the latest observed checkpoint with enough cosignatures, or nil.
func (s *Selector) Cosigned() *notary.Signed { return s.cosigned }

// Select returns the checkpoint to archive, or nil, and whether a newer one is waiting for cosignatures.
func (s *Selector) Select(now time.Time) (selected *notary.Signed, waiting bool) {
	if !s.waiting.IsZero() && now.Sub(s.waiting) < cosignatureWait {
		return s.cosigned, true
	}
	return s.newest, false
}
