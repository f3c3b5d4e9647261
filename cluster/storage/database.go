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

// lockDir takes the directory for this node. The lock ends with the process, however that ends.
func lockDir(dir string) (*filelock.Lock, error) {
	lock, err := filelock.Try(filepath.Join(dir, lockFile))
	if errors.Is(err, filelock.ErrLocked) {
		return nil, inUse(dir)
	}
	if err != nil {
		return nil, fmt.Errorf("lock the directory of the Raft log: %w", err)
	}
	return lock, nil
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
