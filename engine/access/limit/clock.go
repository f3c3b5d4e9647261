package limit

import "time"

const (
	// raceTolerance is the largest backward step attributed to racing goroutines rather than a clock change.
	raceTolerance = time.Second
	// maxStep caps one forward step, so that a clock set far into the future cannot overflow the 292-year range of
	// int64 nanoseconds.
	maxStep = 365 * 24 * time.Hour
)

// clock converts callers' timestamps to monotonic nanoseconds. The zero clock starts at its first use.
type clock struct {
	last    time.Time
	t       int64
	started bool
}

// at converts now to the clock's monotonic time t. If now is slightly earlier than the previous timestamp, as happens
// when goroutines race, t does not move and behind is the difference (at most raceTolerance).
func (c *clock) at(now time.Time) (t int64, behind time.Duration) {
	if !c.started {
		c.started, c.last = true, now
	}
	step := now.Sub(c.last) // saturates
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
