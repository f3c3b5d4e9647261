package cluster

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"cryptoserve/cluster/state/statetest"
	"cryptoserve/cluster/storage"
)

// TestInvariant02NothingReadableAtRest searches the contents and names of all files in the data directory for
// plaintext, both while the node runs and after it is closed.
func TestInvariant02NothingReadableAtRest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := testConfig(t, t.TempDir())
		cfg.TrailingLogs = 1
		n := mustOpen(t, cfg)
		mustPropose(t, n, statetest.Seed()...)
		if err := n.Snapshot(); err != nil {
			t.Fatal(err)
		}
		mustPropose(t, n, statetest.NewContext("ten-b", "also-"+statetest.SecretContext, statetest.KeyID("also-"+statetest.SecretContext, 9)))
		running := assertNoPlaintext(t, cfg.Dir)
		mustClose(t, n)
		if closed := assertNoPlaintext(t, cfg.Dir); running != closed+1 { // the tail of the log
			t.Errorf("%d files while it ran, and %d when it was closed", running, closed)
		}
	})
}

// assertNoPlaintext fails the test if any file in dir contains a record name. It returns the number of files.
func assertNoPlaintext(t *testing.T, dir string) (files int) {
	t.Helper()
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		b, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		files++
		for _, name := range []string{statetest.SecretContext, statetest.SecretApplication, "ten-a", "usr-1", "name of", "key_"} {
			if bytes.Contains(b, []byte(name)) || strings.Contains(path, name) {
				t.Errorf("%s holds %q", path, name)
			}
		}
		info, err := d.Info()
		if err != nil {
			return err
		}
		if filepath.Dir(path) == dir && info.Mode().Perm()&0o077 != 0 {
			t.Errorf("%s can be read by others: %v", path, info.Mode())
		}
		return nil
	})
	if err != nil || files < 5 {
		t.Fatalf("%d files, %v", files, err)
	}
	return files
}

func flipFile(path string, at int) error {
	b, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	b[at] ^= 1
	return os.WriteFile(path, b, 0o600)
}

// TestDamagedSnapshotIsNamed checks that the startup error names a corrupt snapshot. Raft itself discards the cause
// when it cannot load one.
func TestDamagedSnapshotIsNamed(t *testing.T) {
	cfg := testConfig(t, t.TempDir())
	cfg.TrailingLogs = 1
	n := mustOpen(t, cfg)
	mustPropose(t, n, statetest.NewCluster(), statetest.NewTenant("ten-a"))
	if err := n.Snapshot(); err != nil {
		t.Fatal(err)
	}
	mustClose(t, n)
	id := n.newestSnapshotID(t)
	state := filepath.Join(snapshotsDir, id, "state.bin")
	meta := filepath.Join(snapshotsDir, id, "meta.json")
	for name, damage := range map[string]func(dir string) error{
		"state.bin":      func(dir string) error { return flipFile(filepath.Join(dir, state), 300) },
		"no state.bin":   func(dir string) error { return os.Remove(filepath.Join(dir, state)) },
		"no meta.json":   func(dir string) error { return os.Remove(filepath.Join(dir, meta)) },
		"cut meta.json":  func(dir string) error { return os.Truncate(filepath.Join(dir, meta), 20) },
		"cut state.bin":  func(dir string) error { return os.Truncate(filepath.Join(dir, state), 20) },
		"another format": func(dir string) error { return flipFile(filepath.Join(dir, state), 7) },
	} {
		t.Run(name, func(t *testing.T) {
			cfg := cfg
			cfg.Dir = copyDir(t, n.cfg.Dir)
			if err := damage(cfg.Dir); err != nil {
				t.Fatal(err)
			}
			if err := openFails(t, cfg); !errors.Is(err, storage.ErrDamaged) || !strings.Contains(err.Error(), "snapshot "+id) {
				t.Fatalf("Open: got %v, want storage.ErrDamaged containing %q", err, "snapshot "+id)
			}
		})
	}
}

// newestSnapshotID returns the name of the newest snapshot of a closed node.
func (n *Node) newestSnapshotID(t testing.TB) string {
	t.Helper()
	list, err := n.storage.Snapshots().List()
	if err != nil || len(list) != 1 {
		t.Fatalf("snapshots: got %v, %v, want exactly one", list, err)
	}
	return list[0].ID
}

// TestNoFallbackToOlderSnapshot checks that startup fails if the newest snapshot is corrupt. Raft by default would load
// an older one.
func TestNoFallbackToOlderSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := testConfig(t, t.TempDir())
		cfg.TrailingLogs = 1000
		n := mustOpen(t, cfg)
		mustPropose(t, n, statetest.NewCluster())
		if err := n.Snapshot(); err != nil {
			t.Fatal(err)
		}
		mustPropose(t, n, statetest.NewTenant("ten-a"))
		if err := n.Snapshot(); err != nil {
			t.Fatal(err)
		}
		mustClose(t, n)
		id := n.newestSnapshotID(t)
		if err := flipFile(filepath.Join(cfg.Dir, snapshotsDir, id, "state.bin"), 100); err != nil {
			t.Fatal(err)
		}
		if err := openFails(t, cfg); !errors.Is(err, storage.ErrDamaged) || !strings.Contains(err.Error(), "snapshot "+id) {
			t.Fatalf("Open: got %v, want storage.ErrDamaged containing %q", err, "snapshot "+id)
		}
	})
}
