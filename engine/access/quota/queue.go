package quota

import (
	"context"
	"slices"
	"sync"
)

// Queue gives turns at work that takes memory and processors. Of those who wait, the tenant and then the person who had no turn for the
// longest time goes first, so that it does not matter how many calls one of them has waiting. Make it with NewQueue.
type Queue struct {
	slots *Pool

	mu            sync.Mutex
	memory, calls int64 // free
	waiting       []*waiter
	grants        uint64             // given
	lastGrant     map[account]uint64 // the last turn of each who has work running or waiting
	active        map[account]int    // how much that is
}

// waiter is a call that waits in a Queue.
type waiter struct {
	memory       int64
	tenant, user account
	granted      chan struct{}
}

// NewQueue returns a queue for so much memory and so many calls at once. A place in it is one of r.
func NewQueue(r Resource, memory, calls int64) *Queue {
	return &Queue{slots: NewPool(r), memory: memory, calls: calls, lastGrant: map[account]uint64{},
		active: map[account]int{}}
}

// Wait waits for a turn with so much memory, and returns what ends it. Errors are those of Pool.Take and of the context.
func (q *Queue) Wait(ctx context.Context, caller *Caller, memory int64) (end func(), err error) {
	place := new(Hold)
	if err := q.slots.Acquire(place, caller, 1); err != nil {
		return nil, err
	}
	names, n := caller.accounts()
	t := &waiter{memory: memory, granted: make(chan struct{})}
	if n > 0 {
		t.tenant, t.user = names[n-1], names[min(1, n-1)] //nolint:gosec // G602: n is at least 1
	}
	q.mu.Lock()
	q.active[t.tenant]++
	q.active[t.user]++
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
			q.dispatch() // others may have waited behind it for memory
			q.mu.Unlock()
			place.Release()
			return nil, ctx.Err()
		}
		q.mu.Unlock() // it was given at the same moment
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

// dispatch gives turns while there is room. Whoever waits for memory keeps others that need memory from overtaking, and
// nobody else.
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

// before reports whether one that waits goes before another one, which came earlier.
func (q *Queue) before(t, other *waiter) bool {
	if a, b := q.lastGrant[t.tenant], q.lastGrant[other.tenant]; t.tenant != other.tenant && a != b {
		return a < b
	}
	return q.lastGrant[t.user] < q.lastGrant[other.user]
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

// WithCaller returns a context that says for whom work is done.
func WithCaller(ctx context.Context, caller Caller) context.Context {
	return context.WithValue(ctx, callerKey{}, &caller)
}

// CallerOf returns for whom work is done; nobody in particular when the context does not say.
func CallerOf(ctx context.Context) *Caller {
	if caller, ok := ctx.Value(callerKey{}).(*Caller); ok {
		return caller
	}
	return new(Caller)
}
