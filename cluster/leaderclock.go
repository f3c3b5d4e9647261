package cluster

import (
	"context"
	"errors"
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

		n.transferForClock(ctx, successor)
		n.sleep(ctx, clockTransferPause)
	})
}

func (n *Node) transferForClock(ctx context.Context, successor string) {
	ctx, cancel := context.WithTimeout(ctx, leadershipTransferTimeout)
	defer cancel()

	log := n.cfg.raftLog()
	log.Error("most voters disagree with this node's clock or reject its certificate; transferring leadership")
	if err := n.transferLeadership(ctx, successor); err != nil {
		log.Warn("failed to transfer leadership", "error", err.Error())
	}
}

// voterClocks measures the skew of every voter. That of this node and of a removed member is zero.
func (n *Node) voterClocks(ctx context.Context) []voterClock {
	ctx, cancel := context.WithTimeout(ctx, rpcTimeout)
	defer cancel()

	voters := voterIDs(n.servers())
	clocks := make([]voterClock, len(voters))

	var wait sync.WaitGroup
	for i, id := range voters {
		address, active := n.Address(id)
		if id == n.cfg.NodeID || !active {
			continue
		}

		wait.Go(func() {
			skew, err := n.net.MeasureSkew(ctx, id, address)
			clocks[i] = voterClock{id: id, skew: skew, err: err}
		})
	}
	wait.Wait()

	return clocks
}

// clockOutvoted reports whether a majority of the clocks are ahead of this node's, or a majority are behind, and returns
// a voter of that majority. If all clocks differ, leadership therefore settles on the median. A rejected certificate
// hides the direction, and counts for both.
func clockOutvoted(clocks []voterClock) (successor string, outvoted bool) {
	var ahead, behind, rejected []string
	for _, c := range clocks {
		switch {
		case errors.Is(c.err, transport.ErrRefused):
			rejected = append(rejected, c.id)
		case c.skew > maxLeaderSkew:
			ahead = append(ahead, c.id)
		case c.skew < -maxLeaderSkew:
			behind = append(behind, c.id)
		}
	}

	for _, measured := range [][]string{ahead, behind} {
		majority := len(measured)+len(rejected) > len(clocks)/2
		if majority && len(measured) > 0 {
			return measured[0], true
		}
	}
	if len(rejected) > len(clocks)/2 {
		return rejected[0], true // Raft streams may still be open
	}
	return "", false
}
