package sdk

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"cryptoserve/api/client"
	"cryptoserve/api/requestid"
)

const (
	// laneRequests is the number of requests that a lane sends concurrently. Calls queue only behind that many.
	laneRequests = 2
	// largeBatchCalls is the number of calls from which a batch has its lane to itself, until the next batch is full.
	// At that load, a second request would only divide the callers in two and double the fixed cost of a request.
	largeBatchCalls = 32
	// maxCoalescedBytes is the encoded size above which a call is always sent alone. A large call gains nothing from a
	// batch and would delay the other calls in it.
	maxCoalescedBytes = 32 << 10
	// rejectionPause is how long a lane sends calls alone after a batch has failed. A policy or rate limit that rejects
	// one batch usually rejects the next one too.
	rejectionPause = time.Second
)

// laneKey holds everything that the items of a batch request must have in common.
type laneKey struct {
	decrypt                   bool
	context, usage, algorithm string
	label                     requestid.Label // set by coalescer.do
}

// coalescer combines concurrent calls into batch requests, in the manner of a database's group commit. A call is sent
// immediately, as a single request, if its lane has a free slot. Otherwise it joins a batch, which is sent when a slot
// becomes free. No call waits for a timer.
type coalescer struct {
	send    func(context.Context, laneKey, []Item) ([]Result, error) // sends one batch request
	now     func() time.Time
	timeout time.Duration // limits a queued call, including its wait for a slot

	mu    sync.Mutex
	lanes map[laneKey]*lane // only lanes with a request in flight
}

// lane holds the calls that have the same laneKey. coalescer.mu guards its fields.
type lane struct {
	key         laneKey
	inFlight    int      // occupied slots
	large       int      // slots that are occupied by a batch of at least largeBatchCalls calls
	queue       []*batch // batches that wait for a slot, oldest first
	pausedUntil time.Time
}

// batch is a group of calls. coalescer.mu guards its fields, but a caller may read failed and its own result without
// the lock once done is closed.
type batch struct {
	calls    []*queuedCall
	created  time.Time          // when its first call was made
	bytes    int                // encoded size of the calls
	waiting  int                // callers that have not left yet
	cancel   context.CancelFunc // aborts the request; nil until the batch has a slot
	done     chan struct{}
	finished bool // the request has ended
	failed   bool // the request failed as a whole, so the calls have no results
}

// queuedCall is one call in a batch.
type queuedCall struct {
	item      Item     // a copy, because a canceled caller may reuse its buffers while the batch is being encoded
	inline    [64]byte // holds item.Data if it fits, which saves an allocation
	abandoned bool
	result    Result
}

func newCoalescer(a *App) *coalescer {
	send := func(ctx context.Context, key laneKey, items []Item) ([]Result, error) {
		if key.decrypt {
			return a.decryptItems(ctx, key.context, items)
		}
		return a.encryptItems(ctx, key.context, key.usage, key.algorithm, items)
	}
	return &coalescer{send: send, now: a.now, timeout: a.client.Timeout(), lanes: map[laneKey]*lane{}}
}

// do performs one call, either in a batch or by calling single, which sends the call as a request of its own. A nil
// coalescer always calls single.
func (c *coalescer) do(ctx context.Context, key laneKey, item Item, single func(context.Context) Result) Result {
	if c == nil || item.encodedLen() > maxCoalescedBytes || ctx.Err() != nil {
		return single(ctx)
	}
	key.label = requestid.FromContext(ctx)

	c.mu.Lock()
	l := c.lanes[key]
	if l == nil {
		l = &lane{key: key}
		c.lanes[key] = l
	}
	if l.inFlight < laneRequests && l.large == 0 || !l.pausedUntil.IsZero() && c.now().Before(l.pausedUntil) {
		l.inFlight++
		c.mu.Unlock()
		// A call that waits to retry gives up its slot, so that it does not delay the queue.
		release := sync.OnceFunc(func() {
			c.mu.Lock()
			defer c.mu.Unlock()
			c.release(l, nil)
		})
		defer release()
		return single(client.OnBackoff(ctx, release))
	}
	began := time.Now()
	b, call := l.enqueue(item, began)
	if len(l.queue) > 1 && l.inFlight < laneRequests { // the oldest batch is full
		c.start(l)
	}
	c.mu.Unlock()

	select {
	case <-b.done:
		c.leave(l, b, call)
	case <-ctx.Done():
		c.leave(l, b, call)
		return Result{Err: fmt.Errorf("sdk: %w", context.Cause(ctx))}
	}
	if b.failed {
		// The cause may be the batch's size or another call in it. Only a request of its own tells how this call fares.
		ctx, cancel := context.WithDeadline(ctx, began.Add(c.timeout))
		defer cancel()
		return single(ctx)
	}
	return call.result
}

// enqueue adds a copy of item to the lane's last batch, or to a new batch if that one is full.
func (l *lane) enqueue(item Item, now time.Time) (*batch, *queuedCall) {
	size := item.encodedLen()
	var b *batch
	if len(l.queue) > 0 {
		b = l.queue[len(l.queue)-1]
	}
	if b == nil || len(b.calls) == maxBatchItems || b.bytes+size > batchBytes {
		b = &batch{created: now, done: make(chan struct{})}
		l.queue = append(l.queue, b)
	}
	call := &queuedCall{item: Item{AssociatedData: slices.Clone(item.AssociatedData)}}
	call.item.Data = append(call.inline[:0], item.Data...)
	b.calls = append(b.calls, call)
	b.bytes += size
	b.waiting++
	return b, call
}

// leave records that a caller has stopped waiting for its batch, because the batch is done or the caller was canceled.
func (c *coalescer) leave(l *lane, b *batch, call *queuedCall) {
	c.mu.Lock()
	defer c.mu.Unlock()
	b.waiting--
	switch {
	case b.cancel == nil: // still queued
		call.abandoned = true
		clear(call.item.Data)
		if b.waiting == 0 {
			l.queue = slices.DeleteFunc(l.queue, func(other *batch) bool { return other == b })
		}
	case b.waiting > 0:
	case b.finished:
		// The last caller to wake frees the slot, because by then busy callers have queued their next calls. The cost
		// of a request is mostly fixed, so the fuller batch raises throughput.
		c.release(l, b)
	default:
		b.cancel()
	}
}

// release frees the slot of a batch, or of a single call if ended is nil, and starts the oldest queued batch if it may
// now be sent. The caller must hold c.mu.
func (c *coalescer) release(l *lane, ended *batch) {
	l.inFlight--
	if ended != nil && len(ended.calls) >= largeBatchCalls {
		l.large--
	}
	if len(l.queue) > 1 || len(l.queue) == 1 && l.large == 0 {
		c.start(l)
	}
	if l.inFlight == 0 {
		delete(c.lanes, l.key)
	}
}

// start gives a slot to the oldest queued batch. The caller must hold c.mu.
func (c *coalescer) start(l *lane) {
	b := l.queue[0]
	l.queue = slices.Delete(l.queue, 0, 1)
	b.calls = slices.DeleteFunc(b.calls, func(call *queuedCall) bool { return call.abandoned })
	l.inFlight++
	if len(b.calls) >= largeBatchCalls {
		l.large++
	}
	// The request belongs to no single caller, so it inherits no caller's deadline or context values.
	labeled := requestid.NewContext(context.Background(), l.key.label)
	ctx, cancel := context.WithDeadline(labeled, b.created.Add(c.timeout))
	b.cancel = cancel
	go func() {
		defer cancel()
		c.run(ctx, l, b)
	}()
}

// run sends a batch that has been given a slot, and wakes its callers.
func (c *coalescer) run(ctx context.Context, l *lane, b *batch) {
	items := make([]Item, len(b.calls))
	for i, call := range b.calls {
		items[i] = call.item
	}
	// The batch does not wait to retry, because the calls may succeed immediately if they are sent alone.
	attempt, giveUp := context.WithCancel(ctx)
	defer giveUp()
	results, err := c.send(client.OnBackoff(attempt, giveUp), l.key, items)
	for i, call := range b.calls {
		clear(call.item.Data)
		if err == nil {
			call.result = results[i]
		}
	}
	defer close(b.done)
	c.mu.Lock()
	defer c.mu.Unlock()
	b.finished, b.failed = true, err != nil
	switch {
	case b.waiting == 0:
		c.release(l, b)
	case b.failed:
		l.pausedUntil = c.now().Add(rejectionPause)
	}
}
