package peers

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"cryptoserve/engine/backupfile"
	"cryptoserve/engine/service/backups"
	"cryptoserve/engine/sys/stall"
)

// A node that is unreachable or cannot read its backup directory must be reported, because it may hold relevant backups.
func TestUnreadableRemoteBackupsAreReported(t *testing.T) {
	path := t.TempDir()
	place, err := backupfile.NewDirectory(path)
	if err != nil {
		t.Fatal(err)
	}
	targets := []backups.BackupTarget{{Name: "local", Storage: place}}
	problem := func(callErr error) string {
		t.Helper()
		listings := listBackups(t.Context(), targets)
		places := New(Config{}).remoteTargets(Member{ID: "node_2"}, listings, callErr)
		if len(places) != 1 || places[0].Node != "node_2" {
			t.Fatalf("got remote targets %+v, want one, on node_2", places)
		}
		return places[0].Problem
	}
	if p := problem(nil); p != "" {
		t.Errorf("a directory that can be read: %s", p)
	}
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	if problem(nil) == "" || problem(errors.New("it is off")) == "" {
		t.Error("nobody hears of it")
	}
}

// A handler that waited for a hung share would keep one of the caller's RPC slots, and delay this node's shutdown.
func TestHungShareHoldsNoPeerRPC(t *testing.T) {
	path, name := t.TempDir(), backupfile.FileName(backupfile.NewID(time.Now(), [8]byte{}))
	place, err := backupfile.NewDirectory(path)
	if err != nil {
		t.Fatal(err)
	}
	pipe := filepath.Join(path, name) // opening it blocks until it has a writer
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	s := New(Config{})
	s.ServeBackups(func() []backups.BackupTarget { return []backups.BackupTarget{{Name: "share", Storage: place}} })
	request, err := methodBackupPart.request.encode(backupPartRequest{Target: "share", Name: name})
	if err != nil {
		t.Fatal(err)
	}
	for range stall.MaxCalls + 1 {
		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		_, err := s.handlers[methodBackupPart.name](ctx, "node_2", request)
		cancel()
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v, want a timeout", err)
		}
	}
	writer, err := os.OpenFile(pipe, os.O_RDWR, 0)
	if err == nil {
		err = errors.Join(os.Remove(pipe), writer.Close())
	}
	if err != nil {
		t.Fatal(err)
	}
}
