package storage

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"cryptoserve/cluster/rollback"
	"cryptoserve/engine/sys/filelock"
)

// Names in the node's directory.
const (
	lockFile     = "lock"
	databaseFile = "raft.db"
	snapshotsDir = "snapshots" // the name that raft.FileSnapshotStore gives it
	newSuffix    = ".new"      // of a file that is being made
)

const (
	lockTimeout = time.Second // how long bbolt waits for its own lock
	stableRetry = 200 * time.Millisecond
)

// Config is what Open needs.
type Config struct {
	Dir  string // of this node alone
	Keys *Keys
	Log  hclog.Logger
	// Bootstrap makes the first records of an empty directory. Nil leaves them to a leader, which sends them.
	Bootstrap func(raft.LogStore, raft.StableStore, raft.SnapshotStore) error
	// ExternalMarkDir is a folder that is not put back together with Dir, for a mark that shows when Dir was; empty for none.
	ExternalMarkDir string
	// MustExist refuses a directory without a log.
	MustExist bool
	// OnLogConflict is told when a leader wants to take back what is committed, which is refused: ErrLogConflict.
	OnLogConflict func(error)
	// Closed ends the wait for a disk that cannot save a term: see stableStore.
	Closed <-chan struct{}
	// Wrap puts something between these stores and the database; nil does not. It is for tests.
	Wrap func(raft.LogStore, raft.StableStore) (raft.LogStore, raft.StableStore)
}

// Store is the directory of a node, opened: everything that Raft keeps. Goroutines may share it.
type Store struct {
	lock     *filelock.Lock
	bolt     *raftboltdb.BoltStore
	mark     *highWaterMark
	wal      *wal
	logs     *logStore
	stable   *stableStore
	snaps    *snapshotStore
	newest   *raft.SnapshotMeta
	scrubber *scrubber

	applied      *highWaterMark
	externalMark *highWaterMark // nil without a folder outside
	rolledBack   bool

	shutdown shutdownMarker

	hasObsoleteData bool
}

// Open opens the directory, or makes it when it is empty, and verifies all that can be verified before Raft runs: the structure of the
// database, each log entry, term and vote, and that log and snapshot together hold everything. The content of the newest snapshot is
// verified when Raft loads it.
//
// Errors: ErrInUse, ErrWrongKey, ErrDamaged, each with what an operator can do next.
func Open(cfg Config) (_ *Store, err error) {
	path := filepath.Join(cfg.Dir, databaseFile)
	if _, err := os.Stat(path); cfg.MustExist && errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("there is no replicated state in %s: check the data directory", cfg.Dir)
	}
	if err := os.MkdirAll(cfg.Dir, 0o700); err != nil {
		return nil, fmt.Errorf("make the directory of the Raft log: %w", err)
	}
	s := &Store{shutdown: shutdownMarker{filepath.Join(cfg.Dir, shutdownFile), cfg.Keys}}
	defer func() {
		if err != nil {
			err = errors.Join(err, s.Close())
		}
	}()
	if s.lock, err = lockDir(cfg.Dir); err != nil {
		return nil, err
	}
	_, missing := os.Stat(path) // behind the lock, since another process may just have made it
	if missing != nil && !errors.Is(missing, os.ErrNotExist) {
		return nil, missing
	}
	files, err := raft.NewFileSnapshotStoreWithLogger(cfg.Dir, retainedSnapshots, cfg.Log)
	if err != nil {
		return nil, fmt.Errorf("open the snapshots: %w", err)
	}
	s.snaps = &snapshotStore{files: files, dir: filepath.Join(cfg.Dir, snapshotsDir), keys: cfg.Keys}
	if err := s.snaps.dropUnfinished(); err != nil {
		return nil, fmt.Errorf("remove unfinished snapshots: %w", err)
	}
	if missing != nil {
		if err := createDatabase(cfg, s.snaps); err != nil {
			return nil, err
		}
	}
	if err := checkPages(path); err != nil {
		return nil, err
	}
	if s.bolt, err = openBolt(path); err != nil {
		return nil, err
	}
	var reach uint64
	var marked bool
	s.mark, reach, marked, err = openMark(cfg.Dir, markFile, cfg.Keys)
	if errors.Is(err, os.ErrNotExist) {
		return nil, Damaged("the high-water mark (file "+markFile+")", "it is missing")
	} else if err != nil {
		return nil, err
	}
	s.scrubber = &scrubber{path: path}
	stable := s.scrubber.wrapStable(s.bolt)
	s.wal = &wal{
		store: s.scrubber.wrapLog(s.bolt), stable: &stableStore{store: stable, keys: cfg.Keys}, mark: s.mark, keys: cfg.Keys,
		path: filepath.Join(cfg.Dir, walFile),
	}
	s.snaps.beforeCreate = s.wal.flushAndMark
	walErr := s.wal.replay()
	var logs raft.LogStore = s.wal
	if cfg.Wrap != nil {
		logs, stable = cfg.Wrap(logs, stable)
	}
	s.logs = &logStore{store: logs, keys: cfg.Keys, mark: s.mark, onLogConflict: cfg.OnLogConflict}
	s.stable = &stableStore{store: stable, keys: cfg.Keys, closed: cfg.Closed, retry: stableRetry}
	err = s.verify(reach, marked)
	if walErr != nil && !errors.Is(err, ErrWrongKey) { // which is why the tail does not open either
		return nil, walErr
	}
	if err != nil {
		return nil, err
	}
	if err := s.openOptionalMarks(cfg); err != nil {
		return nil, err
	}
	if err := s.wal.start(); err != nil {
		return nil, fmt.Errorf("make room for the end of the Raft log: %w", err)
	}
	return s, nil
}

// openOptionalMarks opens what tells that the past was changed: by a leader, or by whoever put the directory back.
func (s *Store) openOptionalMarks(cfg Config) error {
	var applied, reached uint64
	var err error
	if s.applied, applied, err = openOptionalMark(cfg.Dir, appliedFile, cfg.Keys); err != nil {
		return err
	}
	s.logs.applied.Store(applied)
	if cfg.ExternalMarkDir == "" {
		return nil
	}
	if s.externalMark, reached, err = openOptionalMark(cfg.ExternalMarkDir, externalMarkFile, cfg.Keys); err != nil {
		return err
	}
	end, err := s.LastPosition()
	s.rolledBack = end.Index < reached
	s.logs.externalMark, s.logs.externalMarkAtOpen = s.externalMark, reached
	return err
}

// RolledBack reports whether the directory is an older copy of itself. That it does not does not prove the contrary: the folder outside may
// have been put back with it.
func (s *Store) RolledBack() bool { return s.rolledBack }

// SetApplied notes that the state machine has applied the log up to an entry: what is before is never removed from the end of the log.
func (s *Store) SetApplied(index uint64) {
	s.logs.applied.Store(index)
	if cache := s.logs.startupCache.Load(); cache != nil && cache.get(index+1) == nil {
		s.logs.startupCache.Store(nil)
	}
	_ = s.applied.set(index) // a hint: the next one makes up for it
}

// LastPosition returns the place of the newest entry, in the log or in the newest snapshot.
func (s *Store) LastPosition() (rollback.Position, error) {
	last, err := s.logs.LastIndex()
	if err != nil {
		return rollback.Position{}, err
	}
	metas, err := s.snaps.List()
	if err != nil {
		return rollback.Position{}, err
	}
	if len(metas) > 0 && metas[0].Index >= last {
		return rollback.Position{Term: metas[0].Term, Index: metas[0].Index}, nil
	}
	if last == 0 {
		return rollback.Position{}, nil
	}
	var l raft.Log
	err = s.logs.GetLog(last, &l)
	return rollback.Position{Term: l.Term, Index: last}, err
}

// verify reads everything but the content of snapshots, which Raft loads next.
//
// A log may end before the newest snapshot: its node was so far behind that the leader sent the state instead of entries.
func (s *Store) verify(reach uint64, marked bool) error {
	metas, listErr := s.snaps.List()
	var covered uint64
	if len(metas) > 0 {
		s.newest, covered = metas[0], metas[0].Index
	}
	if marked && reach <= covered {
		reach = 0
	}
	n, err := s.logs.verify(reach, covered)
	if !marked {
		// When not one entry opens either, the key is wrong rather than everything damaged.
		if n == 0 {
			return fmt.Errorf("%w: neither the Raft log nor its high-water mark was written under this storage key and "+
				"cluster id; start the node with the token that belongs to this directory", ErrWrongKey)
		}
		return errors.Join(Damaged("the high-water mark (file "+markFile+")", "its authentication code does not fit"), err)
	}
	if err != nil {
		return err
	}
	if err := s.stable.verify(); err != nil {
		return err
	}
	if listErr != nil {
		return listErr
	}
	first, err := s.logs.FirstIndex()
	if err != nil {
		return err
	}
	s.hasObsoleteData = len(metas) > 0 && (first != 0 && first < covered || s.snaps.hasOld())
	if first > covered+1 {
		return Damaged(fmt.Sprintf("log entry %d", covered+1),
			fmt.Sprintf("it is missing: the log begins at %d and no snapshot holds what was before", first))
	}
	return nil
}

// Logs returns the log.
func (s *Store) Logs() raft.LogStore { return s.logs }

// Stable returns what holds Raft's term and vote.
func (s *Store) Stable() raft.StableStore { return s.stable }

// Snapshots returns the store of snapshots. It lists the newest one only, and what it creates is a *Sink.
func (s *Store) Snapshots() raft.SnapshotStore { return s.snaps }

// DropSnapshot removes a snapshot.
func (s *Store) DropSnapshot(id string) error { return s.snaps.drop(id) }

// Newest returns the snapshot that was the newest when the directory was opened, nil when there was none.
func (s *Store) Newest() *raft.SnapshotMeta { return s.newest }

// HasObsoleteData reports whether there were entries or snapshots that the newest snapshot makes useless: they may hold keys that were
// destroyed before a crash.
func (s *Store) HasObsoleteData() bool { return s.hasObsoleteData }

// SnapshotFailure returns why a snapshot could not be opened, which Raft does not tell; nil when that did not happen.
func (s *Store) SnapshotFailure() error { return s.snaps.failure() }

// SlowestWrite returns the longest time that a write to the log took in the last ten to twenty seconds, or has taken until now.
func (s *Store) SlowestWrite() time.Duration {
	longest := s.logs.writeLatency.longest()
	if began := s.logs.writeStartedAt.Load(); began != 0 {
		longest = max(longest, time.Since(time.Unix(0, began)))
	}
	return longest
}

// WriteError returns why something cannot be saved now, nil while all can.
func (s *Store) WriteError() error {
	if err := s.stable.writeErr.Load(); err != nil {
		return fmt.Errorf("Raft cannot save its term: %w", *err) //nolint:staticcheck // a name
	}
	if err := s.logs.markErr.Load(); err != nil {
		return *err
	}
	return nil
}

// TermOf returns the term of an entry that is in the state. When the log does not reach back to it, the newest snapshot
// says it: nothing lies between the two that changed the state.
func (s *Store) TermOf(index uint64) (uint64, error) {
	var l raft.Log
	err := s.logs.GetLog(index, &l)
	if err == nil {
		return l.Term, nil
	}
	if !errors.Is(err, raft.ErrLogNotFound) {
		return 0, err
	}
	metas, err := s.snaps.List()
	if err != nil {
		return 0, err
	}
	if len(metas) == 0 || metas[0].Index < index {
		return 0, fmt.Errorf("neither the log nor a snapshot holds entry %d", index)
	}
	return metas[0].Term, nil
}

// ClearLog drops all entries, which a snapshot must make useless.
func (s *Store) ClearLog() error { return s.logs.clear() }

// ResetExternalMark notes outside of the directory that the log ends at an entry: what it had reached before is given up.
func (s *Store) ResetExternalMark(index uint64) error {
	if s.externalMark == nil {
		return nil
	}
	return s.externalMark.setSynced(index)
}

// Shred removes all snapshots but the newest one and overwrites what the tail and the database do not use any more. The log may be written
// meanwhile.
func (s *Store) Shred(ctx context.Context) error {
	if err := s.snaps.dropOld(); err != nil {
		return err
	}
	if err := s.wal.clear(); err != nil {
		return err
	}
	return s.scrubber.scrub(ctx)
}

// Close closes what is open. The transport and Raft must be closed before.
func (s *Store) Close() error {
	var errs []error
	if s.wal != nil {
		errs = append(errs, s.wal.close())
	}
	if s.bolt != nil {
		errs = append(errs, s.bolt.Close())
	}
	errs = append(errs, s.lock.Close())
	for _, m := range []*highWaterMark{s.mark, s.applied, s.externalMark} {
		if m != nil {
			errs = append(errs, m.close())
		}
	}
	return errors.Join(errs...)
}
