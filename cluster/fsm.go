package cluster

import (
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/go-memdb"
	"github.com/hashicorp/raft"

	"cryptoserve/cluster/fence"
	"cryptoserve/cluster/state"
	"cryptoserve/cluster/storage"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/directory"
)

// fsm is the state machine that Raft drives. Raft calls it from one goroutine; view, epoch and failure are for all.
type fsm struct {
	keys *storage.Keys

	// writeMu is held by whoever changes db: Raft, and shelve between two batches.
	writeMu sync.Mutex
	db      *memdb.MemDB
	view    atomic.Pointer[state.View]
	epoch   atomic.Uint64
	// pendingPurges counts what may have left key material behind on this disk: see Node.Compact.
	pendingPurges atomic.Uint64

	// onApplied is told up to where the log is applied; nil while nobody wants to know.
	onApplied func(index uint64)

	fence *fence.Fence
	node  string // this node's id
	// nodeRemoved is set once a record says that this node was removed.
	nodeRemoved atomic.Bool
	// membersChanged has a value when records of members have changed since it was read.
	membersChanged chan struct{}
	markedViews    markedViews
	ticks          tickHistory

	closed        <-chan struct{} // ends a snapshot that is being written; nil never does
	disk          *storage.Store  // nil keeps all keys of imported deployments in memory
	newLegacyKeys atomic.Int64    // how many of them came there since the last snapshot
	// diskKeyErr is why one of the others could not be read, and stop ends the node then; nil ends the state machine alone.
	diskKeyErr atomic.Pointer[error]
	stop       func(error)

	// failed is why the state machine stopped. Once set it applies nothing: to skip an entry would give this node
	// another state than the rest, or none that anybody agreed to.
	failed   atomic.Pointer[error]
	failures chan error
	// restoreErr is why the last snapshot did not load: Raft drops the reason.
	restoreErr atomic.Pointer[error]
}

func newFSM(node string, clock fence.Clock, keys *storage.Keys) *fsm {
	f := &fsm{
		keys: keys, db: state.New(), failures: make(chan error, 1), node: node,
		fence: fence.New(fence.Config{Node: node, Clock: clock}), membersChanged: make(chan struct{}, 1),
	}
	f.view.Store(state.NewView(f.db, 0))
	return f
}

// Apply applies one entry. It returns a command.Outcome, or an error when the state machine has stopped.
func (f *fsm) Apply(l *raft.Log) any { return f.ApplyBatch([]*raft.Log{l})[0] }

// ApplyBatch applies entries in one transaction: their effects become visible together, before the first is answered.
func (f *fsm) ApplyBatch(logs []*raft.Log) []any {
	f.writeMu.Lock()
	defer f.writeMu.Unlock()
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
	txn.Commit()
	f.publish(e)
	return responses
}

// effects is what entries did besides changing records.
type effects struct {
	applied           uint64 // index of the last one
	permissionChanges uint64 // how many may have changed rights
	clusterChanged    bool   // the record of the cluster or one of a member
}

// applyEntry opens, decodes and applies one entry. When it fails, the entry has changed nothing.
func (f *fsm) applyEntry(txn *memdb.Txn, l *raft.Log, e *effects) (command.Outcome, error) {
	what := fmt.Sprintf("log entry %d", l.Index)
	encoded, err := f.keys.OpenCommand(l.Data)
	if err != nil {
		return command.Outcome{}, storage.Damaged(what, err.Error())
	}
	c, err := command.Decode(encoded)
	if errors.Is(err, command.ErrUnknown) {
		return command.Outcome{}, fmt.Errorf("%s cannot be applied: %w", what, err)
	}
	if err != nil {
		return command.Outcome{}, storage.Damaged(what, err.Error())
	}
	outcome := state.Apply(txn, l.Index, c)
	if outcome.Refused != 0 {
		if outcome.Cause == state.CauseReuse {
			e.permissionChanges++ // the one refusal that takes something away
		}
		return outcome, nil
	}
	inside, ok := state.Innermost(c)
	if !ok {
		return outcome, nil // Decode has read it: this does not happen
	}
	if t, ok := inside.(command.Tick); ok {
		f.applyTick(txn, l.Index, t)
		return outcome, nil
	}
	if state.ChangesPermissions(inside) {
		e.permissionChanges++
	}
	f.newLegacyKeys.Add(int64(state.LegacyKeysAdded(inside)))
	if state.RemovesKeys(inside) {
		f.pendingPurges.Add(1)
	}
	e.clusterChanged = e.clusterChanged || state.ChangesCluster(inside)
	return outcome, nil
}

// applyTick tells the fence of a tick, and keeps the state at one that is marked.
func (f *fsm) applyTick(txn *memdb.Txn, index uint64, t command.Tick) {
	refreshes := make([]fence.Refresh, 0, len(t.Refreshes))
	for _, r := range t.Refreshes {
		if r.Node == f.node && f.nodeRemoved.Load() {
			continue // a node that was removed is given no lease
		}
		refreshes = append(refreshes, fence.Refresh{Node: r.Node, Nonce: r.Nonce})
	}
	f.fence.Applied(index, refreshes)
	f.ticks.record(index, t)
	if t.Mark {
		f.markedViews.add(state.ViewInTxn(txn, index))
	}
}

// publish makes the state of f.db visible, then the new epoch, and only then tells the fence, which others wait for.
func (f *fsm) publish(e effects) {
	v := state.NewView(f.db, e.applied)
	f.view.Store(v)
	if f.onApplied != nil {
		f.onApplied(e.applied)
	}
	if e.permissionChanges > 0 {
		f.epoch.Add(e.permissionChanges)
	}
	if e.clusterChanged {
		f.clusterChanged(v)
	}
	f.fence.Advance(e.applied)
}

// clusterChanged looks at what the records of cluster and members say about this node.
func (f *fsm) clusterChanged(v *state.View) {
	if c := v.Cluster(); c != nil && c.CommandVersion > command.LatestVersion() {
		f.fail(fmt.Errorf("the cluster was finalised at command version %d, and this program knows up to %d: install the program that the "+
			"other nodes have, and start the node again; nothing was changed", c.CommandVersion, command.LatestVersion()))
	}
	if m := v.Member(f.node); m != nil && m.Status == directory.MemberRemoved && !f.nodeRemoved.Swap(true) {
		f.fence.Revoke()
	}
	select {
	case f.membersChanged <- struct{}{}:
	default:
	}
}

// markedViews are the states at the last few marked ticks.
type markedViews struct {
	mu    sync.Mutex
	views []*state.View
}

// maxMarkedViews is how many states are kept: more than one, since two members may compare digests at the same time.
const maxMarkedViews = 4

func (m *markedViews) add(v *state.View) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.views) == maxMarkedViews {
		m.views = m.views[1:]
	}
	m.views = append(m.views, v)
}

// clear lets go of them: states before a snapshot hold the file of the one before it, with keys that may be destroyed by now.
func (m *markedViews) clear() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.views = nil
}

// at returns the state at an index, nil when it is not kept.
func (m *markedViews) at(index uint64) *state.View {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, v := range m.views {
		if v.Applied() == index {
			return v
		}
	}
	return nil
}

func (f *fsm) fail(err error) {
	if f.halt(err) {
		f.failures <- err
	}
}

// halt has the state machine apply nothing any more, and reports whether this is the first reason to.
func (f *fsm) halt(err error) bool { return f.failed.CompareAndSwap(nil, &err) }

// failure returns why the state machine has stopped, nil while it runs.
func (f *fsm) failure() error {
	if err := f.failed.Load(); err != nil {
		return *err
	}
	return nil
}

// Snapshot returns what the state is now, to be written while entries go on being applied. A state machine that has
// stopped gives none: Raft would take it for one that contains the entries after the stop.
func (f *fsm) Snapshot() (raft.FSMSnapshot, error) {
	if err := f.failure(); err != nil {
		return nil, err
	}
	f.writeMu.Lock()
	defer f.writeMu.Unlock()
	return &fsmSnapshot{f, f.view.Load(), f.db, f.newLegacyKeys.Load()}, nil
}

// Restore replaces the state by that of a snapshot. When it fails the state is as before.
func (f *fsm) Restore(r io.ReadCloser) error {
	defer func() { _ = r.Close() }() // only read from
	db, applied, err := f.readSnapshot(r)
	if err != nil {
		f.restoreErr.Store(&err)
		return err
	}
	f.writeMu.Lock()
	defer f.writeMu.Unlock()
	f.fence.Restored()
	f.ticks.reset(applied)
	f.db = db
	f.publish(effects{applied: applied, permissionChanges: 1, clusterChanged: true})
	return nil
}

// readState returns the state in a snapshot and the index of the last entry in it. Nothing of a snapshot that is not whole is returned.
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

// fsmSnapshot is a state that is being written.
type fsmSnapshot struct {
	fsm           *fsm
	view          *state.View
	db            *memdb.MemDB
	newLegacyKeys int64
}

// Persist writes the snapshot into a sink of package storage.
func (s *fsmSnapshot) Persist(sink raft.SnapshotSink) error {
	own, ok := sink.(*storage.Sink)
	if !ok {
		return errors.Join(fmt.Errorf("cluster: a snapshot cannot be written into a %T", sink), sink.Cancel())
	}
	if err := own.WriteState(s.view.Applied(), s.items); err != nil {
		return errors.Join(fmt.Errorf("cluster: write snapshot: %w", err), sink.Cancel())
	}
	if err := sink.Close(); err != nil {
		return err
	}
	if err := s.fsm.offloadKeys(own.ID(), s); err != nil {
		return fmt.Errorf("cluster: read the snapshot that was written: %w", err)
	}
	s.fsm.newLegacyKeys.Add(-s.newLegacyKeys)
	return nil
}

// items are the records, until the node is closed.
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

// Release does nothing: the view is garbage when nobody holds it.
func (s *fsmSnapshot) Release() {}
