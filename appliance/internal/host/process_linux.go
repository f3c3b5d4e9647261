package host

import "golang.org/x/sys/unix"

// hideMemory marks the process as non-dumpable, which prevents core files and memory access by unprivileged processes.
func hideMemory() error { return unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0) }

// ClockSynchronized reports whether the kernel considers the system clock synchronized.
func ClockSynchronized() (synchronized, known bool) {
	var t unix.Timex
	_, err := unix.Adjtimex(&t)
	return t.Status&unix.STA_UNSYNC == 0, err == nil
}
