package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/raft"

	"cryptoserve/cluster/state"
	"cryptoserve/cluster/storage"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/sys/deadline"
)

const opRebuild = "cluster.Rebuild"

// Rebuild gives a new single-node cluster the state of a lost cluster's backup, at the given time in Unix milliseconds;
// see Backup.CopyInto. It installs that state as a snapshot, which Raft supports only in a new cluster, so the node must
// have no peers and no tenants, and must not be serving yet. A running cluster uses Backup.Restore instead.
//
// Rebuild releases the backup's records once it has copied them.
func (n *Node) Rebuild(ctx context.Context, b *state.Backup, at int64) error {
	if !n.solo.Load() {
		return fault.New(fault.Conflict, opRebuild, "only a new single-node cluster can be rebuilt from a backup")
	}
	if err := n.rebuild(ctx, b, at); err != nil {
		return fault.Wrap(fault.LedgerUnavailable, opRebuild, "the backup could not be installed; check the node's log", err)
	}
	return nil
}

func (n *Node) rebuild(ctx context.Context, b *state.Backup, at int64) error {
	if err := n.stoppedErr(); err != nil {
		return err
	}
	term := n.raft.CurrentTerm()
	if err := n.await(ctx, n.raft.Barrier(0)); err != nil {
		return err
	}
	defer deadline.Pause(ctx)()
	empty := n.View()
	rebuilt, err := b.CopyInto(empty, at, n.newScratch)
	if err != nil {
		return err
	}
	b.Release()

	// Raft would keep a timeout running while it installs the state.
	err = n.raft.Restore(&raft.SnapshotMeta{Version: storage.SnapshotVersion}, &restoreSource{term, rebuilt}, 0)
	if err := errors.Join(err, n.fsm.failure()); err != nil {
		return err
	}
	n.renewSoloLease()
	if t := command.TraceOf(ctx); t != nil {
		t.Index, t.Writes = n.View().Applied(), empty.WritesTo(n.View())
	}
	return nil
}

// restoreSource supplies the restored state to Raft as a snapshot. It encodes the snapshot only after Raft has assigned
// an index and term, because the snapshot's authenticated header includes them.
type restoreSource struct {
	term uint64
	view *state.View
}

// Read is never called: io.Copy prefers WriteTo.
func (*restoreSource) Read([]byte) (int, error) {
	return 0, errors.New("cluster: restore source supports only WriteTo")
}

var _ io.WriterTo = (*restoreSource)(nil)

// WriteTo writes the snapshot and always reports 0 bytes written. The real size is not known in advance, so
// Node.rebuild declares a size of 0 to Raft. Raft requires the reported and declared sizes to match.
func (r *restoreSource) WriteTo(w io.Writer) (int64, error) {
	sink, ok := w.(*storage.Sink)
	if !ok {
		return 0, fmt.Errorf("cluster: cannot write a snapshot to a %T", w)
	}
	if sink.Meta.Term != r.term {
		return 0, errors.New("cluster: the leader changed during the restore")
	}
	view := r.view
	r.view = nil // Raft loads the snapshot next, which creates another copy of the state
	return 0, sink.WriteState(sink.Meta.Index, view.EncodeItems)
}
