package usecase

import (
	"context"
	"strings"
	"time"

	"cryptoserve/engine/access/quota"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/fault"
)

// EpochFor returns the store's epoch, a counter that changes with every write that may affect permissions or keys. The
// first time it is called for c, it also saves the epoch in c, so that RecordsChanged can later detect a change. Call
// it before reading records.
func (b *Base) EpochFor(c *Call) uint64 {
	epoch := b.Store.Epoch()
	if c.epoch == 0 {
		c.epoch = epoch
	}
	return epoch
}

// A node may apply a write shortly after another node has acknowledged it. In between, it could deny a request that the
// write has just made valid (see "No stale denials" in DESIGN.md). To prevent that, a node catches up by waiting for a
// barrier before it rejects a request or returns records:
//
//   - Lists and writes wait before they start (CatchUp).
//   - Cryptographic operations wait only before a denial, and rerun if the state changed (RetryIfChanged). Successful
//     operations never wait.
//   - A request with an unknown credential waits, and the credential is then looked up again (RetryCredential).
//   - Logins and other unauthenticated requests wait in RequireUpToDate.
//
// Concurrent calls share one barrier, and a standalone node never waits.

// readsRecords reports whether an action returns or modifies records, and so must see the latest state. Rewrapping is
// included: a lagging node could re-encrypt data under an old key version, and the data would be lost when that version
// is destroyed.
func readsRecords(a rbac.Action) bool {
	return !strings.HasPrefix(string(a), "crypto.") || a == rbac.Rewrap || a == rbac.RewrapBatch
}

// BarrierOnce gives up after leaselessWait on a node without a read lease, which would reject the request anyway. It
// then checks the lease every leasePollInterval.
const (
	leaselessWait     = 3 * time.Second
	leasePollInterval = 100 * time.Millisecond
)

// BarrierOnce waits until this node has applied all committed writes. It returns immediately if c has already waited
// for such a barrier, or if this is the only node.
func (b *Base) BarrierOnce(ctx context.Context, c *Call) error {
	if c.barrierDone || b.SingleNode() {
		return nil
	}

	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)

	watch := time.AfterFunc(b.Timeout(leaselessWait), func() {
		b.awaitLeaseLoss(ctx)
		cancel(context.DeadlineExceeded)
	})
	defer watch.Stop()

	return b.barrier(ctx, c)
}

// awaitLeaseLoss returns when this node has no read lease, or ctx is canceled.
func (b *Base) awaitLeaseLoss(ctx context.Context) {
	for !b.leaseExpired(b.Store.Lease()) {
		select {
		case <-time.After(leasePollInterval):
		case <-ctx.Done():
			return
		}
	}
}

// RetryIfChanged calls the given function. If the function fails with an error that stale state could have caused,
// RetryIfChanged waits for this node to catch up with the Raft log. If the state has then changed, it calls the
// function once more. Both attempts share the audit record, which may be nil, and count once against rate limits.
func (b *Base) RetryIfChanged(ctx context.Context, call *Call, record *audit.Record, work func() error) error {
	err := work()
	if err == nil {
		return nil
	}

	again, err := b.RecordsChanged(ctx, call, err)
	if !again {
		return err
	}

	if record != nil {
		record.Policies = ""
		record.Cause = ""
	}
	call.BeginRetry()
	return work()
}

// RecordsChanged reports whether a denied request should be evaluated again. If out-of-date state could have caused the
// denial, RecordsChanged waits for a barrier and reports whether the state changed meanwhile. The decision to
// wait depends only on the error's kind, not on its detailed cause, so that response time reveals nothing about keys.
func (b *Base) RecordsChanged(ctx context.Context, c *Call, denial error) (bool, error) {
	if c.barrierDone || c.lease == 0 || c.lease == unlimitedLease || !DependsOnRecords(denial) {
		return false, denial
	}
	if err := b.BarrierOnce(ctx, c); err != nil {
		return false, err
	}
	return c.epoch == 0 || b.Store.Epoch() != c.epoch, denial
}

// DependsOnRecords reports whether err could be caused by stale replicated state.
func DependsOnRecords(err error) bool {
	switch fault.Of(err) {
	case fault.Unauthenticated, fault.Forbidden, fault.NotFound, fault.Conflict, fault.KeyState, fault.AlgorithmDisallowed,
		fault.AlgorithmNotApproved, fault.DecryptFailed, fault.ContextMismatch, fault.RateLimited:
		return true
	default:
		return false
	}
}

// RequireUpToDate ensures that this node's state is current before it is read for an unauthenticated caller. It
// requires a read lease and waits for a barrier.
//
// The "limited" argument is the caller's rate limit error, if any. The barrier is skipped if there is such an error, or
// if the caller's address has triggered too many barriers.
func (b *Base) RequireUpToDate(ctx context.Context, c *Call, limited error) error {
	if err := b.RequireLease(c); err != nil || limited != nil || c.lease == unlimitedLease || !b.allowBarrier(c) {
		return err
	}
	if err := b.BarrierOnce(ctx, c); err != nil {
		return err
	}
	return b.RequireNewLease(c)
}

// allowBarrier reports whether an unauthenticated caller may trigger another barrier. The rate limit is per
// address.
func (b *Base) allowBarrier(c *Call) bool {
	_, ok := b.throttles.barriers.Allow(quota.NetworkOf(c.Source), denialRate, 1, b.Now())
	return ok
}

// charges holds the amounts that a call has charged to rate limits and budgets.
type charges struct{ operations, records, bytes int }

// BeginRetry prepares the call for a second attempt. Amounts that the first attempt charged to rate limits and budgets
// are not charged again.
func (c *Call) BeginRetry() { c.epoch, c.prepaid, c.spent = 0, c.spent, charges{} }

// deductPaid keeps a retried call from being charged twice. *paid is a credit for the amount that the first attempt
// already charged to a limit. deductPaid offsets the new charge n against that credit and returns the amount that must
// still be charged.
func deductPaid(paid *int, n int) int {
	covered := min(*paid, n)
	*paid -= covered
	return n - covered
}
