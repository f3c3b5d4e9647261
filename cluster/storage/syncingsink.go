package storage

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"
)

// syncIntervalBytes is how much of a snapshot is written before it is synced. If all of it had to reach the disk at its end, writes of the log would
// wait behind hundreds of megabytes.
const syncIntervalBytes = 4 << 20

// syncingSink syncs a snapshot while it is being written, and leaves nothing of one that fails.
type syncingSink struct {
	raft.SnapshotSink

	tempDir string // until the snapshot is whole
	file    interface {
		Sync() error
		Close() error
	} // the one that the sink writes to
	unsynced int
}

func newSyncingSink(sink raft.SnapshotSink, snapshots string) (*syncingSink, error) {
	dirPath := filepath.Join(snapshots, sink.ID()+".tmp")
	file, err := os.Open(filepath.Join(dirPath, stateFile)) // #nosec G304 -- the node's own
	return &syncingSink{SnapshotSink: sink, tempDir: dirPath, file: file}, err
}

func (s *syncingSink) Write(b []byte) (int, error) {
	n, err := s.SnapshotSink.Write(b)
	if s.unsynced += n; err == nil && s.unsynced >= syncIntervalBytes {
		s.unsynced = 0
		err = s.file.Sync()
	}
	return n, err
}

func (s *syncingSink) Close() error { return s.cleanUp(s.SnapshotSink.Close()) }

func (s *syncingSink) Cancel() error { return s.cleanUp(s.SnapshotSink.Cancel()) }

// cleanUp removes what is left of a snapshot that could not be written: on a full disk Raft's sink does not get that far.
func (s *syncingSink) cleanUp(err error) error {
	_ = s.file.Close() // nothing was written through it, and Raft may end a sink twice
	if err != nil {
		err = errors.Join(err, os.RemoveAll(s.tempDir))
	}
	return err
}
