package host

import "golang.org/x/sys/unix"

// hideMemory marks the process as non-dumpable, which prevents core files and memory access by unprivileged processes.
func hideMemory() error { return unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0) }

// unsynchronizedError is the kernel's error estimate, in microseconds, for a clock that no time service maintains.
const unsynchronizedError = 16_000_000

// clockSynchronized reports whether the system clock is synchronized. Like timedatectl, it ignores STA_UNSYNC, which a
// time service may leave set so that the kernel does not write the hardware clock.
func clockSynchronized() (synchronized, known bool) {
	var t unix.Timex
	_, err := unix.Adjtimex(&t)
	return t.Maxerror < unsynchronizedError, err == nil
}
