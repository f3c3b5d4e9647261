package cluster

// Halt takes this node out of its cluster until it is opened again: it gives up its lease, rejects proposals and
// barriers, and stops Raft, so that it no longer counts toward a quorum. Its stored state is unchanged. Unlike a failure,
// a halt is not reported by Failed, and the node still answers its peers' status requests. It must still be closed.
func (n *Node) Halt(reason error) error {
	n.fsm.halt(reason)
	n.endSolo()
	n.fence.Revoke()
	n.trans.mute()
	n.stop()
	return n.stopRaft()
}
