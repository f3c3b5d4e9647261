package fence

import (
	"fmt"

	"golang.org/x/sys/unix"
)

// BootClock returns CLOCK_BOOTTIME in nanoseconds: the monotonic time since boot, including suspend. Package time uses
// CLOCK_MONOTONIC, which stops during suspend and would extend a lease. Each call is a system call of about 0.3 us,
// because the runtime uses the vDSO only for the monotonic and wall clocks.
func BootClock() int64 {
	var t unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &t); err != nil {
		// No fallback value is safe: a large one would end waits early, and a small one would extend leases.
		panic(fmt.Sprintf("fence: cannot read CLOCK_BOOTTIME (requires Linux 2.6.39 or later): %v", err))
	}
	return t.Nano()
}
