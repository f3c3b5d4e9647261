package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"cryptoserve/cluster/fence"
	"cryptoserve/engine/record/command"
)

// fenceLease is how long a lease is.
const fenceLease = fence.Lease

// encodedTick is an empty tick: a place in the log.
var encodedTick = mustEncode(command.Tick{})

func mustEncode(c command.Command) []byte {
	b, err := command.Encode(c)
	if err != nil {
		panic(fmt.Sprintf("cluster: encode a %T: %v", c, err)) // a constant
	}
	return b
}

// Lease returns until when this node may answer from its state, on a clock of its own: math.MaxInt64 for a cluster of one, 0 when
// it may not. It is one atomic load.
func (n *Node) Lease() int64 { return n.fence.Lease() }

// Expired reads the clock of Lease. Whoever uses a right reads the lease, then the state, then asks this, in that order.
func (n *Node) Expired(lease int64) bool { return n.fence.Expired(lease) }

// LeaseLeft returns for how long the lease still runs, for display: 0 for none, the longest duration in a cluster of one.
func (n *Node) LeaseLeft() time.Duration { return n.fence.Remaining() }

// refreshLoop sends a fresh nonce to the leader all the time, so that a tick renews this node's lease.
func (n *Node) refreshLoop() {
	n.every(n.ctx, fence.RefreshInterval, func(ctx context.Context) {
		leader := n.leader()
		if n.solo.Load() || leader == "" || n.checkingRollback.Load() || n.fsm.nodeRemoved.Load() || n.fsm.failure() != nil {
			return
		}
		nonce := n.fence.Refresh()
		if leader == n.cfg.NodeID {
			n.refreshes.Add(fence.Refresh{Node: leader, Nonce: nonce})
			return
		}
		ctx, cancel := context.WithTimeout(ctx, rpcTimeout)
		defer cancel()
		_ = n.call(ctx, leader, methodRefresh, refreshRequest{nonce}, nil) // the next one makes up for it
	})
}

func (n *Node) serveRefresh(from string, c refreshRequest) error {
	if !n.isLeader() {
		return errors.New("this node does not lead")
	}
	if !n.refreshes.Add(fence.Refresh{Node: from, Nonce: c.Nonce}) {
		return errors.New("there are too many nodes")
	}
	return nil
}

// tickLoop appends, on the leader, what nodes have sent. That is also the leader's own entry by which the watchdog sees that it
// can still commit.
func (n *Node) tickLoop() {
	n.every(n.ctx, fence.TickInterval, func(ctx context.Context) {
		taken := n.refreshes.Take()
		if len(taken) == 0 || n.solo.Load() || !n.isLeader() {
			return
		}
		_ = n.tick(ctx, taken) // who was not renewed sends again
	})
}

// tick appends a tick with nonces and returns its index when this node has applied it.
func (n *Node) tick(ctx context.Context, taken []fence.Refresh) error {
	var t command.Tick
	for _, r := range taken {
		t.Refreshes = append(t.Refreshes, command.Refresh{Node: r.Node, Nonce: r.Nonce})
	}
	data, err := n.fsm.keys.SealCommand(mustEncode(t))
	if err != nil {
		return err
	}
	_, _, err = n.raftApply(ctx, data)
	return err
}

// announceCommit has the leader append an empty tick behind what was committed just now. Followers learn that an entry is committed with the
// next one that they are sent, or up to two commit timeouts later.
func (n *Node) announceCommit() {
	select {
	case n.commitAnnouncements <- struct{}{}:
	default: // one that has not begun will do
	}
}

func (n *Node) announceCommitLoop() {
	for {
		select {
		case <-n.commitAnnouncements:
		case <-n.ctx.Done():
			return
		}
		ctx, cancel := context.WithTimeout(n.ctx, rpcTimeout)
		_, _ = n.appendBarrier(ctx, false) // without, they learn it later
		cancel()
	}
}

// every calls f until ctx ends, at most once in a time, and at once first.
func (n *Node) every(ctx context.Context, d time.Duration, f func(context.Context)) {
	t := time.NewTicker(d)
	defer t.Stop()
	for {
		f(ctx)
		select {
		case <-t.C:
		case <-ctx.Done():
			return
		}
	}
}
