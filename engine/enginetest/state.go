package enginetest

import (
	"cmp"
	"context"
	"io"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"cryptoserve/cluster/state"
	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/record/stamp"
	"cryptoserve/engine/service/backups"
	"cryptoserve/engine/usecase"
)

// State is an in-memory usecase.Store that acts as the Raft leader and applies each command immediately.
type State struct {
	mu sync.Mutex // guards db
	db *memdb.MemDB

	view      atomic.Pointer[state.View]
	epoch     atomic.Uint64
	stale     atomic.Bool
	fenceWait atomic.Int64
	onPropose atomic.Pointer[func(context.Context) error]
	onAwait   atomic.Pointer[func(context.Context) error]

	revocations atomic.Int64
}

// Snapshot is an immutable copy of a State. The zero value is the empty state.
type Snapshot struct {
	db      *memdb.MemDB
	applied uint64
}

func newState(from Snapshot) *State {
	s := new(State)
	s.Rollback(from)
	return s
}

// Snapshot returns an immutable view of the current state. It is cheap, because the records are shared rather than
// copied.
func (s *State) Snapshot() Snapshot {
	s.mu.Lock()
	defer s.mu.Unlock()
	return Snapshot{s.db.Snapshot(), s.Applied()}
}

// Rollback replaces the state with a snapshot.
func (s *State) Rollback(to Snapshot) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if to.db == nil {
		to.db = state.New()
	}
	s.db = to.db.Snapshot()
	s.publish(to.applied)
}

func (s *State) publish(applied uint64) {
	s.view.Store(state.NewView(s.db, applied))
	s.epoch.Add(1)
}

// Applied returns the number of commands that were applied.
func (s *State) Applied() uint64 { return s.view.Load().Applied() }

// OnPropose sets a hook that runs before each write. An error fails the write. Nil removes the hook.
func (s *State) OnPropose(hook func(context.Context) error) { s.onPropose.Store(&hook) }

// FailWrites makes every write fail with err, or succeed again if err is nil.
func (s *State) FailWrites(err error) { s.OnPropose(func(context.Context) error { return err }) }

// SetStale makes the node lose its read lease, or regain it if stale is false.
func (s *State) SetStale(stale bool) { s.stale.Store(stale) }

// SetFenceWait sets the Outcome.Fenced value of every write. That value is how long the write waited for the other
// nodes to apply it.
func (s *State) SetFenceWait(d time.Duration) { s.fenceWait.Store(int64(d)) }

// Propose implements usecase.Store.
func (s *State) Propose(ctx context.Context, c command.Command) (outcome command.Outcome, err error) {
	if hook := s.onPropose.Load(); hook != nil && *hook != nil {
		err = (*hook)(ctx)
	}
	if err == nil {
		outcome, err = s.apply(c, cmp.Or(command.TraceOf(ctx), new(command.Trace)))
	}
	outcome.Fenced = time.Duration(s.fenceWait.Load())
	return outcome, err
}

func (s *State) apply(c command.Command, trace *command.Trace) (command.Outcome, error) {
	encoded, err := command.Encode(c)
	if err == nil {
		c, err = command.Decode(encoded)
	}
	if err != nil {
		return command.Outcome{}, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	index, txn := s.Applied()+1, s.db.Txn(true)
	outcome := state.ApplyTraced(txn, index, c, trace)
	txn.Commit()
	s.publish(index)
	if outcome.Refused == 0 && state.RevokesPermissions(c) {
		s.revocations.Add(1)
	}
	return outcome, outcome.Err("enginetest.Propose")
}

// View implements usecase.Store.
func (s *State) View() usecase.View { return view{s.view.Load()} }

type view struct{ *state.View }

func (v view) Tenant(id string) usecase.TenantView { return v.View.Tenant(id) }

// Epoch implements usecase.Store.
func (s *State) Epoch() uint64 { return s.epoch.Load() }

// Leads implements usecase.Store.
func (*State) Leads() bool { return true }

// Compact implements usecase.Store. It does nothing, because the state is held only in memory.
func (*State) Compact(context.Context) error { return nil }

// Lease implements usecase.Store.
func (s *State) Lease() int64 {
	if s.stale.Load() {
		return 0
	}
	return math.MaxInt64
}

// Expired implements usecase.Store.
func (*State) Expired(lease int64) bool { return lease == 0 }

// Barrier implements usecase.Store.
func (*State) Barrier(ctx context.Context) error { return ctx.Err() }

// Revocations returns the number of applied commands for which a cluster would have waited.
func (s *State) Revocations() int64 { return s.revocations.Load() }

// OnAwaitRevocations sets a hook that stands for the wait for outstanding revocations. Nil removes the hook.
func (s *State) OnAwaitRevocations(hook func(context.Context) error) { s.onAwait.Store(&hook) }

// AwaitRevocations implements usecase.Store.
func (s *State) AwaitRevocations(ctx context.Context) (time.Duration, error) {
	if hook := s.onAwait.Load(); hook != nil && *hook != nil {
		return 0, (*hook)(ctx)
	}
	return 0, nil
}

// archive backs up and restores a State.
type archive struct{ state *State }

func (a archive) Take() (*backups.StateBackup, error) {
	b, err := state.NewBackup(a.state.view.Load(), ClusterID, 1)
	if err != nil {
		return nil, err
	}
	return &backups.StateBackup{
		Cluster: b.Cluster, Index: b.Index, Term: b.Term, Digest: b.Digest, Records: b.Records, Write: b.Write,
		KeyInventory: b.View().KeyInventory,
	}, nil
}

func (a archive) Read(r io.Reader) (backups.LoadedState, error) {
	b, err := state.ReadBackup(r, nil)
	if err != nil {
		return nil, err
	}
	return &loadedBackup{b.View(), b, a.state}, nil
}

func (archive) ReadPast(r io.Reader) (*stamp.Past, error) { return state.ReadPast(r) }

// ReadKeys lists the keys in a backup.
func (archive) ReadKeys(r io.Reader) (keys.Inventory, []*entity.MasterKey, error) {
	return state.ReadKeys(r)
}

type loadedBackup struct {
	view   *state.View
	backup *state.Backup
	onto   *State
}

func (b *loadedBackup) Cluster() *entity.Cluster        { return b.view.Cluster() }
func (b *loadedBackup) MasterKeys() []*entity.MasterKey { return b.view.MasterKeys() }
func (b *loadedBackup) KeyInventory() keys.Inventory    { return b.view.KeyInventory() }

func (b *loadedBackup) LimitNames(visible func(tenant string) bool) { b.backup.LimitNames(visible) }

func (b *loadedBackup) HSMOnlyVersions() []keys.TenantVersion { return b.view.HSMOnlyVersions() }

func (b *loadedBackup) MasterNeeds(at int64) map[uint32]map[keys.Need]int {
	return b.view.MasterNeeds(at)
}

func (b *loadedBackup) HoldsKeysOf(tenant string, generation uint32) bool {
	return b.backup.HoldsKeysOf(tenant, generation)
}

func (b *loadedBackup) Dependents(m *entity.MasterKey) (tenant string, names []string) {
	return m.Tenant, b.backup.KeysUnder(m.Generation)
}

func (b *loadedBackup) Report() backups.StateReport {
	r := b.backup.Report()
	report := backups.StateReport{
		Cluster: r.Cluster, Index: r.Index, Term: r.Term, Digest: r.Digest, Records: r.Records,
		Problems: r.Problems, ProblemCount: r.Found,
	}
	for _, table := range r.Tables {
		report.Tables = append(report.Tables, backups.TableCount(table))
	}
	return report
}

func (b *loadedBackup) Past() *stamp.Past { return b.backup.View().Past() }

func (b *loadedBackup) Difference() entity.BackupDifference {
	return b.backup.Difference(b.onto.view.Load())
}

func (b *loadedBackup) Plan(o entity.RestoreOptions) (entity.RestorePlan, error) {
	return b.backup.Plan(b.onto.view.Load(), o)
}

func (b *loadedBackup) Restore(o entity.RestoreOptions, propose func(command.Command) (command.Outcome, error)) error {
	return b.backup.Restore(b.onto.view.Load, o, propose)
}

func (b *loadedBackup) Rebuild(ctx context.Context, at int64) error {
	merged, err := b.backup.CopyInto(b.onto.view.Load(), at, nil)
	if err != nil {
		return err
	}
	db := state.New()
	txn := db.Txn(true)
	err = merged.EncodeItems(func(item []byte) error {
		_, err := state.DecodeItems(txn, item)
		return err
	})
	if err != nil {
		return err
	}
	txn.Commit()
	if t := command.TraceOf(ctx); t != nil {
		t.Index, t.Writes = b.onto.Applied()+1, b.onto.view.Load().WritesTo(merged)
	}
	b.onto.Rollback(Snapshot{db, b.onto.Applied() + 1})
	return nil
}
