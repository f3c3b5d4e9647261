package usecase

import (
	"context"
	"runtime"
	"time"

	"cryptoserve/engine/access/quota"
	"cryptoserve/engine/fault"
)

// queueTimeout is the maximum time that a call waits in a queue.
const queueTimeout = 10 * time.Second

// workQueues keeps CPU-intensive requests from starving the others. Each queue runs on at most half of the CPUs.
type workQueues struct {
	// slow is for work that takes up to seconds and cannot be interrupted. Lists have their own queue, because their
	// turns take about a millisecond.
	slow, lists  *quota.Queue
	hsmKeygen    *quota.Queue           // see HSMKeygen
	longLists    *KeyedLock             // by subject
	keyCreations map[KeyCost]*KeyedLock // by subject and by tenant
}

func newWorkQueues() workQueues {
	half := max(1, runtime.GOMAXPROCS(0)/2)
	return workQueues{
		slow: quota.NewQueue(quota.SlowWork(), 0, int64(half)), lists: quota.NewQueue(quota.ListWork(), 0, int64(half)),
		longLists: NewKeyedLock(),
		keyCreations: map[KeyCost]*KeyedLock{
			ExpensiveKey: newKeyedSemaphore(half),
			CheapKey:     newKeyedSemaphore(max(half, minCheapCreations)),
		},
		hsmKeygen: quota.NewQueue(quota.SlowWork(), 0, 1),
	}
}

// AwaitTurn waits for a slot in q on behalf of the caller in ctx (see quota.WithCaller), and returns the function that
// releases it. It fails if ctx is already canceled.
func AwaitTurn(ctx context.Context, q *quota.Queue) (end func(), err error) {
	return awaitTurn(ctx, q, quota.CallerOf(ctx), queueTimeout)
}

func awaitTurn(ctx context.Context, q *quota.Queue, caller *quota.Caller, timeout time.Duration) (end func(), err error) {
	if err := ctx.Err(); err != nil {
		return nil, fault.Wrap(fault.Unavailable, "engine.turn", "the request was canceled or timed out before it could run", err)
	}
	wait, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	end, err = q.Wait(wait, caller, 0)
	if err != nil && wait.Err() != nil {
		return nil, fault.Wrap(fault.Unavailable, "engine.turn", "too many operations of this type are queued; retry later", err)
	}
	return end, err
}

// patience returns how long a request may wait before it creates a key. That is most of its remaining time, because
// clients such as Terraform create many keys concurrently.
func patience(ctx context.Context) time.Duration {
	if deadline, ok := ctx.Deadline(); ok {
		return time.Until(deadline) * 4 / 5
	}
	return queueTimeout
}

// SlowWork is AwaitTurn for CPU-intensive work, such as generating an RSA key. Call it after every check that can reject
// the request.
func (a *Admission) SlowWork(ctx context.Context) (end func(), err error) {
	return awaitTurn(ctx, a.base.work.slow, quota.CallerOf(ctx), patience(ctx))
}

const (
	// itemsPerTurn is the number of list items after which a list lets the other lists run.
	itemsPerTurn = 256
	// longListWait is how long a long list waits for the same caller's previous one.
	longListWait = 5 * time.Second
)

var errLongListBusy = &fault.Error{
	Kind: fault.RateLimited, Op: "engine.list", RetryAfter: time.Second,
	Detail: "this caller already has an unpaginated list request in progress; paginate or narrow the request, or retry later",
}

// ListPacer applies the list quotas to one list, on any protocol. Its user must call End.
type ListPacer struct {
	work            *workQueues
	caller          quota.Caller
	left            int // items in the current turn
	endTurn, unlock func()
}

// NewListPacer returns a ListPacer that charges the subject of c.
func (b *Base) NewListPacer(c *Call) *ListPacer { return &ListPacer{work: &b.work, caller: c.Caller()} }

// NewListPacer is Base.NewListPacer for the lists that the API encodes.
func (a *Admission) NewListPacer(c *Call) *ListPacer { return a.base.NewListPacer(c) }

// Step must precede the work for each item. It waits whenever the list needs a new turn.
func (p *ListPacer) Step(ctx context.Context) (err error) {
	if p.left == 0 {
		p.Pause()
		p.endTurn, err = awaitTurn(ctx, p.work.lists, &p.caller, queueTimeout)
		p.left = itemsPerTurn
	}
	p.left--
	return err
}

// Pause ends the current turn. Call it before anything that may block, such as a write to the client.
func (p *ListPacer) Pause() {
	if p.endTurn != nil {
		p.endTurn()
	}
	p.endTurn, p.left = nil, 0
}

// MarkLong waits until this is the caller's only long list. Further calls do nothing.
func (p *ListPacer) MarkLong(ctx context.Context) error {
	if p.unlock != nil {
		return nil
	}
	p.Pause()
	var ok bool
	if p.unlock, ok = p.work.longLists.Lock(ctx, p.caller.Subject, longListWait); !ok {
		return errLongListBusy
	}
	return nil
}

// End releases everything that the list holds.
func (p *ListPacer) End() {
	p.Pause()
	if p.unlock != nil {
		p.unlock()
		p.unlock = nil
	}
}
