package quota

import (
	"sync/atomic"
	"time"

	"cryptoserve/engine/fault"
)

// A client that transfers less than minBytesPerSecond for longer than idleAfter counts as idle.
const (
	idleAfter         = time.Second
	minBytesPerSecond = 4 << 10
)

// Hold is one caller's claim on a resource, such as a connection. The zero value is ready to use, and a Hold can be
// reused after Release. Its owner reports activity, so that the pool can evict idle holds.
type Hold struct {
	// Evict immediately aborts the use of the resource, for example by closing the connection. The pool calls it when
	// it takes the resource away to make room for another request. Because of a race, that call can come just after
	// Release. Evict may be nil.
	Evict func()

	pool       *Pool
	balances   [levels - 1]*balance
	count      int
	n          int64
	privileged bool
	released   bool

	index int // position in balances[0].holds

	// waitingSince encodes the state of the hold:
	//
	//   - 0: the node is working on the request.
	//   - Positive: the node has been waiting for the client to transfer data since this time, in Unix nanoseconds.
	//   - Negative: no request has been in progress since the negated time.
	waitingSince atomic.Int64
	// activeUntil is the time up to which the client has sustained a rate of minBytesPerSecond. Each transfer advances
	// it in proportion to the bytes moved, but never beyond one second from now, so a burst cannot excuse a long stall.
	activeUntil atomic.Int64
}

// nowNanos returns the wall-clock time in Unix nanoseconds. Monotonic time is not needed: a jump of the clock only
// briefly changes which idle requests are evicted first.
func nowNanos() int64 { return time.Now().UnixNano() }

// Working marks the hold as active because the node is working on its request.
func (h *Hold) Working() { h.waitingSince.Store(0) }

// Waiting records that the request is waiting for the client to send or receive data. Call Transferred as data moves;
// otherwise the client counts as idle and the pool may reclaim the resource.
func (h *Hold) Waiting() {
	now := nowNanos()
	h.activeUntil.Store(now)
	h.waitingSince.Store(now)
}

// Idle marks the hold as having no request in progress.
func (h *Hold) Idle() { h.waitingSince.Store(-nowNanos()) }

// Transferred records n bytes sent or received by the client.
func (h *Hold) Transferred(n int) {
	if n > 0 && h.waitingSince.Load() > 0 {
		// Concurrent calls may lose an update, which is harmless.
		h.activeUntil.Store(min(h.activeUntil.Load()+int64(n)*int64(time.Second)/minBytesPerSecond,
			nowNanos()+int64(idleAfter)))
	}
}

var errEvicted = &fault.Error{
	Kind: fault.Unavailable, Op: "quota.hold", RetryAfter: time.Second,
	Detail: "request stalled and was evicted under load; retry without pausing the transfer",
}

// Resize sets the amount of the resource held by h to n units. It returns the same errors as Pool.Acquire, and leaves
// the amount unchanged on failure.
func (h *Hold) Resize(n int64) error {
	p := h.pool
	p.mu.Lock()
	if h.released {
		p.mu.Unlock()
		return errEvicted
	}
	ended, err := p.grow(h, n-h.n)
	p.mu.Unlock()
	runEvictions(ended)
	return err
}

// Acquired reports whether the hold was acquired and not yet released. It stays true after an eviction.
func (h *Hold) Acquired() bool { return h.pool != nil }

// Err returns a fault.Unavailable error if the hold was evicted, and nil otherwise.
func (h *Hold) Err() error {
	if h.pool == nil {
		return nil
	}
	h.pool.mu.Lock()
	defer h.pool.mu.Unlock()
	if h.released {
		return errEvicted
	}
	return nil
}

// Release returns the resource that h holds to the pool. Further calls do nothing.
func (h *Hold) Release() {
	if h.pool == nil {
		return
	}
	h.pool.mu.Lock()
	h.pool.drop(h)
	h.pool.mu.Unlock()
	h.pool = nil
}

// idleAt reports whether the hold is idle at the given time. It also returns the time at which the hold started
// waiting.
func (h *Hold) idleAt(now int64) (since int64, idle bool) {
	since = h.waitingSince.Load()
	if since <= 0 {
		return -since, since < 0
	}
	return since, now-h.activeUntil.Load() > int64(idleAfter)
}
