package cluster

import (
	"context"
	"maps"
	"slices"
	"time"

	"cryptoserve/cluster/fence"
	"cryptoserve/engine/record/entity"
)

const (
	// slowWrite is the shortest write that can make a voter slow. A faster disk fails no request.
	slowWrite = 250 * time.Millisecond
	// slowFactor is how many times longer than a quorum's writes those of a slow voter take.
	slowFactor = 4

	// slowTransferTimeout allows for two writes that Raft may complete before it starts the transfer.
	slowTransferTimeout = 2*stallTimeout + leadershipTransferTimeout
	// slowTransferPause lets a slow leader renew the leases between two attempts, which hold ticks back.
	slowTransferPause = fence.Lease / 2
)

// writeTimes holds how long each voter takes to store entries, by ID.
type writeTimes map[string]time.Duration

// slow reports whether a voter is much slower than a quorum of the others. Without such a quorum, every commit waits for
// a slow disk, whichever node is the leader.
func (w writeTimes) slow(id string) bool {
	if w[id] < slowWrite {
		return false
	}

	ascending := slices.Sorted(maps.Values(w))
	quorumWrite := ascending[len(ascending)/2]
	return muchSlower(w[id], quorumWrite)
}

func muchSlower(write, other time.Duration) bool { return write/slowFactor >= other }

// writeTimes returns the voters' write times as this leader observes them. It takes the best of its own recent writes and
// the worst of each follower's, so that leadership stays in case of doubt. A follower's time includes the network, and any
// delay on this host.
func (n *Node) writeTimes() writeTimes {
	times := writeTimes{}
	for _, id := range voterIDs(n.servers()) {
		if id == n.cfg.NodeID {
			times[id] = n.storage.PersistentLatency()
		} else {
			times[id] = n.trans.progress.writeTime(id)
		}
	}
	return times
}

// SlowWrite returns how long this node's writes have been taking at best, and whether that can make it slow. A stalled or
// full disk counts, because the node is about to lose its lease.
func (n *Node) SlowWrite() (write time.Duration, slow bool) {
	if n.diskStalled() || n.storage.Full() {
		return max(n.storage.Latency().Pending, n.cfg.timing().stall), true
	}

	write = n.storage.PersistentLatency()
	return write, write >= slowWrite
}

// MuchFaster reports whether even a peer's worst recent write was much faster than the given one.
func MuchFaster(peer entity.NodeStatus, write time.Duration) bool {
	return muchSlower(write, time.Duration(peer.LogWrite)*time.Microsecond)
}

// slowLeaderLoop transfers leadership from a slow voter. Raft stores each entry on the leader before it replicates it, and
// reports no commit during a write, so a slow leader delays every node.
func (n *Node) slowLeaderLoop() {
	slowLeader := func() bool {
		return n.isLeader() && !n.stalled() && n.writeTimes().slow(n.cfg.NodeID)
	}

	n.every(n.ctx, reconcileInterval, func(ctx context.Context) {
		if !slowLeader() {
			return
		}

		// The successor need not be healthy, because this leader may be what delays its lease.
		next := n.chooseSuccessor(ctx)
		if !next.clockAgrees || !slowLeader() {
			return
		}

		n.cfg.raftLog().Warn("this node's data disk is much slower than those of the other voters; transferring leadership",
			"write", n.storage.PersistentLatency().Round(time.Millisecond).String())

		n.handOver(ctx, next.id)
		n.sleep(ctx, slowTransferPause)
	})
}

// handOver transfers leadership without voting. A quorum can elect the successor without this node, whose lease might not
// outlast the syncs of a vote.
func (n *Node) handOver(ctx context.Context, to string) {
	n.trans.abstaining.Store(true)
	defer n.trans.abstaining.Store(false)

	n.transferAheadOfEntries(ctx, to)
	n.sleep(ctx, electionTimeout) // the vote request may arrive after this node has stepped down
}

// transferAheadOfEntries holds new entries back during a transfer. Raft chooses at random between waiting entries and a
// waiting transfer, and each batch of entries costs another slow write.
func (n *Node) transferAheadOfEntries(ctx context.Context, to string) {
	release := n.watchdog.holdEntries()
	defer release()

	n.tryTransfer(ctx, to, slowTransferTimeout)
}
