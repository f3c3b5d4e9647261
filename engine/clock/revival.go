package clock

import "time"

// jitter is the largest difference between two times that does not indicate a step of the system clock.
const jitter = time.Second

// observe advances the high-water time. It must run before the reference time follows the new reading.
func (s *state) observe(wall time.Time, elapsed time.Duration) {
	reached := Reading{Wall: s.Wall.Add(elapsed), Reference: s.Reference}.Earliest()
	s.Wall = wall

	// While the reference time is being adjusted, it may be following a fast clock, so only uptime counts.
	gain := max(reached.Sub(s.HighWater), 0)
	if s.Credit < maxCredit-jitter {
		gain = min(gain, elapsed)
	}
	s.HighWater = s.HighWater.Add(gain)
}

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
	return max(g.state.HighWater.Sub(wall), 0)
}

// Revived reports whether an expiry, in Unix milliseconds, had passed before the system clock was set back. That includes
// the expiry of a new credential, which cannot be told from an old one. The caller must also check the expiry against
// the system clock. A nil Guard reports false.
func (g *Guard) Revived(expiresAt int64) bool {
	if g == nil || expiresAt > g.horizon.Load()+g.config.Monotonic().Milliseconds() {
		return false
	}

	g.mu.Lock()
	defer g.mu.Unlock()
	wall := g.advance().Wall
	return g.state.HighWater.Sub(wall) > jitter && expiresAt <= g.state.HighWater.UnixMilli()
}
