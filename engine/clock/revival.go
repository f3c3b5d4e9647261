package clock

import "time"

const (
	// minSetback is the smallest backward step of the system clock that counts as a jump.
	minSetback = time.Minute
	// detectionDelay is how long a jump can go unnoticed. A running node reads its Guard more often than this.
	detectionDelay = 10 * time.Second
)

// history is what a Guard remembers of the system clock. All times are in Unix milliseconds.
type history struct {
	// Wall is the last reading.
	Wall int64 `json:"wall_ms"`
	// Passed is the latest time that both the system clock and the reference time have reached.
	Passed int64 `json:"passed_ms"`
	// JumpedTo is where the system clock resumed after its last jump.
	JumpedTo int64 `json:"jumped_to_ms"`
}

// observe updates the history. It must run before the reference time follows the new reading.
func (s *state) observe(wall time.Time, elapsed time.Duration) {
	h := &s.History
	expected := time.UnixMilli(h.Wall).Add(elapsed)
	h.Wall = wall.UnixMilli()

	// Recent adjustments do not count, because they may have followed a clock that was briefly ahead.
	settled := s.Reference.Add(s.Credit - maxCredit)
	h.Passed = max(h.Passed, min(expected.UnixMilli(), settled.UnixMilli()))

	if step := wall.Sub(expected); step < -minSetback || step > MaxSkew {
		resumed := wall.Add(-min(elapsed, detectionDelay))
		h.JumpedTo = resumed.Truncate(time.Second).UnixMilli() // tokens are dated in whole seconds
	}
}

// Revived reports whether a credential had already expired before the system clock was set back. Both times are in Unix
// milliseconds. The caller must also check the expiry against the system clock. A nil Guard reports false.
//
// A credential whose date the system clock has shown since its last jump may be new, so it is never reported. That lets
// users log in, whichever time is right.
func (g *Guard) Revived(issuedAt, expiresAt int64) bool {
	if g == nil || expiresAt > g.horizon.Load()+g.config.Monotonic().Milliseconds() {
		return false
	}

	g.mu.Lock()
	defer g.mu.Unlock()
	g.advance()

	h := g.state.History
	expiredBefore := h.Wall < expiresAt && expiresAt <= h.Passed
	mayBeNew := h.JumpedTo <= issuedAt && issuedAt <= h.Wall+MaxSkew.Milliseconds()
	return expiredBefore && !mayBeNew
}
