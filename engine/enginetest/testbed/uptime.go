package testbed

import (
	"sync/atomic"
	"testing"
	"time"

	"cryptoserve/engine"
	"cryptoserve/engine/clock"
)

// Uptime is the monotonic clock of a fixture that has a clock guard.
type Uptime struct {
	guard  *clock.Guard
	passed atomic.Int64
}

// Guard returns the option that gives a fixture a clock guard.
func (u *Uptime) Guard(t *testing.T) Option {
	start := time.Now()
	monotonic := func() time.Duration { return time.Since(start) + time.Duration(u.passed.Load()) }

	return func(c *engine.Config) {
		var err error
		if u.guard, err = clock.Open(clock.Config{Wall: c.Now, Monotonic: monotonic}); err != nil {
			t.Fatal(err)
		}
		c.Clock = u.guard
	}
}

// PassAndSetBack lets time pass, and then sets the system clock back by as much.
func (u *Uptime) PassAndSetBack(w *Fixture, d time.Duration) {
	w.T.Helper()
	w.SkipAhead(d)
	u.passed.Add(int64(d))
	w.Check(u.guard.RecordExpired(func() bool { return true }))

	w.SkipAhead(-d)
}
