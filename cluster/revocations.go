package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/sys/deadline"
)

// awaitFence blocks until no node serves from a state older than index.
func (n *Node) awaitFence(ctx context.Context, index uint64, outcome command.Outcome) (command.Outcome, error) {
	waiting, done := n.fenceContext(ctx)
	defer done()

	waited, err := n.fence.Wait(waiting, index, n.peerIDs(), n.awaitPeerApplied)
	if err != nil {
		return command.Outcome{}, n.unconfirmed(opPropose, "the write", err)
	}

	outcome.Fenced = max(waited, 1)
	return outcome, nil
}

// AwaitRevocations blocks until no node honors a permission that is revoked in this node's state, and returns the time
// that it waited. It returns 0 without contacting a peer if no revocation is outstanding. The timeouts are those of a
// revocation in Propose.
func (n *Node) AwaitRevocations(ctx context.Context) (time.Duration, error) {
	if n.solo.Load() || !n.fence.Outstanding() {
		return 0, nil
	}

	waiting, done := n.fenceContext(ctx)
	defer done()

	waited, err := n.fence.WaitRevoked(waiting, n.peerIDs(), n.awaitPeerApplied)
	if err != nil {
		return 0, n.unconfirmed("cluster.AwaitRevocations", "an earlier revocation", err)
	}
	return max(waited, 1), nil
}

// fenceContext returns the context for a wait on the fence.
//
// That takes at most a lease, which is longer than callers allow for a commit. The wait therefore outlasts ctx's
// deadline, and does not count against a timeout of package deadline. Canceling ctx earlier, or closing the node, ends it.
func (n *Node) fenceContext(ctx context.Context) (waiting context.Context, done func()) {
	resume := deadline.Pause(ctx)
	waiting, cancel := context.WithCancel(n.ctx)

	stop := context.AfterFunc(ctx, func() {
		if errors.Is(ctx.Err(), context.Canceled) {
			cancel()
		}
	})

	return waiting, func() {
		stop()
		cancel()
		resume()
	}
}

// unconfirmed returns the error for an interrupted wait on the fence.
func (n *Node) unconfirmed(op, write string, cause error) error {
	return fault.Wrap(fault.LedgerUnavailable, op, fmt.Sprintf("%s was committed, but "+
		"not every node has confirmed it, and a partitioned node may use the old state for up to %v; it is "+
		"safe to retry, and a retry waits until that period has passed", write, n.fsm.leaseIn(n.View())), cause)
}
