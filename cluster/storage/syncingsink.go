package storage

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"
)

// syncIntervalBytes is the amount of snapshot data written between syncs. A single sync at the end would stall log
// writes behind hundreds of megabytes.
const syncIntervalBytes = 4 << 20

// syncingSink syncs a snapshot incrementally and removes it if writing fails.
type syncingSink struct {
	raft.SnapshotSink

	tempDir string // holds the snapshot until it is complete
	file    interface {
		Sync() error
		Close() error
	} // second handle on the sink's file
	unsynced int
}

func newSyncingSink(sink raft.SnapshotSink, snapshots string) (*syncingSink, error) {
	dirPath := filepath.Join(snapshots, sink.ID()+".tmp")
	file, err := os.Open(filepath.Join(dirPath, stateFile)) // #nosec G304 -- in the node's data directory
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

// cleanUp removes a failed snapshot. On a full disk, Raft's sink fails before its own cleanup.
func (s *syncingSink) cleanUp(err error) error {
	_ = s.file.Close() // read-only handle; Raft may close a sink twice
	if err != nil {
		err = errors.Join(err, os.RemoveAll(s.tempDir))
	}
	return err
}
