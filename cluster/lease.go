package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"cryptoserve/cluster/fence"
	"cryptoserve/engine/record/command"
)

const fenceLease = fence.Lease

// encodedTick is a Tick command that renews no leases and has no effect on the state. It serves as a barrier: a node
// that has applied it has also applied every earlier write.
var encodedTick = mustEncode(command.Tick{})

func mustEncode(c command.Command) []byte {
	b, err := command.Encode(c)
	if err != nil {
		panic(fmt.Sprintf("cluster: encode a %T: %v", c, err)) // the commands are constants
	}
	return b
}

// Lease returns the time on the node's lease clock until which it may serve from local state: math.MaxInt64 for a
// single-node cluster, or 0 without a lease. It is one atomic load.
func (n *Node) Lease() int64 { return n.fence.Lease() }

// Expired reports whether a value from Lease has expired. To authorize a request, call Lease, then View, then Expired,
// in that order.
func (n *Node) Expired(lease int64) bool { return n.fence.Expired(lease) }

// LeaseLeft returns the remaining lease time for display: 0 without a lease, and the maximum duration in a single-node
// cluster.
func (n *Node) LeaseLeft() time.Duration { return n.fence.Remaining() }

// refreshLoop periodically sends the leader a lease renewal request with a new nonce. The lease is renewed when this
// node applies the tick (a log entry) that contains the nonce.
func (n *Node) refreshLoop() {
	n.every(n.ctx, fence.RefreshInterval, func(ctx context.Context) {
		leader := n.leader()
		if n.solo.Load() || leader == "" || n.checkingRollback.Load() || n.fsm.nodeRemoved.Load() || n.fsm.failure() != nil {
			return
		}
		if n.Standby() {
			return
		}
		nonce := n.fence.Refresh()
		if leader == n.cfg.NodeID {
			n.refreshes.Add(fence.Refresh{Node: leader, Nonce: nonce})
			return
		}
		ctx, cancel := context.WithTimeout(ctx, rpcTimeout)
		defer cancel()
		_ = n.call(ctx, leader, methodRefresh, refreshRequest{nonce}, nil) // on failure, the next iteration sends a new request
	})
}

func (n *Node) serveRefresh(from string, c refreshRequest) error {
	if !n.isLeader() {
		return errors.New("this node is not the leader")
	}
	if n.isStandby(from) {
		return errors.New("a standby cannot hold a lease")
	}
	if !n.refreshes.Add(fence.Refresh{Node: from, Nonce: c.Nonce}) {
		return errors.New("too many nodes are requesting leases")
	}
	return nil
}

// tickLoop periodically appends a tick, the log entry that renews the leases of the nodes that have requested it. It
// acts only while this node is the leader. The regular entries also let the watchdog verify that the leader can still
// commit.
func (n *Node) tickLoop() {
	n.every(n.ctx, fence.TickInterval, func(ctx context.Context) {
		taken := n.refreshes.Take()
		if len(taken) == 0 || n.solo.Load() || !n.isLeader() {
			return
		}
		_ = n.tick(ctx, taken) // on failure, the nodes request their renewals again
	})
}

// tick appends a log entry that grants the given lease renewal requests, and waits until this node has applied it.
func (n *Node) tick(ctx context.Context, taken []fence.Refresh) error {
	if !n.renewal.warm.Load() {
		if err := n.startPendingHistories(ctx); err != nil {
			return err
		}
	}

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

// announceCommit makes the leader append an empty entry, which tells the followers the latest commit index immediately.
// Otherwise they learn it with the next entry, or up to two commit timeouts later.
func (n *Node) announceCommit() {
	select {
	case n.commitAnnouncements <- struct{}{}:
	default: // an announcement is already pending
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
		_, _ = n.appendBarrier(ctx, false) // on failure, followers learn of the commit later
		cancel()
	}
}

// every calls f immediately and then at intervals of d until ctx is canceled.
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
