package fence

import (
	"context"
	"fmt"
	"time"
)

// revocation is a log entry that may have revoked a permission.
type revocation struct {
	index uint64
	// leasesEnd is the time by which every lease from an earlier tick has expired.
	leasesEnd peerDeadline
}

// Revoked reports that entries up to index may have revoked a permission. Call it before they become visible to readers,
// and also for a snapshot, after Restored.
func (f *Fence) Revoked(index uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()

	until := f.now() + f.peerLeaseBound
	f.revoked = revocation{index, peerDeadline{until, f.steppedBack}}

	if index < f.confirmed { // a restore has moved the state back
		f.confirmed = 0
	}
}

// Outstanding reports whether a peer may still honor a permission that this node's state has revoked.
func (f *Fence) Outstanding() bool { return f.outstandingAt(f.lastRevocation()) }

func (f *Fence) lastRevocation() revocation {
	f.mu.Lock()
	defer f.mu.Unlock()

	return f.revoked
}

func (f *Fence) outstandingAt(r revocation) bool {
	f.mu.Lock()
	defer f.mu.Unlock()

	now := f.now()
	leasesOver := r.leasesEnd.steppedBack == f.steppedBack && r.leasesEnd.until <= now
	return r.index > f.confirmed && !leasesOver
}

// WaitRevoked is like Wait for the latest revocation that this node has applied. It ends at most one lease after that
// revocation was applied. Concurrent callers take turns, so their number does not affect the load on the peers.
func (f *Fence) WaitRevoked(ctx context.Context, others []string, ask WaitPeerFunc) (time.Duration, error) {
	begin := f.clock()
	err := f.waitRevocation(ctx, f.lastRevocation(), others, ask)
	return f.since(begin), err
}

func (f *Fence) waitRevocation(ctx context.Context, r revocation, others []string, ask WaitPeerFunc) error {
	select {
	case f.repeatTurn <- struct{}{}:
		defer func() { <-f.repeatTurn }()
	case <-ctx.Done():
		return fmt.Errorf("fence: entry %d is committed, but not every node has confirmed it; retry to confirm: %w", r.index, ctx.Err())
	}

	if !f.outstandingAt(r) {
		return nil
	}
	if err := f.WaitApplied(ctx, r.index); err != nil {
		return err
	}

	left := f.peerDeadlines(others)
	for node, deadline := range left {
		sameClock := deadline.steppedBack == r.leasesEnd.steppedBack
		if sameClock && r.leasesEnd.until < deadline.until {
			left[node] = r.leasesEnd
		}
	}
	return f.waitPeers(ctx, r.index, left, ask)
}
