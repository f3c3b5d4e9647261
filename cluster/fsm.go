package cluster

import (
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"cryptoserve/cluster/fence"
	"cryptoserve/cluster/state"
	"cryptoserve/cluster/state/memdb"
	"cryptoserve/cluster/storage"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

// fsm is the Raft state machine. Raft calls it from one goroutine. The view and epoch fields and the failure method are
// safe for concurrent use.
type fsm struct {
	keys *storage.Keys

	// writeMu serializes writes to db by Raft and by updateLayout.
	writeMu sync.Mutex
	db      *memdb.MemDB
	view    atomic.Pointer[state.View]
	epoch   atomic.Uint64
	// appliedTerm is the term of the latest entry that this process applied.
	appliedTerm atomic.Uint64
	// pendingPurges counts the operations that may have left destroyed key material on disk; see Node.Compact.
	pendingPurges atomic.Uint64

	// onApplied, if not nil, receives the applied index after each batch.
	onApplied func(index uint64)
	// onClusterChanged, if not nil, receives the state after a change of the cluster record or a member record.
	onClusterChanged func(*state.View)

	fence     *fence.Fence
	longLease time.Duration // the lease from protocol version 8
	node      string        // this node's ID
	// nodeRemoved is set once this node has applied its own removal.
	nodeRemoved atomic.Bool
	// self is this node's member record, or nil if the state has none.
	self atomic.Pointer[entity.Member]
	// membersChanged is signaled when the cluster record or a member record changes.
	membersChanged chan struct{}
	markedViews    markedViews
	ticks          tickHistory
	tracer         tracer
	replay         replayCost
	// digestTime is the duration of the latest digest, in nanoseconds.
	digestTime atomic.Int64
	// snapshotLoads counts the snapshots that have replaced the state.
	snapshotLoads atomic.Uint64
	// snapshotDelay, in nanoseconds, is how long a captured snapshot waits before it is written and the log is truncated.
	snapshotDelay atomic.Int64

	closed        <-chan struct{} // closed to abort a snapshot in progress; may be nil
	disk          *storage.Store  // if nil, all imported keys stay in memory
	newLegacyKeys atomic.Int64    // imported keys added to memory since the last snapshot
	// diskKeyErr holds the error if an imported key could not be read from disk. The stop function is then called to
	// shut the node down. If stop is nil, only the state machine stops.
	diskKeyErr atomic.Pointer[error]
	stop       func(error)

	// failed is the error that stopped the state machine. Once it is set, no more entries are applied, because skipping
	// one would make this node diverge.
	failed   atomic.Pointer[error]
	failures chan error
	// restoreErr is the error from the last failed snapshot load. It is saved here because Raft does not return it.
	restoreErr atomic.Pointer[error]
}

func newFSM(node string, clock fence.Clock, keys *storage.Keys) *fsm {
	f := &fsm{
		keys: keys, db: state.New(), failures: make(chan error, 1), node: node, longLease: fence.Lease,
		fence: fence.New(fence.Config{Node: node, Clock: clock}), membersChanged: make(chan struct{}, 1),
	}
	f.view.Store(state.NewView(f.db, 0))
	return f
}

// Apply applies one entry. It returns a command.Outcome, or an error when the state machine has stopped.
func (f *fsm) Apply(l *raft.Log) any { return f.ApplyBatch([]*raft.Log{l})[0] }

// ApplyBatch applies entries in one transaction. Their effects become visible together, before any response is returned.
func (f *fsm) ApplyBatch(logs []*raft.Log) []any {
	f.writeMu.Lock()
	defer f.writeMu.Unlock()
	defer f.replay.startApply(logs)()
	responses := make([]any, len(logs))
	e := effects{applied: f.view.Load().Applied()}
	txn := f.db.Txn(true)
	for i, l := range logs {
		if err := f.failed.Load(); err != nil {
			responses[i] = *err
			continue
		}
		if l.Type == raft.LogCommand {
			outcome, err := f.applyEntry(txn, l, &e)
			if err != nil {
				f.fail(err)
				responses[i] = err
				continue
			}
			responses[i] = outcome
		}
		e.applied = l.Index
	}
	if err := f.diskKeyErr.Load(); err != nil {
		txn.Abort()
		for i := range responses {
			responses[i] = *err
		}
		return responses
	}
	state.FlushCounts(txn)
	txn.Commit()
	f.publish(e)
	f.appliedTerm.Store(logs[len(logs)-1].Term)
	return responses
}

// effects summarizes the side effects of a batch.
type effects struct {
	applied           uint64 // index of the last entry
	permissionChanges uint64 // entries that may have changed permissions
	revoked           bool   // a permission may have been revoked
	clusterChanged    bool   // the cluster record or a member record changed
}

// decodeEntry returns the command in a log entry, both as a whole and without its wrappers.
func (f *fsm) decodeEntry(l *raft.Log) (whole, inside command.Command, err error) {
	what := fmt.Sprintf("log entry %d", l.Index)
	encoded, err := f.keys.OpenCommand(l.Data)
	if err != nil {
		return nil, nil, storage.Damaged(what, err.Error())
	}

	whole, inside, err = command.DecodeUnwrapped(encoded)
	if errors.Is(err, command.ErrUnknown) {
		return nil, nil, fmt.Errorf("%s cannot be applied: %w", what, err)
	}
	if err != nil {
		return nil, nil, storage.Damaged(what, err.Error())
	}
	return whole, inside, nil
}

// applyEntry decrypts, decodes and applies one entry. On error, the state is unchanged.
func (f *fsm) applyEntry(txn *memdb.Txn, l *raft.Log, e *effects) (command.Outcome, error) {
	c, inside, err := f.decodeEntry(l)
	if err != nil {
		return command.Outcome{}, err
	}

	state.DeferCounts(txn, inside)
	outcome := f.tracer.apply(txn, l.Index, l.Data, c)
	if outcome.Refused != 0 {
		if outcome.Cause == state.CauseReuse {
			e.permissionChanges++ // the only rejection that revokes something
			e.revoked = true
		}
		return outcome, nil
	}
	if t, ok := inside.(command.Tick); ok {
		f.applyTick(txn, l.Index, t)
		return outcome, nil
	}
	if state.ChangesPermissions(inside) {
		e.permissionChanges++
	}
	e.revoked = e.revoked || state.RevokesPermissions(inside)
	f.newLegacyKeys.Add(int64(state.LegacyKeysAdded(inside)))
	if state.RemovesKeys(inside) {
		f.pendingPurges.Add(1)
	}
	e.clusterChanged = e.clusterChanged || state.ChangesCluster(inside)
	return outcome, nil
}

// applyTick applies a tick, the log entry that renews leases, by passing its renewals to the lease tracker f.fence. If
// t.Mark is set, it also retains the current state for a digest comparison.
func (f *fsm) applyTick(txn *memdb.Txn, index uint64, t command.Tick) {
	refreshes := make([]fence.Refresh, 0, len(t.Refreshes))
	for _, r := range t.Refreshes {
		if self := f.self.Load(); r.Node == f.node && (f.nodeRemoved.Load() || self != nil && self.Standby) {
			continue // a removed node or a standby gets no lease
		}
		refreshes = append(refreshes, fence.Refresh{Node: r.Node, Nonce: r.Nonce})
	}

	if len(refreshes) > 0 {
		f.fence.SetDuration(f.leaseIn(state.ViewInTxn(txn, index)))
	}
	f.fence.Applied(index, refreshes)

	f.ticks.record(index, t)
	if t.Mark {
		f.markedViews.add(state.ViewInTxn(txn, index))
	}
}

// leaseIn returns the duration of a lease that is granted in the given state.
func (f *fsm) leaseIn(v *state.View) time.Duration {
	if v.Cluster().Since8() {
		return f.longLease
	}
	return fence.ShortLease
}

// publish makes an applied batch visible in three steps. It stores the new view of the state. It then advances the
// epoch counter, so that cached authorization decisions are discarded. Finally, it reports the applied index to the
// lease tracker f.fence. Readers and waiters rely on this order.
func (f *fsm) publish(e effects) {
	if e.revoked { // a reader that sees a revocation must be able to wait for it
		f.fence.Revoked(e.applied)
	}

	v := state.NewView(f.db, e.applied)
	f.view.Store(v)
	if e.permissionChanges > 0 {
		f.epoch.Add(e.permissionChanges)
	}
	if f.onApplied != nil { // may wait for the disk
		f.onApplied(e.applied)
	}
	if e.clusterChanged {
		f.clusterChanged(v)
	}
	f.fence.Advance(e.applied)
}

// clusterChanged reacts to a change of the cluster record or a member record. It stops this node if the node does not
// support the cluster's protocol version. It revokes this node's lease if the node was removed from the cluster or
// has become a standby.
func (f *fsm) clusterChanged(v *state.View) {
	if c := v.Cluster(); c != nil && c.CommandVersion > command.LatestVersion() {
		f.fail(fmt.Errorf("the cluster is finalized at protocol version %d, but this node supports only up to %d; "+
			"nothing was changed; install the version that the other nodes run and restart this node", c.CommandVersion, command.LatestVersion()))
	}
	m := v.Member(f.node)
	f.self.Store(m)
	if m != nil && m.Status == entity.MemberRemoved && !f.nodeRemoved.Swap(true) {
		f.fence.Revoke()
	}
	if m != nil && m.Standby { // a remaining single voter stops waiting for this node once it has applied this change
		f.fence.Revoke()
	}
	f.signalMembersChanged()

	if f.onClusterChanged != nil { // may wait for the disk
		f.onClusterChanged(v)
	}
}

func (f *fsm) signalMembersChanged() {
	select {
	case f.membersChanged <- struct{}{}:
	default:
	}
}

func (f *fsm) fail(err error) {
	if f.halt(err) {
		f.failures <- err
	}
}

// halt stops the state machine and reports whether err is the first failure.
func (f *fsm) halt(err error) bool { return f.failed.CompareAndSwap(nil, &err) }

// failure returns the error that stopped the state machine, or nil.
func (f *fsm) failure() error {
	if err := f.failed.Load(); err != nil {
		return *err
	}
	return nil
}

// Snapshot captures the current state for writing while entries continue to be applied. It fails if the state machine
// has stopped, because Raft would assume that the snapshot includes the unapplied entries.
func (f *fsm) Snapshot() (raft.FSMSnapshot, error) {
	if err := f.failure(); err != nil {
		return nil, err
	}
	f.writeMu.Lock()
	defer f.writeMu.Unlock()
	return &fsmSnapshot{f, f.view.Load(), f.db, f.newLegacyKeys.Load()}, nil
}

// Restore replaces the state with a snapshot. On error, the state is unchanged.
func (f *fsm) Restore(r io.ReadCloser) error {
	defer func() { _ = r.Close() }() // read-only
	db, applied, err := f.readSnapshot(r)
	if err != nil {
		f.restoreErr.Store(&err)
		return err
	}
	f.writeMu.Lock()
	defer f.writeMu.Unlock()
	f.fence.SetDuration(f.leaseIn(state.NewView(db, applied)))
	f.fence.Restored(applied)
	f.ticks.reset(applied)
	f.markedViews.clear()
	f.snapshotLoads.Add(1)
	f.db = db
	f.publish(effects{applied: applied, permissionChanges: 1, revoked: true, clusterChanged: true})
	return nil
}

// load fills a new state machine from a store, without Raft. It restores the latest snapshot, applies the later entries
// up to the index end, and returns the index and term that it has reached.
func (f *fsm) load(s *storage.Store, end uint64) (last raft.Log, err error) {
	if newest := s.Newest(); newest != nil {
		_, r, err := s.Snapshots().Open(newest.ID)
		if err != nil {
			return last, err
		}
		if err := f.Restore(r); err != nil {
			return last, storage.Damaged("snapshot "+newest.ID, err.Error())
		}
		last = raft.Log{Index: newest.Index, Term: newest.Term}
	}

	for i := last.Index + 1; i <= end; i++ {
		var l raft.Log
		if err := s.Logs().GetLog(i, &l); err != nil {
			return last, err
		}
		if l.Type == raft.LogCommand {
			if err, ok := f.Apply(&l).(error); ok {
				return last, err
			}
		}
		last = raft.Log{Index: l.Index, Term: l.Term}
	}
	return last, nil
}

// readState returns the state in a snapshot and its last applied index. An incomplete snapshot is an error.
func readState(keys *storage.Keys, r io.Reader) (*memdb.MemDB, uint64, error) {
	db := state.New()
	txn := db.Txn(true)
	defer txn.Abort()
	applied, err := keys.ReadSnapshot(r, func(encoded []byte) (uint64, error) { return state.DecodeItems(txn, encoded) })
	if err != nil {
		return nil, 0, err
	}
	txn.Commit()
	return db, applied, nil
}

// fsmSnapshot implements raft.FSMSnapshot.
type fsmSnapshot struct {
	fsm           *fsm
	view          *state.View
	db            *memdb.MemDB
	newLegacyKeys int64
}

// Persist writes the snapshot to sink, which must be a *storage.Sink.
func (s *fsmSnapshot) Persist(sink raft.SnapshotSink) error {
	s.fsm.awaitSnapshotDelay()

	defer s.fsm.replay.startSnapshot()()
	own, ok := sink.(*storage.Sink)
	if !ok {
		return errors.Join(fmt.Errorf("cluster: cannot write a snapshot to a %T", sink), sink.Cancel())
	}
	if err := own.WriteState(s.view.Applied(), s.items); err != nil {
		return errors.Join(fmt.Errorf("cluster: write snapshot: %w", err), sink.Cancel())
	}
	if err := sink.Close(); err != nil {
		return err
	}
	if err := s.fsm.offloadKeys(own.ID(), s); err != nil {
		return fmt.Errorf("cluster: failed to read back the new snapshot: %w", err)
	}
	s.fsm.newLegacyKeys.Add(-s.newLegacyKeys)
	return nil
}

// items yields the encoded records and aborts if the node is closed.
func (s *fsmSnapshot) items(yield func(encoded []byte) error) error {
	return s.view.EncodeItems(func(encoded []byte) error {
		if err := s.fsm.checkOpen(); err != nil {
			return err
		}
		return yield(encoded)
	})
}

func (f *fsm) checkOpen() error {
	select {
	case <-f.closed:
		return ErrClosed
	default:
		return nil
	}
}

// Release does nothing; the view is garbage collected.
func (s *fsmSnapshot) Release() {}
