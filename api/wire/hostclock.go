package wire

// Values of HostClock.Synchronized.
const (
	ClockSynchronized   = "yes"
	ClockUnsynchronized = "no"
	ClockUnknown        = "unknown"
)

// Describe returns the time and its synchronization as one line.
func (c HostClock) Describe() string {
	switch c.Synchronized {
	case ClockSynchronized:
		return c.Time + " (synchronized)"
	case ClockUnsynchronized:
		return c.Time + " (NOT synchronized)"
	default:
		return c.Time + " (synchronization unknown)"
	}
}
