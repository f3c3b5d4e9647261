package backupfile

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// tracked opens a directory as a node with the given data directory does on each start.
func tracked(t *testing.T, path, dataDir string) *Directory {
	t.Helper()
	d, err := NewDirectory(path)
	if err != nil {
		t.Fatal(err)
	}
	d.Track(dataDir, "share")
	return d
}

// unmount leaves an empty directory at path and returns a function that brings the contents back.
func unmount(t *testing.T, path string) (mount func()) {
	t.Helper()
	if err := errors.Join(os.Rename(path, path+".away"), os.Mkdir(path, 0o700)); err != nil {
		t.Fatal(err)
	}
	return func() {
		if err := errors.Join(os.RemoveAll(path), os.Rename(path+".away", path)); err != nil {
			t.Fatal(err)
		}
	}
}

func TestUnmountedShareIsRejected(t *testing.T) {
	path, writer, follower := t.TempDir(), t.TempDir(), t.TempDir()
	if created, err := tracked(t, path, writer).Claim(t.Context(), History{}); !created || err != nil {
		t.Fatalf("the first use: %v, %v", created, err)
	}
	names(t, tracked(t, path, follower)) // it only lists
	mount := unmount(t, path)
	stray, _ := NewDirectory(path)
	mustPut(t, stray, fileName(9), []byte("written to the mount point by an earlier release"))
	for _, dataDir := range []string{writer, follower} {
		d := tracked(t, path, dataDir)
		for what, err := range map[string]error{
			"claim": second(d.Claim(t.Context(), History{})), "list": second(d.List(t.Context())),
			"put": d.Put(t.Context(), fileName(1), strings.NewReader("x")),
		} {
			if !errors.Is(err, ErrNoTarget) {
				t.Errorf("%s: got %v, want ErrNoTarget", what, err)
			}
		}
	}
	if left := entries(t, path); len(left) != 1 {
		t.Errorf("the mount point holds %v", left)
	}
	mount()
	for _, dataDir := range []string{writer, t.TempDir()} { // the second is a new node
		if created, err := tracked(t, path, dataDir).Claim(t.Context(), History{UsedHere: true, Mounted: true}); created || err != nil {
			t.Errorf("after mounting: %v, %v", created, err)
		}
	}
}

func TestClaimWithoutMarker(t *testing.T) {
	for name, c := range map[string]struct {
		history               History
		backups, moved, local bool
		accepted              bool
	}{
		"target of an earlier release":      {history: History{UsedHere: true}, backups: true, accepted: true},
		"unmounted during the upgrade":      {history: History{UsedHere: true}},
		"unmounted on a new node":           {history: History{Mounted: true}},
		"path changed in the configuration": {history: History{UsedHere: true}, moved: true, accepted: true},
		"emptied, in the data directory":    {history: History{UsedHere: true, Mounted: true}, local: true, accepted: true},
	} {
		t.Run(name, func(t *testing.T) {
			path, dataDir := t.TempDir(), t.TempDir()
			if c.local {
				dataDir = filepath.Dir(path)
			}
			if err := os.Mkdir(filepath.Join(path, "lost+found"), 0o700); err != nil {
				t.Fatal(err)
			}
			d := tracked(t, path, dataDir)
			if c.backups {
				mustPut(t, d, fileName(1), []byte("x"))
			}
			if c.moved {
				if _, err := tracked(t, t.TempDir(), dataDir).Claim(t.Context(), History{}); err != nil {
					t.Fatal(err)
				}
			}
			if _, err := d.Claim(t.Context(), c.history); c.accepted && err != nil || !c.accepted && !errors.Is(err, ErrNoTarget) {
				t.Fatalf("got %v, want accepted = %v, and ErrNoTarget on rejection", err, c.accepted)
			}
			// The operator can always select the directory.
			if err := os.WriteFile(filepath.Join(path, Marker), nil, 0o600); err != nil {
				t.Fatal(err)
			}
			if _, err := d.Claim(t.Context(), c.history); err != nil {
				t.Fatal(err)
			}
		})
	}
}
