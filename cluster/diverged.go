package cluster

import (
	"errors"
	"fmt"
	"time"

	"cryptoserve/cluster/storage"
)

// ErrDiverged means that this node has stopped because its state differs from the majority's.
var ErrDiverged = errors.New("its state differs from the majority's; stop it, run " +
	"'cryptoserved cluster rebuild --config FILE' on " +
	"its host and start it again")

// errNoMajorityDigest is why a leader withholds its snapshot. The snapshot would overwrite another node's state and add
// a vote for the leader's digest, and so pick a winner.
var errNoMajorityDigest = errors.New("no snapshot is sent while state digests differ without a majority")

// markerRetryInterval is the delay after a failed attempt to record the divergence, for example on a full disk.
const markerRetryInterval = 5 * time.Second

// diverge stops this node because its digest differs from the majority's at index, and records that on disk.
func (n *Node) diverge(index uint64) {
	n.isolate(index)
	n.shutDownRaft()
	if n.cfg.Log != nil {
		n.cfg.Log.Error("node stopped serving", "index", index, "error", ErrDiverged)
	}
	for {
		err := storage.MarkDiverged(n.cfg.Dir, index)
		if err == nil {
			return
		}
		n.cfg.raftLog().Error("failed to record that the state has diverged; retrying", "error", err.Error())
		select {
		case <-time.After(markerRetryInterval):
		case <-n.ctx.Done():
			return
		}
	}
}

// isolate stops the state machine, ends the lease and closes all Raft connections, including one that carries a
// snapshot. Unlike fail, it does not notify Failed: the process keeps running, so that it can report why it does not
// serve, and so that the other members can finish their comparison.
func (n *Node) isolate(index uint64) {
	n.fsm.halt(ErrDiverged)
	n.endSolo()
	n.fence.Revoke()
	n.trans.mute()
	_ = n.trans.Close() // cannot fail, and Close repeats it
	n.divergedAt.Store(index)
}

// shutDownRaft ends Raft on an isolated node, which would otherwise keep starting elections. Close waits for it.
func (n *Node) shutDownRaft() {
	stopped := n.raft.Shutdown()
	n.loops.Go(func() { _ = stopped.Error() }) // always nil
}

// startDiverged completes Open for a node that an earlier run found to have diverged. The node loads its snapshot and
// answers peer RPCs, but takes no part in Raft.
func (n *Node) startDiverged(index uint64) error {
	n.isolate(index)
	if err := n.start(); err != nil {
		return err
	}
	n.shutDownRaft()
	if n.net != nil {
		n.net.Handle(n.serve)
	}
	return nil
}

// mayShareSnapshot returns an error if this node must not send its state to another node.
func (n *Node) mayShareSnapshot() error {
	if n.digestStatus().NoMajority {
		return errNoMajorityDigest
	}
	return nil
}

// Diverged reports whether this node has stopped with ErrDiverged. It is one atomic load.
func (n *Node) Diverged() bool { return n.divergedAt.Load() != 0 }

// HasDiverged reports whether the node that uses the Raft directory has stopped with ErrDiverged.
func HasDiverged(dir string) (bool, error) {
	index, err := storage.Diverged(dir)
	return index != 0, err
}

// Rebuild sets the Raft directory of a closed node aside and returns its new path. It fails unless the node had stopped
// with ErrDiverged. If it is interrupted, a second call completes it.
//
// At its next start, the node receives the state from the leader. It keeps its ID, but has lost its log and its vote.
// The rollback guard therefore keeps it out of elections until it has caught up.
func Rebuild(dir string) (aside string, err error) {
	if aside, err = storage.SetAside(dir, time.Now()); err != nil {
		return "", fmt.Errorf("cluster: rebuild %s: %w", dir, err)
	}
	return aside, nil
}
