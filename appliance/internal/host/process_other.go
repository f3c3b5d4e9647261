//go:build !linux

package host

// hideMemory has nothing to add where core dumps are limited by size alone.
func hideMemory() error { return nil }

// ClockSynchronized cannot tell on this system.
func ClockSynchronized() (synchronized, known bool) { return false, false }
