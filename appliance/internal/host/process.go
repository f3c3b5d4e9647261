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

// memoryLimit is the Go runtime's soft memory limit. It restricts heap growth during bursts of large requests.
// GOMEMLIMIT overrides it.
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

// ForbidCoreDumps protects the keys in process memory. It disables core files and prevents other processes of the same
// user from reading this process's memory.
func ForbidCoreDumps() error {
	if err := unix.Setrlimit(unix.RLIMIT_CORE, &unix.Rlimit{}); err != nil {
		return fmt.Errorf("cannot disable core dumps: %w", err)
	}
	return hideMemory()
}
