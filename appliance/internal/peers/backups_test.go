package peers

import (
	"errors"
	"os"
	"testing"

	"cryptoserve/engine/backupfile"
	"cryptoserve/engine/backups"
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
		places := New(Config{}).remoteTargets(Member{ID: "node_2"}, listBackups(t.Context(), targets), callErr)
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
