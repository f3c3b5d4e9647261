package cluster

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"cryptoserve/cluster/fence"
	"cryptoserve/engine/record/command"
)

const (
	// readyLease is the lease time that a starting node must have left, so that it can renew the lease before it expires.
	readyLease = fence.ShortLease / 2
	// overdueRenewal is the age of its lease at which a node stops counting as healthy, although it still serves.
	overdueRenewal = fence.Lease / 3
	// lastRenewalTimeout bounds a stopping node's wait for the tick that names it last.
	lastRenewalTimeout = 3 * time.Second
)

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
	var pace followerPace

	n.every(n.ctx, fence.RefreshInterval, func(ctx context.Context) {
		leader := n.leader()
		if n.solo.Load() || leader == "" || n.checkingRollback.Load() || n.fsm.nodeRemoved.Load() || n.fsm.failure() != nil {
			return
		}
		if n.Standby() || !n.keepsUp(ctx, leader, &pace) || n.releasing.Load() {
			return
		}

		_ = n.requestRenewal(ctx, leader) // on failure, the next iteration sends a new request
	})
}

func (n *Node) requestRenewal(ctx context.Context, leader string) error {
	nonce := n.fence.Refresh()
	if leader == n.cfg.NodeID {
		n.refreshes.Add(fence.Refresh{Node: leader, Nonce: nonce})
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, rpcTimeout)
	defer cancel()
	return n.call(ctx, leader, methodRefresh, refreshRequest{nonce}, nil)
}

// releaseLease gives up this node's lease permanently and tells the other members, so that their revocations do not
// wait for it. A member that misses the announcement waits until the lease has expired.
func (n *Node) releaseLease() {
	n.releasing.Store(true)
	n.awaitLastRenewal()
	index := n.fence.Release()

	ctx, cancel := context.WithTimeout(n.ctx, rpcTimeout)
	defer cancel()

	var calls sync.WaitGroup
	for _, id := range n.peerIDs() {
		calls.Go(func() { _ = n.call(ctx, id, methodRelease, indexRequest{index}, nil) })
	}
	calls.Wait()
}

// awaitLastRenewal waits until no renewal of this node is under way, because the announcement would not cover its tick.
func (n *Node) awaitLastRenewal() {
	leader := n.leader()
	if leader == "" || !n.fence.Renewing() {
		return
	}

	ctx, cancel := context.WithTimeout(n.ctx, lastRenewalTimeout)
	defer cancel()

	// The pending request may have been lost. A new one supersedes it.
	if n.requestRenewal(ctx, leader) != nil {
		return
	}

	for n.fence.Renewing() && n.leader() == leader {
		if !n.sleep(ctx, pollInterval) {
			return
		}
	}
}

func (n *Node) serveRelease(ctx context.Context, from string, c indexRequest) error {
	if err := n.serveApplied(ctx, c); err != nil {
		return err
	}

	n.fence.PeerReleased(from, c.Index)
	return nil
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
