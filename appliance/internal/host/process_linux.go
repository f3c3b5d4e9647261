package host

import "golang.org/x/sys/unix"

// hideMemory makes the process undumpable: no core file, and no other process without privilege may read its memory.
func hideMemory() error { return unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0) }

// ClockSynchronized reports whether something keeps the system's clock right, as far as the kernel was told.
func ClockSynchronized() (synchronized, known bool) {
	var t unix.Timex
	_, err := unix.Adjtimex(&t)
	return t.Status&unix.STA_UNSYNC == 0, err == nil
}
