package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/tools/dev/testenv"
)

// onFullDisk runs a test against a simulated full disk and against a real file system, which needs the permission to
// mount one. dir is empty for the simulation.
func onFullDisk(t *testing.T, test func(t *testing.T, dir string)) {
	t.Run("simulated", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) { test(t, "") })
	})
	t.Run("tmpfs", func(t *testing.T) {
		testenv.Slow(t)
		testenv.Require(t, testenv.CanMount())
		synctest.Test(t, func(t *testing.T) { test(t, smallDisk(t)) })
	})
}

// smallDisk mounts a 4 MiB tmpfs. The WAL takes 1 MiB of it.
func smallDisk(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "size=4m"); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := syscall.Unmount(dir, 0); err != nil {
			t.Errorf("unmount: %v", err)
		}
	})
	return dir
}

// fillDisk fills the file system and returns a function that frees the space.
func fillDisk(t *testing.T, dir string) (free func()) {
	t.Helper()
	path := filepath.Join(dir, "filler")
	f, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	for size := 64 << 10; size > 0; {
		if _, err := f.Write(make([]byte, size)); err != nil {
			if !errors.Is(err, syscall.ENOSPC) {
				t.Fatalf("Write: got %v, want ENOSPC", err)
			}
			size /= 2
		}
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
	return func() {
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
	}
}

// proposeUntil creates tenants until a proposal fails. It returns the number of the failed tenant and the error.
func proposeUntil(t *testing.T, n *Node, from int) (int, error) {
	t.Helper()
	for i := from; i < from+10000; i++ {
		c := statetest.NewTenant(fmt.Sprintf("ten-%d", i))
		c.Tenant.Name += strings.Repeat("x", 2000)
		if _, err := n.Propose(testContext(t), c); err != nil {
			return i, err
		}
	}
	t.Fatal("the disk never got full")
	return 0, nil
}

// assertRecovers checks that a node resumes writing without a restart once disk space is freed, and that no
// acknowledged write is lost, even after a restart.
func assertRecovers(t *testing.T, n *Node, acknowledged int) {
	t.Helper()
	eventually(t, "writes work again", func() bool {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		_, err := n.Propose(ctx, command.LeaseUsage{Key: statetest.KeyID("apple", 3), Count: 1})
		return err == nil
	})
	eventually(t, "the node is healthy", func() bool { return n.Status().Healthy })
	index, digest := n.Digest()
	mustClose(t, n)
	cfg := n.cfg
	cfg.wrapStores = nil
	n = mustOpen(t, cfg)
	if i, d := n.Digest(); i != index || d != digest {
		t.Fatalf("index %d and digest %x after the restart, not %d and %x", i, d, index, digest)
	}
	for i := range acknowledged {
		if n.View().Tenant(fmt.Sprintf("ten-%d", i)).Record() == nil {
			t.Fatalf("tenant %d was acknowledged and is gone", i)
		}
	}
}

func assertReadsWork(t *testing.T, n *Node) {
	t.Helper()
	if n.View().Tenant("ten-a").Context("apple") == nil {
		t.Fatal("a read failed")
	}
}

// TestDiskFull checks that a full disk fails writes but not reads, and that the node recovers.
func TestDiskFull(t *testing.T) {
	onFullDisk(t, func(t *testing.T, dir string) {
		mounted := dir != ""
		if !mounted {
			dir = t.TempDir()
		}
		cfg := testConfig(t, filepath.Join(dir, "raft"))
		cfg.Log = nil
		var full atomic.Bool
		if !mounted {
			cfg.wrapStores = noSpaceWhile(&full)
		}
		n := mustOpen(t, cfg)
		mustPropose(t, n, statetest.Seed()...)
		free := func() { full.Store(false) }
		if mounted {
			free = fillDisk(t, dir)
		} else {
			full.Store(true)
		}
		acknowledged, err := proposeUntil(t, n, 0)
		if !errors.Is(err, fault.LedgerUnavailable) || !errors.Is(err, syscall.ENOSPC) {
			t.Fatalf("got %v, want LedgerUnavailable and ENOSPC", err)
		}
		assertReadsWork(t, n)
		eventually(t, "the status shows it", func() bool { return !n.Status().Healthy })
		if _, err := n.Propose(testContext(t), statetest.NewTenant("ten-z")); !errors.Is(err, fault.LedgerUnavailable) {
			t.Fatalf("Propose: got %v, want LedgerUnavailable", err)
		}
		free()
		assertRecovers(t, n, acknowledged)
	})
}

func noSpaceWhile(full *atomic.Bool) func(raft.LogStore, raft.StableStore) (raft.LogStore, raft.StableStore) {
	fail := func() error {
		if full.Load() {
			return &os.PathError{Op: "write", Path: databaseFile, Err: syscall.ENOSPC}
		}
		return nil
	}
	return func(l raft.LogStore, s raft.StableStore) (raft.LogStore, raft.StableStore) {
		return &faultyLogs{l, func(next func() error) error {
			if err := fail(); err != nil {
				return err
			}
			return next()
		}}, &failingStable{s, fail}
	}
}

// TestNoWriteSucceeds simulates a disk too full to save even the term, which Raft by default treats as fatal.
func TestNoWriteSucceeds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var full atomic.Bool
		cfg := testConfig(t, t.TempDir())
		cfg.Log = nil
		cfg.wrapStores = noSpaceWhile(&full)
		n := mustOpen(t, cfg)
		mustPropose(t, n, statetest.Seed()...)
		full.Store(true)
		acknowledged, err := proposeUntil(t, n, 0)
		if acknowledged != 0 || !errors.Is(err, fault.LedgerUnavailable) || !errors.Is(err, syscall.ENOSPC) {
			t.Fatalf("got %d acknowledged writes, %v, want 0 and LedgerUnavailable wrapping ENOSPC", acknowledged, err)
		}
		eventually(t, "the node says that no term can be saved", func() bool {
			return strings.Contains(n.Status().Reason, "cannot save its term")
		})
		assertReadsWork(t, n)
		ctx, cancel := context.WithTimeout(context.Background(), 20*time.Millisecond)
		defer cancel()
		if _, err := n.Propose(ctx, statetest.NewTenant("ten-z")); !errors.Is(err, fault.LedgerUnavailable) {
			t.Fatalf("Propose: got %v, want LedgerUnavailable", err)
		}
		full.Store(false)
		assertRecovers(t, n, acknowledged)
	})
}

// TestCloseOnAFullDisk checks that a node can be closed while it waits for disk space.
func TestCloseOnAFullDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var full atomic.Bool
		cfg := testConfig(t, t.TempDir())
		cfg.Log = nil
		cfg.wrapStores = noSpaceWhile(&full)
		n := mustOpen(t, cfg)
		mustPropose(t, n, statetest.Seed()...)
		full.Store(true)
		if _, err := n.Propose(testContext(t), statetest.NewTenant("ten-z")); !errors.Is(err, fault.LedgerUnavailable) {
			t.Fatalf("Propose: got %v, want LedgerUnavailable", err)
		}
		eventually(t, "Raft waits for space", func() bool { return n.storage.WriteError() != nil })
		mustClose(t, n)
		cfg.wrapStores = nil
		mustOpen(t, cfg)
	})
}

// TestOpenOnAFullDisk checks that Open fails on a full disk without leaving a partially created log.
func TestOpenOnAFullDisk(t *testing.T) {
	onFullDisk(t, func(t *testing.T, dir string) {
		mounted := dir != ""
		var free func()
		if mounted {
			free = fillDisk(t, dir)
		} else {
			// Simulate a full disk by linking one of the new log's files to /dev/full.
			dir = t.TempDir()
			path := filepath.Join(dir, "raft", markFile+".new")
			if err := errors.Join(os.Mkdir(filepath.Dir(path), 0o700), os.Symlink("/dev/full", path)); err != nil {
				t.Fatal(err)
			}
			free = func() {
				if err := os.RemoveAll(path); err != nil { // the failed write may have removed it
					t.Fatal(err)
				}
			}
		}
		cfg := testConfig(t, filepath.Join(dir, "raft"))
		if err := openFails(t, cfg); !errors.Is(err, syscall.ENOSPC) {
			t.Fatalf("Open: got %v, want ENOSPC", err)
		}
		free()
		mustPropose(t, mustOpen(t, cfg), statetest.Seed()...)
	})
}
