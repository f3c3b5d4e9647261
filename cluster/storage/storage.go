package storage

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"cryptoserve/cluster/rollback"
	"cryptoserve/engine/sys/atomicfile"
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
	lock     *os.File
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
	tailErr := s.wal.replay()
	var logs raft.LogStore = s.wal
	if cfg.Wrap != nil {
		logs, stable = cfg.Wrap(logs, stable)
	}
	s.logs = &logStore{store: logs, keys: cfg.Keys, mark: s.mark, onLogConflict: cfg.OnLogConflict}
	s.stable = &stableStore{store: stable, keys: cfg.Keys, closed: cfg.Closed, retry: stableRetry}
	err = s.verify(reach, marked)
	if tailErr != nil && !errors.Is(err, ErrWrongKey) { // which is why the tail does not open either
		return nil, tailErr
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
	if unread := s.logs.startupCache.Load(); unread != nil && unread.get(index+1) == nil {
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
	for _, c := range []io.Closer{closerOf(s.bolt), closerOf(s.lock)} {
		if c != nil {
			errs = append(errs, c.Close())
		}
	}
	for _, m := range []*highWaterMark{s.mark, s.applied, s.externalMark} {
		if m != nil {
			errs = append(errs, m.close())
		}
	}
	return errors.Join(errs...)
}

// closerOf returns nil for a nil pointer, which a plain conversion to an interface would hide.
func closerOf[T any, P interface {
	*T
	io.Closer
}](p P) io.Closer {
	if p == nil {
		return nil
	}
	return p
}

// lockDir takes the directory for this node. The lock ends with the process, however that ends.
func lockDir(dir string) (*os.File, error) {
	f, err := os.OpenFile(filepath.Join(dir, lockFile), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, fmt.Errorf("lock the directory of the Raft log: %w", err)
	}
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		_ = f.Close()
		if errors.Is(err, syscall.EWOULDBLOCK) {
			return nil, inUse(dir)
		}
		return nil, fmt.Errorf("lock the directory of the Raft log: %w", err)
	}
	return f, nil
}

func inUse(dir string) error {
	return fmt.Errorf("the directory %s is %w by another process; stop that one first, or give this one a directory of its own",
		dir, ErrInUse)
}

// openBolt opens the database without a persisted list of free pages: that list makes each write slower the more a log
// was cut, and is found again on opening.
func openBolt(path string) (_ *raftboltdb.BoltStore, err error) {
	defer RecoverDamage(databaseFile, &err)
	store, err := raftboltdb.New(raftboltdb.Options{Path: path, BoltOptions: &bbolt.Options{
		Timeout: lockTimeout, NoFreelistSync: true, FreelistType: bbolt.FreelistMapType,
	}})
	switch {
	case errors.Is(err, bolterrors.ErrTimeout):
		return nil, inUse(filepath.Dir(path))
	case errors.Is(err, bolterrors.ErrInvalid), errors.Is(err, bolterrors.ErrChecksum), errors.Is(err, bolterrors.ErrVersionMismatch):
		return nil, Damaged(databaseFile, err.Error())
	case err != nil:
		return nil, fmt.Errorf("open %s: %w", databaseFile, err)
	}
	return store, nil
}

// createDatabase makes the log, whole or not at all: raft.db appears only when everything is in it.
func createDatabase(cfg Config, snaps *snapshotStore) (err error) {
	if err := checkEmpty(cfg.Dir, cfg.Keys); err != nil {
		return err
	}
	path := filepath.Join(cfg.Dir, databaseFile)
	if err := os.RemoveAll(path + newSuffix); err != nil {
		return err
	}
	if err := createMark(cfg.Dir, markFile, cfg.Keys, 0); err != nil {
		return fmt.Errorf("make the high-water mark of the log: %w", err)
	}
	if err := fillDatabase(cfg, snaps, path+newSuffix); err != nil {
		return fmt.Errorf("make the Raft log: %w", err)
	}
	if err := os.Rename(path+newSuffix, path); err != nil {
		return fmt.Errorf("make the Raft log: %w", err)
	}
	return atomicfile.SyncDir(cfg.Dir)
}

func fillDatabase(cfg Config, snaps *snapshotStore, path string) (err error) {
	m, _, _, err := openMark(cfg.Dir, markFile, cfg.Keys)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, m.close()) }()
	bolt, err := openBolt(path)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, bolt.Close()) }()
	stable := &stableStore{store: bolt, keys: cfg.Keys}
	// Term 0, and in it a vote for nobody: from now on a missing term or vote is damage.
	if err := errors.Join(stable.Set(keyVoteCand, nil), stable.SetUint64(keyTerm, 0)); err != nil || cfg.Bootstrap == nil {
		return err
	}
	return cfg.Bootstrap(&logStore{store: bolt, keys: cfg.Keys, mark: m}, stable, snaps)
}

// checkEmpty refuses to make a new log where there was one: that would look like a cluster that lost everything.
func checkEmpty(dir string, keys *Keys) error {
	const how = "it is missing, although other files of the log are there"
	entries, err := os.ReadDir(filepath.Join(dir, snapshotsDir))
	if err != nil {
		return err
	}
	for _, e := range entries {
		if e.IsDir() && !strings.HasSuffix(e.Name(), ".tmp") {
			return Damaged(databaseFile, how)
		}
	}
	m, reach, ok, err := openMark(dir, markFile, keys)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	if err := m.close(); err != nil {
		return err
	}
	if !ok || reach > 1 { // 1 is where a start that was cut short may have left it
		return Damaged(databaseFile, how)
	}
	return nil
}
