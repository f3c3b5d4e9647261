package host

import (
	"fmt"
	"os"
	"runtime/debug"

	"golang.org/x/sys/unix"
)

// gcPercent lets the heap grow to five times the live data between collections. The live heap is only a few megabytes
// and every request allocates, so the default of 100 collects dozens of times per second under load. A growth factor of
// four was measured to raise throughput by about 10%. GOGC overrides it.
const gcPercent = 400

// memoryLimit is the soft memory limit, which contains the heap during bursts of large requests. GOMEMLIMIT overrides
// it.
const memoryLimit = 512 << 20

// TuneGC applies the garbage collector settings, unless the environment overrides them.
func TuneGC() {
	if _, set := os.LookupEnv("GOMEMLIMIT"); !set {
		debug.SetMemoryLimit(memoryLimit)
	}
	if _, set := os.LookupEnv("GOGC"); !set {
		debug.SetGCPercent(gcPercent)
	}
}

// ForbidCoreDumps keeps keys in process memory out of core files and away from other processes of the same user.
func ForbidCoreDumps() error {
	if err := unix.Setrlimit(unix.RLIMIT_CORE, &unix.Rlimit{}); err != nil {
		return fmt.Errorf("cannot disable core dumps: %w", err)
	}
	return hideMemory()
}
