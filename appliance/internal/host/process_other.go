//go:build !linux

package host

// hideMemory does nothing on this platform, where only RLIMIT_CORE applies.
func hideMemory() error { return nil }

// clockSynchronized always reports known as false on this platform.
func clockSynchronized() (synchronized, known bool) { return false, false }
