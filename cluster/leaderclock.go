package cluster

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"sync"
	"time"

	"cryptoserve/cluster/transport"
)

const (
	// leaderClockInterval is how often the leader compares its clock with those of the other voters.
	leaderClockInterval = 500 * time.Millisecond
	// maxLeaderSkew is the largest skew at which two nodes always accept each other's certificates.
	maxLeaderSkew = transport.CertificateBackdate
	// clockTransferPause is the minimum time between a node's transfers, each of which briefly delays writes.
	clockTransferPause = 10 * time.Second
)

// voterClock is the result of Network.MeasureSkew for one voter.
type voterClock struct {
	id   string
	skew time.Duration
	err  error
	slow bool // see writeTimes.slow
}

// offset returns the skew, or its extreme if a certificate was rejected. Such a voter is the last choice for a successor,
// but its Raft streams may still be open.
//
// Certificates are renewed halfway through their lifetime, so a voter that is far enough ahead to reject this node's
// presents a postdated one. Any other rejection therefore counts as behind.
func (c voterClock) offset() time.Duration {
	switch {
	case errors.Is(c.err, transport.ErrPostdated):
		return math.MaxInt64
	case errors.Is(c.err, transport.ErrRefused):
		return math.MinInt64
	}
	return c.skew
}

// leaderClockLoop transfers leadership if a majority of the voters disagree with this node's clock. A leader that is
// wrong by hours accepts only some certificates, so it can keep its quorum while healthy nodes get no lease.
func (n *Node) leaderClockLoop() {
	n.every(n.ctx, leaderClockInterval, func(ctx context.Context) {
		if !n.isLeader() || n.fsm.nodeRemoved.Load() {
			return
		}

		successor, outvoted := clockOutvoted(n.voterClocks(ctx))
		if !outvoted || !n.isLeader() {
			return
		}

		n.cfg.raftLog().Error("most voters disagree with this node's clock or reject its certificate; transferring leadership")
		n.tryTransfer(ctx, successor, leadershipTransferTimeout)
		n.sleep(ctx, clockTransferPause)
	})
}

// voterClocks measures the skew of every voter. That of this node and of a removed member is zero.
func (n *Node) voterClocks(ctx context.Context) []voterClock {
	ctx, cancel := context.WithTimeout(ctx, rpcTimeout)
	defer cancel()

	voters := voterIDs(n.servers())
	clocks := make([]voterClock, len(voters))
	writes := n.writeTimes()

	var wait sync.WaitGroup
	for i, id := range voters {
		address, active := n.Address(id)
		if id == n.cfg.NodeID || !active {
			continue
		}

		wait.Go(func() {
			skew, err := n.net.MeasureSkew(ctx, id, address)
			clocks[i] = voterClock{id: id, skew: skew, err: err, slow: writes.slow(id)}
		})
	}
	wait.Wait()

	return clocks
}

// clockOutvoted reports whether a majority of the clocks are ahead of this node's, or a majority are behind, and returns
// the nearest voter of that majority that is not slow. If all clocks differ, leadership therefore moves toward the median
// and stays there.
func clockOutvoted(clocks []voterClock) (successor string, outvoted bool) {
	var ahead, behind []voterClock
	for _, c := range clocks {
		switch {
		case c.offset() > maxLeaderSkew:
			ahead = append(ahead, c)
		case c.offset() < -maxLeaderSkew:
			behind = append(behind, c)
		}
	}

	byDistance := func(a, b voterClock) int { return cmp.Compare(a.offset().Abs(), b.offset().Abs()) }
	for _, side := range [][]voterClock{ahead, behind} {
		majority := len(side) > len(clocks)/2
		candidates := slices.DeleteFunc(side, func(c voterClock) bool { return c.slow })
		if majority && len(candidates) > 0 {
			return slices.MinFunc(candidates, byDistance).id, true
		}
	}
	return "", false
}
