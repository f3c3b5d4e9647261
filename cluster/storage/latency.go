package storage

import (
	"slices"
	"sync"
	"time"
)

// latencyInterval is how long a slow write is remembered at least.
const latencyInterval = 10 * time.Second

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

// writeTimer measures writes. It is safe for concurrent use, and a nil pointer measures nothing.
type writeTimer struct {
	mu      sync.Mutex
	pending []time.Time // start times, oldest first
	lastTwo [2]time.Duration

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

	w.lastTwo = [2]time.Duration{w.lastTwo[1], time.Since(began)}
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
		Sustained: min(w.lastTwo[0], w.lastTwo[1]),
	}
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
