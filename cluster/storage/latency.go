package storage

import (
	"slices"
	"sync"
	"time"
)

const (
	// latencyInterval is how long a slow write is remembered at least.
	latencyInterval = 10 * time.Second
	// persistence is the total duration of the writes that PersistentLatency considers. It lets a leader with 1.8 s syncs
	// decide during its second write, which its lease requires.
	persistence = 2500 * time.Millisecond
	// recentWrites is the number of synced writes whose duration is kept.
	recentWrites = 16
)

// Latency describes the writes for which Raft or the state machine waits.
type Latency struct {
	// Pending is the age of the oldest write in progress, or 0.
	Pending time.Duration
	// Slowest is the longest write of the last 10 to 20 seconds, including those in progress.
	Slowest time.Duration
	// Sustained is the shorter of the last two synced writes. A single pause does not raise it.
	Sustained time.Duration
}

// Latency returns the disk's recent latency. It never waits for the disk.
func (s *Store) Latency() Latency { return s.writes.latency() }

// PersistentLatency returns the shortest of the latest writes that took 2.5 s in total, and of at least two.
// Neither a single pause nor a short burst raises it. It never waits for the disk.
func (s *Store) PersistentLatency() time.Duration { return s.writes.persistent() }

// writeTimer measures writes. It is safe for concurrent use, and a nil pointer measures nothing.
type writeTimer struct {
	mu      sync.Mutex
	pending []time.Time                 // start times, oldest first
	recent  [recentWrites]time.Duration // synced writes, newest first

	intervalStart     time.Time
	current, previous time.Duration // the longest write of this interval and of the one before
}

// start begins a measurement. Pass its result to finish or finishSynced.
func (w *writeTimer) start() time.Time {
	if w == nil {
		return time.Time{}
	}

	w.mu.Lock()
	defer w.mu.Unlock()

	began := time.Now()
	w.pending = append(w.pending, began)
	return began
}

// finish ends the measurement of a write to the page cache, which blocks only if the file system has stalled.
func (w *writeTimer) finish(began time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()

	i := slices.IndexFunc(w.pending, began.Equal)
	w.pending = slices.Delete(w.pending, i, i+1)

	w.rotate()
	w.current = max(w.current, time.Since(began))
}

// finishSynced ends the measurement of a durable write.
func (w *writeTimer) finishSynced(began time.Time) {
	if w == nil {
		return
	}
	w.finish(began)

	w.mu.Lock()
	defer w.mu.Unlock()

	copy(w.recent[1:], w.recent[:])
	w.recent[0] = time.Since(began)
}

func (w *writeTimer) latency() Latency {
	w.mu.Lock()
	defer w.mu.Unlock()

	var pending time.Duration
	if len(w.pending) > 0 {
		pending = time.Since(w.pending[0])
	}

	w.rotate()
	return Latency{
		Pending:   pending,
		Slowest:   max(pending, w.current, w.previous),
		Sustained: min(w.recent[0], w.recent[1]),
	}
}

func (w *writeTimer) persistent() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()

	completed := shortestPersisting(w.recent[:])
	if len(w.pending) == 0 {
		return completed
	}

	// A write in progress takes at least as long as it has so far.
	withPending := append([]time.Duration{time.Since(w.pending[0])}, w.recent[:]...)
	return max(completed, shortestPersisting(withPending))
}

// shortestPersisting implements PersistentLatency for writes that are listed newest first.
func shortestPersisting(writes []time.Duration) time.Duration {
	shortest := writes[0]
	total := writes[0]

	for _, took := range writes[1:] {
		shortest = min(shortest, took)
		total += took
		if total >= persistence {
			break
		}
	}
	return shortest
}

// rotate starts a new interval if the current one is over. w.mu must be held.
func (w *writeTimer) rotate() {
	passed := time.Since(w.intervalStart)
	if passed < latencyInterval {
		return
	}

	w.previous = w.current
	if passed >= 2*latencyInterval {
		w.previous = 0
	}

	w.current = 0
	w.intervalStart = time.Now()
}
