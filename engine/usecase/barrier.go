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

// EpochFor returns the current epoch, which must be read before the records, and keeps the first one in the call.
func (b *Base) EpochFor(c *Call) uint64 {
	epoch := b.Store.Epoch()
	if c.epoch == 0 {
		c.epoch = epoch
	}
	return epoch
}

// No refusal out of old records (DESIGN.md, under that name): a node applies a change shortly after the node that made it has
// answered. So a node waits for the log barrier before it refuses a request or returns records:
//
//   - Lists and changes wait first: CatchUp.
//   - Operations with data or keys wait only before a refusal, and run again if records changed: RetryIfChanged. Success costs nothing.
//   - An unknown credential is looked up again: RetryCredential. Callers without a credential wait in RequireUpToDate.
//
// Concurrent calls share one barrier, and a single node never waits.

// readsRecords reports whether an action returns or changes records. Rewrapping counts: a ciphertext left under an old version
// would be lost when that version is destroyed.
func readsRecords(a rbac.Action) bool {
	return !strings.HasPrefix(string(a), "crypto.") || a == rbac.Rewrap || a == rbac.RewrapBatch
}

// barrierOnceTimeout bounds the wait for the log. It is longer than a lease: if the log does not answer for so long,
// the lease has expired and the node would refuse anyway.
const barrierOnceTimeout = 3 * time.Second

// BarrierOnce waits for the log barrier, at most once in a call.
func (b *Base) BarrierOnce(ctx context.Context, c *Call) error {
	if c.barrierDone || b.SingleNode() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, barrierOnceTimeout)
	defer cancel()
	return b.barrier(ctx, c)
}

// RetryIfChanged runs work, and runs it again if it was refused and records have changed since. Both runs share one audit
// record and count once for limits. r may be nil.
func (b *Base) RetryIfChanged(ctx context.Context, c *Call, r *audit.Record, work func() error) error {
	err := work()
	if err == nil {
		return nil
	}
	again, err := b.RecordsChanged(ctx, c, err)
	if !again {
		return err
	}
	if r != nil {
		r.Policies, r.Cause = "", ""
	}
	c.BeginRetry()
	return work()
}

// RecordsChanged waits for the log barrier after a refusal that depends on records, and reports whether any of them changed.
// Every such refusal waits, whatever its cause, so that the timing reveals nothing about keys.
func (b *Base) RecordsChanged(ctx context.Context, c *Call, denial error) (bool, error) {
	if c.barrierDone || c.lease == 0 || c.lease == unlimitedLease || !DependsOnRecords(denial) {
		return false, denial
	}
	if err := b.BarrierOnce(ctx, c); err != nil {
		return false, err
	}
	return c.epoch == 0 || b.Store.Epoch() != c.epoch, denial
}

// DependsOnRecords reports whether newer records could change a refusal.
func DependsOnRecords(err error) bool {
	switch fault.Of(err) {
	case fault.Unauthenticated, fault.Forbidden, fault.NotFound, fault.Conflict, fault.KeyState, fault.AlgorithmDisallowed,
		fault.AlgorithmNotApproved, fault.DecryptFailed, fault.ContextMismatch, fault.RateLimited:
		return true
	default:
		return false
	}
}

// RequireUpToDate waits for the log barrier and requires a lease, before records are read for a caller without a credential.
// Callers that are over a limit do not wait.
func (b *Base) RequireUpToDate(ctx context.Context, c *Call, limited error) error {
	if err := b.RequireLease(c); err != nil || limited != nil || c.lease == unlimitedLease || !b.allowBarrier(c) {
		return err
	}
	if err := b.BarrierOnce(ctx, c); err != nil {
		return err
	}
	c.lease = 0
	return b.RequireLease(c)
}

// allowBarrier limits how often an address without a credential may wait for the log.
func (b *Base) allowBarrier(c *Call) bool {
	_, ok := b.throttles.barriers.Allow(quota.NetworkOf(c.Source), denialRate, 1, b.Now())
	return ok
}

// charges is what a call has charged to the limits.
type charges struct{ operations, records, bytes int }

// BeginRetry resets the call for another run of the same work, which is not charged to the limits again.
func (c *Call) BeginRetry() { c.epoch, c.prepaid, c.spent = 0, c.spent, charges{} }

// deductPaid returns how much of n is still to be charged, and takes the rest from paid.
func deductPaid(paid *int, n int) int {
	covered := min(*paid, n)
	*paid -= covered
	return n - covered
}
