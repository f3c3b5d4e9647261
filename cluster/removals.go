package cluster

import (
	"slices"
	"sync"
	"sync/atomic"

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

// createRemovals writes the file of removals if it is missing, which reserves its disk space. An older release, or a
// deleted file, may have left removals that only the log records.
func (n *Node) createRemovals() {
	if n.storage.HasRemovalsFile() {
		return
	}

	removals, err := n.removalsAppliedBefore()
	if err != nil { // the node's own replay will meet the same fault, and report it with advice
		n.cfg.raftLog().Warn("failed to read the removed nodes from the Raft log", "error", err.Error())
		return
	}
	n.enforceRemovals(removals)
}

// removalsAppliedBefore returns the removals in the state that the node reached in its earlier runs. It replays the log
// into a temporary state, because only that shows whether a command to remove a member was rejected.
func (n *Node) removalsAppliedBefore() (Removals, error) {
	scratch := newFSM(n.cfg.NodeID, n.cfg.Clock, n.fsm.keys)
	if _, err := scratch.load(n.storage, n.appliedBefore); err != nil {
		return Removals{}, err
	}
	return removalsIn(scratch.view.Load()), nil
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
