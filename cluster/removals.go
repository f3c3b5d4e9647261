package cluster

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"cryptoserve/cluster/state"
	"cryptoserve/cluster/storage"
	"cryptoserve/engine/record/entity"
)

// Removals lists the members whose removal a node has applied.
type Removals = storage.Removals

// ReadRemovals returns the removals in a Raft directory. Once the node is open, use Node.Removed instead.
func ReadRemovals(dir string) (Removals, error) { return storage.ReadRemovals(dir) }

// appliedRemovals keeps removals in force while the state is older than they are. A node starts from a snapshot and
// replays its log only once a leader confirms it, so without a quorum it would accept a removed member indefinitely.
type appliedRemovals struct {
	latest  atomic.Pointer[Removals] // never nil
	saveMu  sync.Mutex
	unsaved atomic.Bool // the last attempt to save failed
}

// Removed reports whether this node has applied a member's removal, in this run or an earlier one.
func (n *Node) Removed(id string) bool {
	v := n.View()
	if m := v.Member(id); m != nil && m.Status == entity.MemberRemoved {
		return true
	}
	return n.removals.latest.Load().Pending(id, v.Applied())
}

func removalsIn(v *state.View) Removals {
	r := Removals{Index: v.Applied()}
	for _, m := range v.Members() {
		if m.Status == entity.MemberRemoved {
			r.Members = append(r.Members, m.ID)
		}
	}
	return r
}

// recoverRemovals completes the saved removals at startup. They lack those that an older release applied, and those that
// a crash or a disk fault kept from being saved.
func (n *Node) recoverRemovals() {
	if n.mayHaveRemovedAfter(n.removals.latest.Load().Index) {
		n.cfg.raftLog().Info("reading the removed nodes from the Raft log")
		n.recordRemovals(n.stateAppliedBefore())
	}

	if !n.storage.HasRemovalsFile() {
		n.enforceRemovals(*n.removals.latest.Load()) // reserves the file's disk space
	}
}

// mayHaveRemovedAfter reports whether an entry that the node applied in its earlier runs may have removed a member.
// It ignores the entries up to index and those that the latest snapshot covers.
func (n *Node) mayHaveRemovedAfter(index uint64) bool {
	if snapshot := n.storage.Newest(); snapshot != nil {
		index = max(index, snapshot.Index)
	}

	for i := index + 1; i <= n.appliedBefore; i++ {
		var l raft.Log
		if err := n.storage.Logs().GetLog(i, &l); err != nil {
			return true
		}
		if l.Type != raft.LogCommand {
			continue
		}

		_, inside, err := n.fsm.decodeEntry(&l)
		if err != nil || state.RemovesMembers(inside) {
			return true
		}
	}
	return false
}

// stateAppliedBefore rebuilds the state that the node reached in its earlier runs, up to the first entry that fails.
// Only the state shows whether a command to remove a member was rejected.
func (n *Node) stateAppliedBefore() *state.View {
	scratch := newFSM(n.cfg.NodeID, n.cfg.Clock, n.fsm.keys)
	if _, err := scratch.load(n.storage, n.appliedBefore); err != nil {
		n.cfg.raftLog().Warn("failed to read the removed nodes from the Raft log", "error", err.Error())
	}
	return scratch.view.Load()
}

// recordRemovals saves the removed members of a new state, if they have changed. The state machine calls it before it
// reports the state as applied.
func (n *Node) recordRemovals(v *state.View) {
	next := removalsIn(v)
	latest := n.removals.latest.Load()
	replaying := next.Index < latest.Index
	if replaying || slices.Equal(next.Members, latest.Members) {
		return
	}
	n.enforceRemovals(next)
}

// enforceRemovals puts removals into effect and saves them. A failed write must not stop the node, so retryRemovals
// repeats it.
func (n *Node) enforceRemovals(r Removals) {
	n.removals.latest.Store(&r)
	if err := n.saveRemovals(); err != nil {
		n.cfg.raftLog().Warn("failed to save the list of removed nodes; will retry", "error", err.Error())
	}
}

// retryRemovals repeats a save that has failed.
func (n *Node) retryRemovals() {
	if n.removals.unsaved.Load() {
		_ = n.saveRemovals() // enforceRemovals has logged the failure
	}
}

func (n *Node) saveRemovals() error {
	n.removals.saveMu.Lock()
	defer n.removals.saveMu.Unlock()

	err := n.storage.SaveRemovals(*n.removals.latest.Load())
	n.removals.unsaved.Store(err != nil)
	return err
}
