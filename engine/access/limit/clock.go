package limit

import "time"

const (
	// raceTolerance is how far behind a call may be and still be taken for one that raced with another.
	raceTolerance = time.Second
	// maxStep is what one step forward counts at most, so that a clock that is set to some far year does not use up the
	// 292 years that fit into nanoseconds.
	maxStep = 365 * 24 * time.Hour
)

// clock turns the callers' times into nanoseconds that never go back. The zero clock begins at its first call.
type clock struct {
	last    time.Time
	t       int64
	started bool
}

// at returns the time of a call, and how far behind the clock the call is: at most raceTolerance.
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
