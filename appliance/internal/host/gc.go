package host

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"sync/atomic"
)

// gcPercent lets the heap grow to five times the live data between collections. The live heap is only a few megabytes
// and every request allocates, so the default of 100 collects dozens of times per second under load. A growth factor of
// four was measured to raise throughput by about 10%. GOGC overrides it.
const gcPercent = 400

// bufferGrowthBytes is the heap growth between collections when most live data is byte buffers.
const bufferGrowthBytes = 32 << 20

// TuneGC applies the garbage collector settings, except those that GOGC and GOMEMLIMIT override.
func TuneGC() { startPacing() }

var startPacing = sync.OnceFunc(func() { pace(pacing{}) })

// KeepPeakMemory keeps the soft memory limit from falling until release is called. It is for a task that needs its peak
// memory early: returning that memory would only make the rest of the task collect garbage more often.
func KeepPeakMemory() (release func()) {
	peakHolds.Add(1)
	return func() { peakHolds.Add(-1) }
}

var peakHolds atomic.Int32

// pacing holds the collector's target percentage and soft memory limit.
type pacing struct {
	percent int
	limit   int64
}

// floor returns the lowest soft memory limit that may follow p.
func (p pacing) floor() int64 {
	if peakHolds.Load() > 0 {
		return p.limit
	}
	return 0
}

// pace sets the pacing for the current heap, and runs again after the next collection. Its argument is what it set last.
func pace(current pacing) {
	memory, scanned := ReadMemory(), []metrics.Sample{{Name: "/gc/scan/total:bytes"}}
	metrics.Read(scanned)
	next := pacing{growthPercent(memory.Live, scanned[0].Value.Uint64()), memory.softLimit(current.floor())}
	// Each change briefly stops all goroutines.
	if _, set := os.LookupEnv("GOGC"); !set && next.percent != current.percent {
		debug.SetGCPercent(next.percent)
	}
	if memory.Override == 0 && next.limit != current.limit {
		debug.SetMemoryLimit(next.limit)
	}
	// The runtime batches tiny objects without pointers and may never free one, so the sentinel holds a pointer.
	runtime.AddCleanup(new(*byte), pace, next)
}

// growthPercent returns the garbage collection target, given the size in bytes of the live heap and of the memory that
// the collector scans for pointers.
//
// A collection takes time in proportion to the scanned memory, so only that memory justifies growth. The buffers of
// large requests have no pointers. If they counted too, 100 MiB of them would let 400 MiB of garbage accumulate.
func growthPercent(live, scanned uint64) int {
	growth := max(scanned*gcPercent/100, bufferGrowthBytes)
	return int(min(max(growth*100/max(live, 1), 1), gcPercent)) // #nosec G115 -- at most gcPercent
}
