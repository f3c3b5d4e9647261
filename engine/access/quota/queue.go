package quota

import (
	"context"
	"slices"
	"sync"
)

// Queue schedules memory- and CPU-intensive work fairly. It serves the least recently served tenant first, and within
// it the least recently served user, so queuing many calls gives no advantage. Create it with NewQueue.
type Queue struct {
	slots *Pool

	mu            sync.Mutex
	memory, calls int64 // currently available
	waiting       []*waiter
	grants        uint64             // number of calls started so far
	lastGrant     map[account]uint64 // value of grants when each active account last had a call started
	active        map[account]int    // number of running or queued calls per account
}

// waiter is a call that waits in a Queue.
type waiter struct {
	memory       int64
	tenant, user account
	granted      chan struct{}
}

func newWaiter(caller *Caller, memory int64) *waiter {
	names, n := caller.accounts()
	t := &waiter{memory: memory, granted: make(chan struct{})}
	if n > 0 {
		t.tenant = names[n-1]       // #nosec G602 -- n is at least 1
		t.user = names[min(1, n-1)] // #nosec G602 -- n is at least 1
	}
	return t
}

// NewQueue returns a queue that limits the total memory and the number of concurrently running calls. Each queued or
// running call also uses one unit of the resource r, which limits the length of the queue.
func NewQueue(r Resource, memory, calls int64) *Queue {
	return &Queue{slots: NewPool(r), memory: memory, calls: calls, lastGrant: map[account]uint64{},
		active: map[account]int{}}
}

// Wait blocks until the call can run with the given amount of memory, and returns a function to call when it is done.
// Errors come from Pool.Acquire or ctx.
func (q *Queue) Wait(ctx context.Context, caller *Caller, memory int64) (end func(), err error) {
	place := new(Hold)
	if err := q.slots.Acquire(place, caller, 1); err != nil {
		return nil, err
	}
	t := newWaiter(caller, memory)
	q.mu.Lock()
	q.track(t)
	q.waiting = append(q.waiting, t)
	q.dispatch()
	q.mu.Unlock()
	select {
	case <-t.granted:
	case <-ctx.Done():
		q.mu.Lock()
		if i := slices.Index(q.waiting, t); i >= 0 {
			q.waiting = slices.Delete(q.waiting, i, i+1)
			q.untrack(t)
			q.dispatch() // this call may have been blocking calls that need less memory
			q.mu.Unlock()
			place.Release()
			return nil, ctx.Err()
		}
		q.mu.Unlock() // the call's turn came just as ctx was canceled
	}
	return func() {
		q.mu.Lock()
		q.memory += t.memory
		q.calls++
		q.untrack(t)
		q.dispatch()
		q.mu.Unlock()
		place.Release()
	}, nil
}

// Join makes the queue remember when it last served a caller, until leave is called. Work that takes many turns would
// otherwise count as a new arrival each time, and overtake the callers that have several calls queued.
func (q *Queue) Join(caller *Caller) (leave func()) {
	t := newWaiter(caller, 0)

	q.mu.Lock()
	defer q.mu.Unlock()
	q.track(t)

	return func() {
		q.mu.Lock()
		defer q.mu.Unlock()
		q.untrack(t)
	}
}

// dispatch starts queued calls while capacity remains. If the next call is waiting for memory, only calls that need no
// memory may overtake it.
func (q *Queue) dispatch() {
	for q.calls > 0 {
		var next *waiter
		for _, t := range q.waiting {
			if next == nil || q.before(t, next) {
				next = t
			}
		}
		if next != nil && next.memory > q.memory {
			next = nil
			for _, t := range q.waiting {
				if t.memory == 0 && (next == nil || q.before(t, next)) {
					next = t
				}
			}
		}
		if next == nil {
			return
		}
		q.waiting = slices.DeleteFunc(q.waiting, func(t *waiter) bool { return t == next })
		q.memory -= next.memory
		q.calls--
		q.grants++
		q.lastGrant[next.tenant], q.lastGrant[next.user] = q.grants, q.grants
		close(next.granted)
	}
}

// before reports whether the waiter t takes priority over a waiter that arrived earlier.
func (q *Queue) before(t, other *waiter) bool {
	if a, b := q.lastGrant[t.tenant], q.lastGrant[other.tenant]; t.tenant != other.tenant && a != b {
		return a < b
	}
	return q.lastGrant[t.user] < q.lastGrant[other.user]
}

func (q *Queue) track(t *waiter) {
	q.active[t.tenant]++
	q.active[t.user]++
}

func (q *Queue) untrack(t *waiter) {
	for _, a := range []account{t.tenant, t.user} {
		if q.active[a]--; q.active[a] == 0 {
			delete(q.active, a)
			delete(q.lastGrant, a)
		}
	}
}

type callerKey struct{}

// WithCaller returns a context that identifies the caller whose quota is charged for work done under that context.
func WithCaller(ctx context.Context, caller Caller) context.Context {
	return context.WithValue(ctx, callerKey{}, &caller)
}

// CallerOf returns the caller in ctx, or an empty Caller if there is none.
func CallerOf(ctx context.Context) *Caller {
	if caller, ok := ctx.Value(callerKey{}).(*Caller); ok {
		return caller
	}
	return new(Caller)
}
