package cluster

import (
	"context"
	"sync/atomic"

	"cryptoserve/engine/record/command"
)

// A cold start is one that no running node has witnessed, so all disks may have been rolled back. The first leader then
// renews the history before it appends a write or grants a lease. See DESIGN.md, "Recovery".

// renewal is what a process knows about the latest cold start.
type renewal struct {
	history uint64 // the random ID with which this process renews the history, which it does at most once
	// warm is set once this process has dealt with the cold start as the leader, or has had a lease from one that has.
	warm atomic.Bool
}

// renewHistory renews the history after a cold start, and after protocol version 7 is finalized, so that the stamps of
// that version are never in doubt. This node must be the leader.
func (n *Node) renewHistory(ctx context.Context) error {
	if n.renewal.warm.Load() && !n.View().AwaitsRenewal() {
		return nil
	}

	if !n.solo.Load() { // the view must show the protocol version
		if _, err := n.appendBarrier(ctx, false); err != nil {
			return err
		}
	}

	if v := n.View(); v.Cluster().Since7() && !v.HasHistory(n.renewal.history) {
		if err := n.commitHistory(ctx, command.RenewHistory{History: n.renewal.history}); err != nil {
			return err
		}
	}

	n.renewal.warm.Store(true)
	return nil
}

// noteWarmStart keeps a later failover to this node from renewing the history, which would end a running restore. A
// single node's lease does not count, because no leader has granted it.
func (n *Node) noteWarmStart() {
	if n.Current() && !n.solo.Load() {
		n.renewal.warm.Store(true)
	}
}
