package cluster

import (
	"context"
	"fmt"

	"cryptoserve/cluster/fence"
)

// enterSolo gives this node an unlimited lease once it is the only member apart from standbys, since no other node
// can commit. It first applies the whole log and waits for former members' leases to expire. If that takes longer
// than enterSoloTimeout, it leaves the switch to a later call, and the node serves with a regular lease meanwhile.
func (n *Node) enterSolo(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, configChangeTimeout)
	defer cancel()

	index, err := n.appendBarrier(ctx, false)
	if err != nil {
		return fmt.Errorf("switch to single-node mode: %w", err)
	}

	waiting, stop := context.WithTimeout(ctx, enterSoloTimeout)
	defer stop()

	_, err = n.fence.Wait(waiting, index, n.peerIDs(), n.awaitPeerApplied)
	leasesOver := err == nil
	stillAlone := n.alone() && n.isLeader() && n.stoppedErr() == nil
	if leasesOver && stillAlone {
		n.beginSolo()
	}
	return nil
}

// leaveSolo ends the unlimited lease of single-node mode before a second node is added. It first obtains a regular
// lease through the log, so that no request is rejected during the switch.
func (n *Node) leaveSolo(ctx context.Context) error {
	if !n.solo.Load() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, configChangeTimeout)
	defer cancel()
	if err := n.tick(ctx, []fence.Refresh{{Node: n.cfg.NodeID, Nonce: n.fence.Refresh()}}); err != nil {
		return fmt.Errorf("failed to prepare the cluster for a second node: %w", err)
	}
	n.endSolo()
	return nil
}

// beginSolo enters single-node mode, in which the lease never expires. It does nothing if the node has stopped.
func (n *Node) beginSolo() {
	n.soloMu.Lock()
	defer n.soloMu.Unlock()
	if n.fsm.failure() == nil {
		n.solo.Store(true)
		n.fence.SetSolo(true)
	}
}

// endSolo leaves single-node mode and ends its unlimited lease. It must be called before a voter is added to Raft.
func (n *Node) endSolo() {
	n.soloMu.Lock()
	defer n.soloMu.Unlock()
	n.solo.Store(false)
	n.fence.SetSolo(false)
}

// renewSoloLease gives a single-node cluster its unlimited lease back after Rebuild, because installing a snapshot
// ends every lease. This is safe because the node performed the restore itself and already serves the restored state.
func (n *Node) renewSoloLease() {
	n.soloMu.Lock()
	defer n.soloMu.Unlock()
	if n.solo.Load() {
		n.fence.SetSolo(true)
	}
}
