package cluster

import (
	"context"
	"fmt"

	"cryptoserve/cluster/fence"
)

// enterSolo makes this node's lease endless: Raft's configuration names nobody else, so nobody else can commit anything. Before,
// everything in the log is applied, and who was a member has no lease any more.
func (n *Node) enterSolo(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, enterSoloTimeout)
	defer cancel()
	index, err := n.appendBarrier(ctx, false)
	if err != nil {
		return fmt.Errorf("go on as the only node: %w", err)
	}
	if _, err := n.fence.Wait(ctx, index, n.peerIDs(), n.awaitPeerApplied); err != nil {
		return fmt.Errorf("go on as the only node: %w", err)
	}
	servers := n.servers()
	if len(servers) != 1 || !n.isLeader() || n.stoppedErr() != nil || len(n.View().ActiveMembers()) > 1 {
		return nil
	}
	n.beginSolo()
	return nil
}

// leaveSolo ends the endless lease before Raft is asked to add a node. A tick has brought a usual one by then, so that nothing is
// refused meanwhile.
func (n *Node) leaveSolo(ctx context.Context) error {
	if !n.solo.Load() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, configChangeTimeout)
	defer cancel()
	if err := n.tick(ctx, []fence.Refresh{{Node: n.cfg.NodeID, Nonce: n.fence.Refresh()}}); err != nil {
		return fmt.Errorf("prepare for a second node: %w", err)
	}
	n.endSolo()
	return nil
}

// beginSolo gives a node that is the only one a lease without end, unless it has stopped.
func (n *Node) beginSolo() {
	n.soloMu.Lock()
	defer n.soloMu.Unlock()
	if n.fsm.failure() == nil {
		n.solo.Store(true)
		n.fence.SetSolo(true)
	}
}

// endSolo ends it before Raft is asked to add a node.
func (n *Node) endSolo() {
	n.soloMu.Lock()
	defer n.soloMu.Unlock()
	n.solo.Store(false)
	n.fence.SetSolo(false)
}

// renewSoloLease gives a node that is still alone its lease without end back: the fence takes it with every snapshot. What is restored is
// this node's own choice and published by now.
func (n *Node) renewSoloLease() {
	n.soloMu.Lock()
	defer n.soloMu.Unlock()
	if n.solo.Load() {
		n.fence.SetSolo(true)
	}
}
