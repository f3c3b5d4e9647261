//go:build !linux

package host

// hideMemory does nothing on this platform, where only RLIMIT_CORE applies.
func hideMemory() error { return nil }

// ClockSynchronized always reports known as false on this platform.
func ClockSynchronized() (synchronized, known bool) { return false, false }
