package host

import (
	"io/fs"
	"math"
	"os"
	"path"
	"runtime/debug"
	"runtime/metrics"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/KimMachineGun/automemlimit/memlimit"
)

// Shares of Memory.Available, in percent.
const (
	// Above lowPercent, there is no room for the second copy of the state that a rehearsal or a received snapshot needs.
	lowPercent = 32
	// Above fullPercent, the collector would run so often that every request becomes slower.
	fullPercent = 65
	// ceilingPercent leaves room for the PKCS#11 helper processes and the kernel.
	ceilingPercent = 90
)

// minSoftLimit restricts the heap growth of a node with few records during bursts of large requests.
const minSoftLimit = 512 << 20

// The headroom is the memory above the live heap in which garbage accumulates. It is 75% of the live heap up to
// ampleHeadroom, and never less than 40%. Halving it doubles the collector's CPU time.
const (
	maxHeadroomPercent = 75
	minHeadroomPercent = 40
	ampleHeadroom      = 700 << 20
)

// Memory describes the process's memory in bytes.
type Memory struct {
	Live      uint64 // the heap after the latest collection
	Available uint64 // the cgroup's MemoryMax or MemoryHigh, or the host's memory if that is less
	Override  uint64 // GOMEMLIMIT, or 0
}

// ReadMemory returns the current figures. It is cheap enough to call for each write.
func ReadMemory() Memory {
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(live)
	return Memory{Live: live[0].Value.Uint64(), Available: availableMemory(), Override: memoryOverride()}
}

// Low reports whether the node needs more memory soon, or a higher GOMEMLIMIT.
func (m Memory) Low() bool {
	return m.Live > m.Available/100*lowPercent || m.Override > 0 && m.Live > m.Override/100*ceilingPercent
}

// Full reports whether the node must store no more records.
func (m Memory) Full() bool { return m.Live > m.Available/100*fullPercent }

// softLimit returns the memory that the Go runtime should stay within until the next collection. It is at least
// floor, if that much is available.
func (m Memory) softLimit(floor int64) int64 {
	headroom := min(m.Live/100*maxHeadroomPercent, ampleHeadroom)
	headroom = max(headroom, m.Live/100*minHeadroomPercent)

	wanted := int64(m.Live + headroom)                   // #nosec G115 -- a heap's size fits
	ceiling := int64(m.Available / 100 * ceilingPercent) // #nosec G115 -- Available fits
	return min(max(wanted, floor, minSoftLimit), ceiling)
}

var memoryOverride = sync.OnceValue(func() uint64 {
	if os.Getenv("GOMEMLIMIT") == "" {
		return 0
	}
	return uint64(max(debug.SetMemoryLimit(-1), 1)) // #nosec G115 -- positive; a negative argument only reads the limit
})

var available struct {
	sync.Mutex
	bytes uint64
	at    time.Time
}

// availableMemory reads the limits again every 10 seconds, because an operator can change them while the node runs.
func availableMemory() uint64 {
	available.Lock()
	defer available.Unlock()
	if time.Since(available.at) > 10*time.Second {
		available.bytes, available.at = memoryHigh(os.DirFS("/")), time.Now()
		for _, read := range []memlimit.Provider{memlimit.FromSystem, memlimit.FromCgroup} {
			if limit, err := read(); err == nil && limit > 0 { // otherwise, there is no such limit
				available.bytes = min(available.bytes, limit)
			}
		}
	}
	return available.bytes
}

// memoryHigh returns the lowest MemoryHigh of this process's cgroup and its ancestors, or math.MaxInt64. The kernel
// throttles a process above it, until a node misses its heartbeats.
func memoryHigh(root fs.FS) uint64 {
	lowest := uint64(math.MaxInt64)
	groups, _ := fs.ReadFile(root, "proc/self/cgroup") // only cgroup v2 has this limit
	_, group, _ := strings.Cut("\n"+string(groups), "\n0::")
	group, _, _ = strings.Cut(group, "\n")
	for group = path.Join("/", group); ; group = path.Dir(group) {
		text, _ := fs.ReadFile(root, path.Join("sys/fs/cgroup", group, "memory.high"))
		if limit, err := strconv.ParseUint(strings.TrimSpace(string(text)), 10, 63); err == nil && limit > 0 { // or "max"
			lowest = min(lowest, limit)
		}
		if group == "/" {
			return lowest
		}
	}
}
