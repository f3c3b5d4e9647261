package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/hashicorp/raft"

	"cryptoserve/cluster/fence"
	"cryptoserve/cluster/state"
	"cryptoserve/cluster/storage"
	"cryptoserve/engine/fault"
)

const (
	opRestore = "cluster.Restore"
	// restoreTimeout bounds the wait of a restore for the entries before it, and then for Raft to begin with it.
	restoreTimeout = 30 * time.Second
	// restoreLeaseWait is how long a node that was cut off may go on serving from the state before: a lease, and what clocks differ.
	restoreLeaseWait = fence.Lease + fence.Lease/10
)

// Restore replaces the state of the cluster by what s.MergeInto makes of the backup and of the state at that moment, and returns when a
// majority of the nodes has it, this one among them, and no other serves from the state before. At is in Unix milliseconds.
//
// Only the node that leads can do it; elsewhere the error is of kind NotLeader and names the leader. When it fails with kind
// LedgerUnavailable the restore may still take place: look. Proposals wait meanwhile, and what the log held before is gone.
func (n *Node) Restore(ctx context.Context, s *state.Backup, at int64) error {
	if !n.isLeader() {
		return fault.New(fault.NotLeader, opRestore, fmt.Sprintf("only the node that leads restores a backup: run it on %q", n.leader()))
	}
	unlock, err := n.blockProposals(ctx)
	if err != nil {
		return fault.Wrap(fault.LedgerUnavailable, opRestore, "nothing was restored", err)
	}
	err = n.restore(ctx, s, at)
	unlock()
	if err != nil {
		return err
	}
	// The log before the restore holds keys that the state does not have any more.
	n.fsm.pendingPurges.Add(1)
	if !n.solo.Load() {
		n.sleep(ctx, restoreLeaseWait)
	}
	return nil
}

// blockProposals waits until every entry of this leader was applied, and keeps new ones back until unlock is called.
func (n *Node) blockProposals(ctx context.Context) (unlock func(), err error) {
	ctx, cancel := context.WithTimeout(ctx, restoreTimeout)
	defer cancel()
	held := make(chan struct{})
	go func() {
		n.proposalMu.Lock()
		select {
		case held <- struct{}{}:
		case <-ctx.Done():
			n.proposalMu.Unlock()
		}
	}()
	select {
	case <-held:
		return n.proposalMu.Unlock, nil
	case <-ctx.Done():
		return nil, fmt.Errorf("entries are not committed: %w", context.Cause(ctx))
	}
}

// restore works on a state that nobody changes: entries of this leader are held, those before it are applied after the barrier, and
// another leader would have another term.
func (n *Node) restore(ctx context.Context, s *state.Backup, at int64) error {
	if err := n.stoppedErr(); err != nil {
		return fault.Wrap(fault.LedgerUnavailable, opRestore, "nothing was restored", err)
	}
	ctx, cancel := context.WithTimeout(ctx, restoreTimeout)
	defer cancel()
	term := n.raft.CurrentTerm()
	if err := n.await(ctx, n.raft.Barrier(restoreTimeout)); err != nil {
		return fault.Wrap(fault.LedgerUnavailable, opRestore, "nothing was restored", err)
	}
	merged, err := s.MergeInto(n.View(), at, n.newScratch)
	if err := errors.Join(err, n.fsm.failure()); err != nil {
		return fault.Wrap(fault.LedgerUnavailable, opRestore, "nothing was restored", err)
	}
	source := &restoreSource{term: term, view: merged}
	err = n.raft.Restore(&raft.SnapshotMeta{Version: storage.SnapshotVersion}, source, restoreTimeout)
	if failure := n.fsm.failure(); failure != nil {
		err = errors.Join(err, failure)
	}
	switch {
	case err == nil:
		n.renewSoloLease()
		return nil
	case source.written:
		return fault.Wrap(fault.LedgerUnavailable, opRestore, "it is not sure that the restore took place: look at the state", err)
	case errors.Is(err, raft.ErrNotLeader):
		return fault.Wrap(fault.NotLeader, opRestore, fmt.Sprintf("nothing was restored: %q leads by now", n.leader()), err)
	default:
		return fault.Wrap(fault.LedgerUnavailable, opRestore, "nothing was restored", err)
	}
}

// restoreSource writes the state when Raft has chosen the place in the log that the snapshot gets: the header repeats it.
type restoreSource struct {
	term    uint64
	view    *state.View
	written bool
}

// Read is never called: io.Copy prefers WriteTo.
func (*restoreSource) Read([]byte) (int, error) {
	return 0, errors.New("cluster: a restore is written, not read")
}

var _ io.WriterTo = (*restoreSource)(nil)

// WriteTo writes the snapshot. It returns the size that Restore told Raft, 0: the real one is not known before.
func (r *restoreSource) WriteTo(w io.Writer) (int64, error) {
	sink, ok := w.(*storage.Sink)
	if !ok {
		return 0, fmt.Errorf("cluster: a snapshot cannot be written into a %T", w)
	}
	if sink.Meta.Term != r.term {
		return 0, errors.New("cluster: another node has led meanwhile")
	}
	if err := sink.WriteState(sink.Meta.Index, r.view.EncodeItems); err != nil {
		return 0, err
	}
	r.written = true
	return 0, nil
}
