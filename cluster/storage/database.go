package storage

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"cryptoserve/engine/sys/atomicfile"
	"cryptoserve/engine/sys/filelock"
)

// lockDir locks the directory exclusively. The lock is released when the process exits, even on a crash.
func lockDir(dir string) (*filelock.Lock, error) {
	lock, err := filelock.Try(filepath.Join(dir, lockFile))
	if errors.Is(err, filelock.ErrLocked) {
		return nil, inUse(dir)
	}
	if err != nil {
		return nil, fmt.Errorf("lock the Raft directory: %w", err)
	}
	return lock, nil
}

func inUse(dir string) error {
	return fmt.Errorf("directory %s is %w by another process; stop that process or use a different directory",
		dir, ErrInUse)
}

// openBolt opens the bbolt database. It does not persist the freelist, because writing that list would slow every write
// after a log compaction. bbolt rebuilds the list on open.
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

// createDatabase creates raft.db atomically.
func createDatabase(cfg Config, snaps *snapshotStore) (err error) {
	if err := checkEmpty(cfg.Dir, cfg.Keys); err != nil {
		return err
	}
	path := filepath.Join(cfg.Dir, databaseFile)
	if err := os.RemoveAll(path + newSuffix); err != nil {
		return err
	}
	if err := createMark(cfg.Dir, markFile, cfg.Keys, 0); err != nil {
		return fmt.Errorf("failed to create the log's high-water mark: %w", err)
	}
	if err := fillDatabase(cfg, snaps, path+newSuffix); err != nil {
		return fmt.Errorf("create the Raft log: %w", err)
	}
	if err := os.Rename(path+newSuffix, path); err != nil {
		return fmt.Errorf("create the Raft log: %w", err)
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
	// Store term 0 and an empty vote, so that a missing term or vote always indicates corruption.
	if err := errors.Join(stable.Set(keyVoteCand, nil), stable.SetUint64(keyTerm, 0)); err != nil || cfg.Bootstrap == nil {
		return err
	}
	return cfg.Bootstrap(&logStore{store: bolt, keys: cfg.Keys, mark: m}, stable, snaps)
}

// checkEmpty returns an error if dir contains traces of an earlier Raft log. Creating a new log there would make the
// node look like a cluster that has lost all its data.
func checkEmpty(dir string, keys *Keys) error {
	const how = "the file is missing, although other Raft files exist"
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
	if !ok || reach > 1 { // an interrupted first start may leave the high-water mark at 1
		return Damaged(databaseFile, how)
	}
	return nil
}
