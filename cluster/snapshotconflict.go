package cluster

import (
	"fmt"

	"github.com/hashicorp/raft"

	"cryptoserve/cluster/state"
	"cryptoserve/cluster/storage"
	"cryptoserve/engine/record/stamp"
)

// snapshotReview compares a snapshot from the leader with the writes that this node has applied. See DESIGN.md, "Log
// conflicts".
type snapshotReview struct {
	node *Node
	seen stamp.Vector // the snapshot's writes
}

// Scan reads one frame of the snapshot.
func (r *snapshotReview) Scan(encoded []byte) (uint64, error) {
	return state.ScanSeenWrites(encoded, &r.seen)
}

// Approve stops the node and returns storage.ErrLogConflict if the snapshot and this node's state cannot both result
// from one log.
func (r *snapshotReview) Approve(meta *raft.SnapshotMeta) error {
	metas, err := r.node.storage.Snapshots().List()
	if err != nil {
		return err
	}

	var stored raft.SnapshotMeta
	if len(metas) > 0 {
		stored = *metas[0]
	}

	own, err := r.node.appliedWrites(stored.Index)
	if err != nil {
		return err
	}

	// A correct leader may send a snapshot that this node has passed, for example after a lost response.
	lacksWrites := meta.Index >= own.index && !r.seen.Covers(own.seen...)
	hasOtherWrites := meta.Index < own.index && !own.seen.Covers(r.seen...)
	hasOtherTerm := meta.Index <= stored.Index && meta.Term > stored.Term
	if !lacksWrites && !hasOtherWrites && !hasOtherTerm {
		return nil
	}

	err = fmt.Errorf("%w: the leader sent a snapshot of a different history at entry %d, but this node has applied up to entry %d",
		storage.ErrLogConflict, meta.Index, own.index)
	r.node.failOnLogConflict(err)
	return err
}

// writesAt holds the writes that the state had seen at a log index.
type writesAt struct {
	index uint64
	seen  stamp.Vector
}

// appliedWrites returns the writes at the highest index that this node has ever applied. A restarted node's state
// remains at its snapshot, which ends at snapshotEnd, until a leader confirms the later entries. They are therefore
// replayed in a transaction that is discarded.
func (n *Node) appliedWrites(snapshotEnd uint64) (writesAt, error) {
	n.fsm.writeMu.Lock()
	defer n.fsm.writeMu.Unlock()

	applied := n.storage.Applied()
	if applied == n.reviewedWrites.index {
		return n.reviewedWrites, nil // an older snapshot may have replaced the state since
	}

	txn := n.fsm.db.Txn(true)
	defer txn.Abort()

	scratch := newFSM(n.cfg.NodeID, n.cfg.Clock, n.fsm.keys) // absorbs side effects, such as lease renewals
	for i := max(n.View().Applied(), snapshotEnd) + 1; i <= applied; i++ {
		var l raft.Log
		if err := n.storage.Logs().GetLog(i, &l); err != nil {
			return writesAt{}, err
		}
		if l.Type != raft.LogCommand {
			continue
		}

		if _, err := scratch.applyEntry(txn, &l, new(effects)); err != nil {
			return writesAt{}, err
		}
	}

	n.reviewedWrites = writesAt{applied, state.ViewInTxn(txn, applied).SeenWrites()}
	return n.reviewedWrites, nil
}
