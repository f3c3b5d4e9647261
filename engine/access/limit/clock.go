package limit

import "time"

const (
	// raceTolerance is how far a timestamp may lag behind the previous one and still be attributed to racing goroutines
	// rather than to a change of the system clock.
	raceTolerance = time.Second
	// maxStep caps the time that can elapse between two calls, so that a clock set far into the future cannot overflow
	// the 292-year range of int64 nanoseconds.
	maxStep = 365 * 24 * time.Hour
)

// clock converts callers' timestamps to monotonic nanoseconds. The zero clock starts at its first use.
type clock struct {
	last    time.Time
	t       int64
	started bool
}

// at converts a timestamp to the clock's monotonic time t. When goroutines race, the timestamp can be slightly earlier
// than the previous one. In that case t does not advance, and the second result is the difference (at most
// raceTolerance).
func (c *clock) at(now time.Time) (t int64, behind time.Duration) {
	if !c.started {
		c.started, c.last = true, now
	}
	step := now.Sub(c.last) // Sub saturates instead of overflowing
	switch {
	case step >= 0:
		c.t += int64(min(step, maxStep))
		c.last = now
	case step >= -raceTolerance:
		return c.t, -step
	default:
		c.last = now
	}
	return c.t, 0
}
