package clock

import "time"

const (
	// jitter is the largest difference between two times that does not indicate a step of the system clock.
	jitter = time.Second
	// detectionDelay is how long a step can go unnoticed. A running node reads its Guard more often than this.
	detectionDelay = 10 * time.Second
)

// observe advances the high-water time and records a setback. It must run before the reference time follows the new reading.
func (s *state) observe(wall time.Time, elapsed time.Duration) {
	expected := s.Wall.Add(elapsed)
	reached := Reading{Wall: expected, Reference: s.Reference}.Earliest()
	s.Wall = wall

	// While the reference time is being adjusted, it may be following a fast clock, so only uptime counts.
	gain := max(reached.Sub(s.HighWater), 0)
	if s.Credit < maxCredit-jitter {
		gain = min(gain, elapsed)
	}
	s.HighWater = s.HighWater.Add(gain)

	resumed := wall.Add(-min(elapsed, detectionDelay))
	fellBehind := s.behind(wall) && !s.behind(expected)
	if fellBehind || resumed.Before(s.SetBackTo) {
		s.SetBackTo = resumed.Truncate(time.Second) // tokens are dated in whole seconds
	}

	switch {
	case !s.behind(wall):
		s.ScanUntil, s.Expired = 0, nil
	case fellBehind || expected.Sub(wall) > jitter:
		s.ScanUntil = max(s.ScanUntil, min(expected.UnixMilli(), s.HighWater.UnixMilli()))
		s.steps++
	}
}

// mayHaveReached reports, without locking, whether the high-water time can have reached t, in Unix milliseconds.
func (g *Guard) mayHaveReached(t int64) bool {
	return g != nil && t <= g.horizon.Load()+g.config.Monotonic().Milliseconds()
}

// behind reports whether a reading of the system clock precedes the high-water time.
func (s *state) behind(wall time.Time) bool { return s.HighWater.Sub(wall) > jitter }

// lowerHighWater ensures that the high-water time is not later than the reference time.
func (s *state) lowerHighWater() {
	if s.HighWater.After(s.Reference) {
		s.HighWater = s.Reference
	}
}

// Setback returns how far the system clock is behind the high-water time. A nil Guard returns 0.
func (g *Guard) Setback() time.Duration {
	if g == nil {
		return 0
	}

	g.mu.Lock()
	defer g.mu.Unlock()
	wall := g.advance().Wall
	if !g.state.behind(wall) {
		return 0
	}
	return g.state.HighWater.Sub(wall)
}

// Revived reports whether a credential had already expired before the system clock was set back. Both times are in Unix
// milliseconds. The caller must also check the expiry against the system clock. A nil Guard reports false.
//
// A credential that is dated between the setback and now may be new, so it is never reported. That keeps the node
// serving, whichever time is right. For a stored credential, use StoredRevived.
func (g *Guard) Revived(issuedAt, expiresAt int64) bool {
	if !g.mayHaveReached(expiresAt) {
		return false
	}

	g.mu.Lock()
	defer g.mu.Unlock()
	wall := g.advance().Wall

	expiredBefore := g.state.behind(wall) && expiresAt <= g.state.HighWater.UnixMilli()
	mayBeNew := g.state.SetBackTo.UnixMilli() <= issuedAt && issuedAt <= wall.Add(MaxSkew).UnixMilli()
	return expiredBefore && !mayBeNew
}
