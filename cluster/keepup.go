package cluster

import (
	"context"
	"time"

	"cryptoserve/cluster/fence"
)

// catchUpTimeout is how far behind the leader a node may be when it requests a new lease.
const catchUpTimeout = fence.Lease / 2

// followerPace decides whether a follower keeps up well enough to request lease renewals. Every revocation waits for
// the nodes that recent ticks name, even if they never apply those ticks. Only refreshLoop uses it.
type followerPace struct {
	leader  string
	applied uint64
	since   time.Time // when leader or applied last changed
}

// stuck reports whether the follower has applied nothing for stallTimeout. A leader appends ticks for its own lease, so
// there is always something to apply. A new leader restarts the time, because an election commits nothing.
func (p *followerPace) stuck(leader string, applied uint64) bool {
	if leader != p.leader || applied != p.applied {
		*p = followerPace{leader: leader, applied: applied, since: time.Now()}
	}
	return time.Since(p.since) >= stallTimeout
}

// keepsUp reports whether this node may ask the leader to renew its lease.
func (n *Node) keepsUp(ctx context.Context, leader string, pace *followerPace) bool {
	stuck := pace.stuck(leader, n.View().Applied())

	switch {
	case leader == n.cfg.NodeID:
		return true
	case n.Expired(n.Lease()):
		return n.catchesUp(ctx, leader)
	default:
		return !stuck
	}
}

// catchesUp reports whether this node applies within catchUpTimeout what the leader has applied by now. A node that
// applies entries, but more slowly than they arrive, would receive each lease after its expiry.
func (n *Node) catchesUp(ctx context.Context, leader string) bool {
	ctx, cancel := n.leaderContext(ctx, leader)
	defer cancel()

	asking, stopAsking := context.WithTimeout(ctx, rpcTimeout)
	defer stopAsking()

	status := n.statusOf(asking, leader)
	if !status.Reachable {
		return false
	}

	waiting, stopWaiting := context.WithTimeout(ctx, catchUpTimeout)
	defer stopWaiting()

	return n.fence.WaitApplied(waiting, status.Applied) == nil
}
