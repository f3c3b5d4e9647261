package storage

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
)

// baseHeadroom covers one growth step of the database, which is 16 MiB, and the node's small files.
const baseHeadroom = 32 << 20

// Headroom returns the free space that the store in dir needs to keep working: for a log that doubles before it is
// truncated, and for two more snapshots, one of its own and one from a leader. The store need not be open or exist.
func Headroom(dir string) int64 {
	var snapshot int64
	entries, _ := os.ReadDir(filepath.Join(dir, snapshotsDir)) // a new node has none
	for _, entry := range entries {
		snapshot = max(snapshot, fileSize(filepath.Join(dir, snapshotsDir, entry.Name(), "state.bin")))
	}

	return baseHeadroom + fileSize(filepath.Join(dir, databaseFile)) + 2*snapshot
}

// fileSize returns 0 for a missing file.
func fileSize(path string) int64 {
	info, err := os.Stat(path)
	if err != nil {
		return 0
	}
	return info.Size()
}

// Full reports whether the last write of entries or of the term failed for lack of space. It never waits for the disk.
func (s *Store) Full() bool { return s.logs.full.Load() || lacksSpace(s.WriteError()) }

func lacksSpace(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}
