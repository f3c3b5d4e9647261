package storage

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"
)

// countedSyncs is a fake snapshot file that counts Sync calls.
type countedSyncs struct{ syncs int }

func (c *countedSyncs) Sync() error { c.syncs++; return nil }
func (*countedSyncs) Close() error  { return nil }

// fullSink simulates Raft's sink on a full disk, where even Cancel fails.
type fullSink struct{ raft.SnapshotSink }

var errFull = errors.New("the disk is full")

func (fullSink) Write(b []byte) (int, error) { return len(b), nil }
func (fullSink) Close() error                { return errFull }
func (fullSink) Cancel() error               { return errFull }

func TestSnapshotsAreSyncedWhileTheyAreWritten(t *testing.T) {
	file := &countedSyncs{}
	sink := &syncingSink{SnapshotSink: fullSink{}, file: file}
	part := make([]byte, 64<<10)
	for range 2*syncIntervalBytes/len(part) + 1 {
		if _, err := sink.Write(part); err != nil {
			t.Fatal(err)
		}
	}
	if file.syncs != 2 {
		t.Errorf("%d syncs, want one each %d bytes", file.syncs, syncIntervalBytes)
	}
}

// TestFailedSnapshotLeavesNothing checks that a failed snapshot is deleted. Otherwise it would take space that the log
// needs and retain keys that are destroyed later.
func TestFailedSnapshotLeavesNothing(t *testing.T) {
	for name, end := range map[string]func(*syncingSink) error{"closed": (*syncingSink).Close, "cancelled": (*syncingSink).Cancel} {
		dirPath := filepath.Join(t.TempDir(), "1-2-3.tmp")
		if err := errors.Join(os.Mkdir(dirPath, 0o700), os.WriteFile(filepath.Join(dirPath, "state.bin"), []byte("x"), 0o600)); err != nil {
			t.Fatal(err)
		}
		err := end(&syncingSink{SnapshotSink: fullSink{}, tempDir: dirPath, file: &countedSyncs{}})
		if !errors.Is(err, errFull) {
			t.Errorf("%s: got %v, want errFull", name, err)
		}
		if _, err := os.Stat(dirPath); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%s: the folder is still there: %v", name, err)
		}
	}
}
