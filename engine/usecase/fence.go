package usecase

import (
	"context"
	"math"
	"time"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
)

// The fence (DESIGN.md, "The fence"): once a revocation has returned, no node honours the revoked right. Every operation reads the
// ledger's lease, then the records that authorize it, then checks that the lease has not expired, in that order. A lease says that
// this node has applied everything that was committed before the lease began. A revocation returns once every node has applied it
// or its lease has expired.
//
// Call.lease is the lease that was read before the records. Finish calls ConfirmLease before any success is returned, so a use
// case that never read a lease fails.

// unlimitedLease never expires. The ledger of a single node returns it, and a call holds it after a log barrier or
// commit.
const unlimitedLease = math.MaxInt64

// errStale means that this node cannot know whether its records are current.
var errStale = &fault.Error{
	Kind: fault.StaleReplica, Op: "engine.fence", RetryAfter: time.Second,
	Detail: "this node has no contact with a majority of the cluster, so it cannot know whether rights were taken away: " +
		"try again, or ask another node",
}

// RequireLease fails with fault.StaleReplica unless this node holds a read lease. Records are read after it.
func (b *Base) RequireLease(c *Call) error {
	return b.CheckLease(c, b.Store.Lease(), false, nil)
}

// RequireReadable fails with fault.StaleReplica when this node could not read a record that lies on its disk. Whoever
// finds none asks this before saying so.
func (b *Base) RequireReadable() error {
	if err := b.Store.View().DiskKeyError(); err != nil {
		return fault.Wrap(fault.StaleReplica, "engine.fence", "this node cannot read all of its records: ask another node", err)
	}
	return nil
}

// CheckLease fails with fault.StaleReplica if the lease, which was read before the records, has expired. Otherwise it stores
// the lease in the call and returns err, the result of reading the records. A strict context needs no lease here.
func (b *Base) CheckLease(c *Call, lease int64, strict bool, err error) error {
	if !strict && b.leaseExpired(lease) {
		return errStale
	}
	if c.lease == 0 {
		c.lease = lease
	}
	return err
}

// RenewLease replaces the call's lease by the current one before the rights are rechecked. In a strict context it waits for the
// log barrier instead.
func (b *Base) RenewLease(ctx context.Context, c *Call, strict bool) error {
	if strict {
		return b.barrier(ctx, c)
	}
	c.lease = b.Store.Lease()
	return nil
}

// barrierTimeout bounds the wait for the log if the caller's context has no earlier deadline.
const barrierTimeout = 10 * time.Second

// barrier waits until this node has applied everything that was committed before the call. Records read after it need no lease.
func (b *Base) barrier(ctx context.Context, c *Call) error {
	ctx, cancel := context.WithTimeout(ctx, barrierTimeout)
	defer cancel()
	if err := b.Store.Barrier(ctx); err != nil {
		stale := *errStale
		stale.Err = err
		return &stale
	}
	c.lease, c.barrierDone = unlimitedLease, true
	return nil
}

// leaseExpired reads the clock, except for an endless lease.
func (b *Base) leaseExpired(lease int64) bool {
	return lease != unlimitedLease && (lease <= 0 || b.Store.Expired(lease))
}

// SingleNode reports whether this is the only node, whose records are always the newest.
func (b *Base) SingleNode() bool { return b.Store.Lease() == unlimitedLease }

// ConfirmLease fails with fault.StaleReplica if the call's lease has expired. It comes after the records were read.
func (b *Base) ConfirmLease(c *Call) error {
	if b.leaseExpired(c.lease) {
		return errStale
	}
	return nil
}

// Commit proposes a command. Once it is applied or refused, this node has applied everything before it in the log, so the
// result needs no lease. Users' commands are wrapped by GuardCommand, which has their rights checked again when the command is
// applied.
func (b *Base) Commit(ctx context.Context, c *Call, cmd command.Command) error {
	out, err := b.Store.Propose(ctx, cmd)
	c.FenceWait += out.Fenced
	if err == nil || out.Refused != 0 {
		c.lease = unlimitedLease
	}
	return err
}

// SkipLease marks a call that uses no right and returns nothing from the records.
func (c *Call) SkipLease() { c.lease = unlimitedLease }
