package quota

import (
	"sync/atomic"
	"time"

	"cryptoserve/engine/fault"
)

// A client that sends or takes less than minBytesPerSecond for longer than idleAfter counts as idle.
const (
	idleAfter         = time.Second
	minBytesPerSecond = 4 << 10
)

// Hold is something that a caller holds, such as a connection. Its zero value is ready, also again after Give. Whoever holds it
// says what it does, so that an idle one can make room.
type Hold struct {
	// Evict ends what is held, at once. The pool may call it when the hold is idle, even a moment after Give. Nil has it never end early.
	Evict func()

	pool       *Pool
	balances   [levels - 1]*balance
	count      int
	n          int64
	privileged bool
	released   bool

	index int // in balances[0].holds

	// waitingSince is 0 while the node works for it; else since when it waits for its client, negative with nothing
	// under way.
	waitingSince atomic.Int64
	// activeUntil is the time up to which the client has sent or taken enough. A burst pays for one more second at
	// most.
	activeUntil atomic.Int64
}

// nowNanos returns the time in nanoseconds. A step of the system clock disturbs the order of idle holds for a moment
// and nothing else.
func nowNanos() int64 { return time.Now().UnixNano() }

// Working says that the node works for the caller.
func (h *Hold) Working() { h.waitingSince.Store(0) }

// Waiting says that the client has to send or take something; Moved reports progress.
func (h *Hold) Waiting() {
	now := nowNanos()
	h.activeUntil.Store(now)
	h.waitingSince.Store(now)
}

// Idle says that nothing is under way.
func (h *Hold) Idle() { h.waitingSince.Store(-nowNanos()) }

// Transferred counts bytes that the client sent or took.
func (h *Hold) Transferred(n int) {
	if n > 0 && h.waitingSince.Load() > 0 {
		// Two who tell at once may lose one of both, which the next makes up for.
		h.activeUntil.Store(min(h.activeUntil.Load()+int64(n)*int64(time.Second)/minBytesPerSecond,
			nowNanos()+int64(idleAfter)))
	}
}

var errEvicted = &fault.Error{
	Kind: fault.Unavailable, Op: "quota.hold", RetryAfter: time.Second,
	Detail: "the call stood still while others needed its place; try again, and send and read without pauses",
}

// Resize has the hold be of n from now on. Errors are those of Take; then it stays as it was.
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

// Acquired reports whether the hold counts something, or did until it was ended.
func (h *Hold) Acquired() bool { return h.pool != nil }

// Err reports whether the hold was ended because it was idle: fault.Unavailable for its caller.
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

// Release gives everything back. It does nothing the second time.
func (h *Hold) Release() {
	if h.pool == nil {
		return
	}
	h.pool.mu.Lock()
	h.pool.drop(h)
	h.pool.mu.Unlock()
	h.pool = nil
}

// idleAt returns since when the hold is idle, and whether it is so now.
func (h *Hold) idleAt(now int64) (since int64, idle bool) {
	since = h.waitingSince.Load()
	if since <= 0 {
		return -since, since < 0
	}
	return since, now-h.activeUntil.Load() > int64(idleAfter)
}
