package inventory

import (
	"maps"
	"slices"
	"sync"
)

// maxRecent bounds the memory of a Recent and the size of a node's report.
const maxRecent = 1024

// Recent remembers when each of a bounded number of events last occurred. Times are in Unix milliseconds. The zero
// value is ready for use, and it is safe for concurrent use.
type Recent[E comparable] struct {
	mu      sync.Mutex
	last    map[E]int64
	evicted int64 // time of the newest evicted event
}

// Seen is an event with the time of its latest occurrence.
type Seen[E any] struct {
	Event E     `json:"event"`
	At    int64 `json:"at"`
}

// Add records an occurrence. If the set is full, it evicts the older half.
func (r *Recent[E]) Add(event E, at int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.last == nil {
		r.last = map[E]int64{}
	}
	if r.last[event] = at; len(r.last) > maxRecent {
		median := slices.Sorted(maps.Values(r.last))[maxRecent/2]
		maps.DeleteFunc(r.last, func(_ E, at int64) bool { return at <= median })
		r.evicted = max(r.evicted, median)
	}
}

// Since returns the events that occurred at or after a time, unordered, and whether none of them was evicted.
func (r *Recent[E]) Since(since int64) (list []Seen[E], complete bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for event, at := range r.last {
		if at >= since {
			list = append(list, Seen[E]{event, at})
		}
	}
	return list, r.evicted == 0 || r.evicted < since
}
