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
	"cryptoserve/engine/sys/atomicfile"
	"cryptoserve/engine/sys/filelock"
)

// File names in the node's directory.
const (
	lockFile     = "lock"
	databaseFile = "raft.db"
	snapshotsDir = "snapshots" // fixed by raft.FileSnapshotStore
	newSuffix    = ".new"      // suffix of a file being created
)

const (
	lockTimeout = time.Second // how long bbolt waits for its own lock
	stableRetry = 200 * time.Millisecond
)

// Config configures a Store.
type Config struct {
	Dir  string // exclusive to this node
	Keys *Keys
	Log  hclog.Logger
	// Bootstrap writes the initial Raft state to an empty directory. If Bootstrap is nil, the node waits to receive the
	// state from a leader.
	Bootstrap func(raft.LogStore, raft.StableStore, raft.SnapshotStore) error
	// ExternalMarkDir is an optional directory that is not restored together with Dir. The store records the last log
	// index there, so that Open can detect that Dir was rolled back to an older copy.
	ExternalMarkDir string
	// MustExist makes Open fail if the directory has no log.
	MustExist bool
	// OnLogConflict is called with ErrLogConflict when a leader's attempt to truncate committed entries is rejected.
	OnLogConflict func(error)
	// ReviewSnapshot, if not nil, is called once for each snapshot from a leader.
	ReviewSnapshot func() SnapshotReview
	// Closed is closed when the node shuts down. The store then stops retrying a failed write of the Raft term; see
	// stableStore.
	Closed <-chan struct{}
	// Wrap, if not nil, wraps the underlying stores. It is for tests.
	Wrap func(raft.LogStore, raft.StableStore) (raft.LogStore, raft.StableStore)
}

// Store is a node's open Raft directory. It is safe for concurrent use.
type Store struct {
	dir      string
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
	externalMark *highWaterMark // nil without ExternalMarkDir
	rolledBack   bool

	shutdown shutdownMarker

	hasObsoleteData bool

	writes writeTimer
}

// Open opens the directory, initializing it if it is empty. It verifies the database structure, every log entry, the
// term and vote, and that the snapshot and log leave no gap. The content of the latest snapshot is verified when Raft
// loads it.
//
// Errors include ErrInUse, ErrWrongKey and ErrDamaged, each with advice for the operator.
func Open(cfg Config) (_ *Store, err error) {
	path := filepath.Join(cfg.Dir, databaseFile)
	if _, err := os.Stat(path); cfg.MustExist && errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("%s contains no replicated state; check the data directory setting", cfg.Dir)
	}
	if err := atomicfile.MkdirAll(cfg.Dir, 0o700); err != nil {
		return nil, fmt.Errorf("create the Raft directory: %w", err)
	}
	s := &Store{dir: cfg.Dir, shutdown: shutdownMarker{filepath.Join(cfg.Dir, shutdownFile), cfg.Keys}}
	defer func() {
		if err != nil {
			err = errors.Join(err, s.Close())
		}
	}()
	if s.lock, err = lockDir(cfg.Dir); err != nil {
		return nil, err
	}
	_, missing := os.Stat(path) // after locking, since another process may have just created it
	if missing != nil && !errors.Is(missing, os.ErrNotExist) {
		return nil, missing
	}
	files, err := raft.NewFileSnapshotStoreWithLogger(cfg.Dir, retainedSnapshots, cfg.Log)
	if err != nil {
		return nil, fmt.Errorf("open the snapshot store: %w", err)
	}
	s.snaps = &snapshotStore{files: files, dir: filepath.Join(cfg.Dir, snapshotsDir), keys: cfg.Keys, review: cfg.ReviewSnapshot}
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
	s.snaps.beforeCreate = func(index, term uint64) error {
		if err := s.checkSnapshot(index, term); err != nil {
			return err
		}
		return s.wal.flushAndMark()
	}
	walErr := s.wal.replay()
	var logs raft.LogStore = s.wal
	if cfg.Wrap != nil {
		logs, stable = cfg.Wrap(logs, stable)
	}
	s.logs = &logStore{store: logs, keys: cfg.Keys, mark: s.mark, snaps: s.snaps, writes: &s.writes, onLogConflict: cfg.OnLogConflict}
	s.stable = &stableStore{store: stable, keys: cfg.Keys, writes: &s.writes, closed: cfg.Closed, retry: stableRetry}
	err = s.verify(reach, marked)
	if walErr != nil && !errors.Is(err, ErrWrongKey) { // report a wrong storage key instead, since it causes the WAL error
		return nil, walErr
	}
	if err != nil {
		return nil, err
	}
	if err := s.openOptionalMarks(cfg); err != nil {
		return nil, err
	}
	if err := s.wal.start(); err != nil {
		return nil, fmt.Errorf("failed to allocate the Raft write-ahead log: %w", err)
	}
	return s, nil
}

// openOptionalMarks opens the two index files that serve as hints: appliedFile, which detects a leader that truncates
// committed entries, and externalMarkFile, which detects a rollback of the directory.
func (s *Store) openOptionalMarks(cfg Config) error {
	end, err := s.LastPosition()
	if err != nil {
		return err
	}
	if err := s.openApplied(cfg, end.Index); err != nil {
		return err
	}
	if cfg.ExternalMarkDir == "" {
		return nil
	}

	var reached uint64
	if s.externalMark, reached, err = openOptionalMark(cfg.ExternalMarkDir, externalMarkFile, cfg.Keys); err != nil {
		return err
	}
	s.rolledBack = end.Index < reached
	s.logs.externalMark, s.logs.externalMarkAtOpen = s.externalMark, reached
	return nil
}

// RolledBack reports whether the directory is known to have been rolled back to an older copy. A false result proves
// nothing, because the evidence in Config.ExternalMarkDir may have been rolled back too.
func (s *Store) RolledBack() bool { return s.rolledBack }

// LastPosition returns the position of the last entry in the log or the latest snapshot.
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

// verify checks all stored data except the snapshot content, which Raft loads next. The reach argument is the
// high-water mark: the log must extend at least to this index. The marked argument is true if the high-water mark's MAC
// was valid.
//
// The log may end before the latest snapshot if the node was so far behind that the leader sent a snapshot instead of
// entries.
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
		// The high-water mark failed verification. If no log entry verifies either, the cause is a wrong storage key
		// and not corruption.
		if n == 0 {
			return fmt.Errorf("%w: the Raft log and its high-water mark were written under a different storage "+
				"key or cluster ID; start the node with the HSM that belongs to this data directory", ErrWrongKey)
		}
		return errors.Join(Damaged("the high-water mark (file "+markFile+")", "MAC verification failed"), err)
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
			fmt.Sprintf("it is missing: the log starts at %d and no snapshot covers the earlier entries", first))
	}
	return nil
}

// Logs returns the Raft log store.
func (s *Store) Logs() raft.LogStore { return s.logs }

// Stable returns the store for Raft's term and vote.
func (s *Store) Stable() raft.StableStore { return s.stable }

// Snapshots returns the snapshot store. It lists only the latest snapshot, and its Create returns a *Sink.
func (s *Store) Snapshots() raft.SnapshotStore { return s.snaps }

// DropSnapshot removes a snapshot.
func (s *Store) DropSnapshot(id string) error { return s.snaps.drop(id) }

// Newest returns the latest snapshot at the time of Open, or nil.
func (s *Store) Newest() *raft.SnapshotMeta { return s.newest }

// HasObsoleteData reports whether Open found entries or snapshots superseded by the latest snapshot. They may contain
// keys that were destroyed before a crash.
func (s *Store) HasObsoleteData() bool { return s.hasObsoleteData }

// SnapshotFailure returns the error from a failed attempt to open a snapshot, or nil. The store keeps this error
// because Raft discards it.
func (s *Store) SnapshotFailure() error { return s.snaps.failure() }

// WriteError returns an error if the store is currently unable to save the Raft term or the high-water mark (the last
// log index).
func (s *Store) WriteError() error {
	if err := s.stable.writeErr.Load(); err != nil {
		return fmt.Errorf("Raft cannot save its term: %w", *err) //nolint:staticcheck // Raft is a proper noun
	}
	if err := s.logs.markErr.Load(); err != nil {
		return *err
	}
	return nil
}

// TermOf returns the term of the applied entry at index. If that entry has been compacted, it returns the term of the
// latest snapshot instead, since no entry between index and the snapshot changed the state.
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

// ClearLog deletes all log entries. A snapshot must cover them.
func (s *Store) ClearLog() error { return s.logs.clear() }

// ResetExternalMark overwrites the last log index recorded in Config.ExternalMarkDir. The next start then does not
// report the loss of entries after index as a rollback.
func (s *Store) ResetExternalMark(index uint64) error {
	if s.externalMark == nil {
		return nil
	}
	return s.externalMark.setSynced(index)
}

// Shred removes all snapshots but the latest and zeroes the WAL and the free database pages. Log writes may continue
// concurrently.
func (s *Store) Shred(ctx context.Context) error {
	if err := s.snaps.dropOld(); err != nil {
		return err
	}
	if err := s.wal.clear(); err != nil {
		return err
	}
	return s.scrubber.scrub(ctx)
}

// Close closes the store. Raft and its transport must be stopped first.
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
