package cluster

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"cryptoserve/cluster/state"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/cluster/storage"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/sensitive"
	"cryptoserve/tools/dev/testenv"
)

// importedKeys is the number of keys that importMany imports. They take 2.4 MB, or 37 snapshot frames.
const importedKeys = 2 * offloadMinKeys

func importedID(i int) string { return fmt.Sprintf("old-%06d", i) }

// importMany creates a tenant and imports importedKeys keys into it.
func importMany(t testing.TB, n *Node) {
	t.Helper()
	first := statetest.NewLegacy("ten-c", statetest.Orchard, "the-first", 3)
	first.Masters, first.Import = []keys.LegacyMaster{statetest.NewMaster("ten-c", 3)}, statetest.ImportHSM
	mustPropose(t, n, statetest.NewTenant("ten-c"), statetest.NewContext("ten-c", statetest.Orchard, statetest.OrchardKey(3, 2)),
		statetest.HSMImport("ten-c", statetest.ImportHSM, 1, statetest.ExpiryTime), first)
	for first := 0; first < importedKeys; first += 100 {
		c := command.ImportLegacy{Tenant: "ten-c"}
		for i := range 100 {
			k := statetest.NewLegacy("ten-c", statetest.Orchard, importedID(first+i), 3).Keys[0]
			k.Algorithm, k.Sealed = algs.AES256GCMMLKEM768, statetest.Fill(1100, byte(i))
			c.Keys = append(c.Keys, k)
		}
		mustPropose(t, n, c)
	}
}

func nodeWithImportedKeys(t testing.TB, cfg Config) *Node {
	t.Helper()
	n := mustOpen(t, cfg)
	mustPropose(t, n, newestCluster())
	importMany(t, n)
	return n
}

// awaitOffload waits until nearly all imported keys are offloaded to disk, then looks up a sample of them.
func awaitOffload(t testing.TB, n *Node) {
	t.Helper()
	eventually(t, "imported keys leave the memory", func() bool { return len(n.View().LegacyKeysInMemory()) < 200 })
	a := n.View().Tenant("ten-c")
	for _, i := range []int{0, 1, importedKeys / 2, importedKeys - 1} {
		if k := a.LegacyKey(importedID(i)); k == nil || k.Sealed[0] != statetest.Fill(1, byte(i%100))[0] {
			t.Fatalf("key %d: %+v", i, k)
		}
	}
	if n.View().CountLegacyKeys() != importedKeys+1 || a.LegacyKey("old-0") != nil {
		t.Fatalf("%d keys", n.View().CountLegacyKeys())
	}
}

// diskKeySnapshotDir returns the directory of the snapshot that holds the offloaded keys.
func diskKeySnapshotDir(t testing.TB, cfg Config) string {
	t.Helper()
	found, err := filepath.Glob(filepath.Join(cfg.Dir, "snapshots", "*", "shelf"))
	if err != nil || len(found) == 0 {
		t.Fatalf("shelf paths: got %v, %v, want at least one", found, err)
	}
	return filepath.Dir(found[len(found)-1])
}

// TestImportedKeysOnDisk checks that imported keys are offloaded automatically and stay on disk after a restart, with
// or without the index from the previous run.
func TestImportedKeysOnDisk(t *testing.T) {
	testenv.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		cfg := testConfig(t, t.TempDir())
		n := nodeWithImportedKeys(t, cfg)
		digest, epoch := n.View().Digest(), n.Epoch()
		awaitOffload(t, n)
		if n.View().Digest() != digest {
			t.Fatal("the state is another one")
		}
		if n.Epoch() == epoch {
			t.Error("who keeps a view keeps the keys in memory")
		}
		for _, before := range []func() error{
			func() error { return nil },
			func() error { return os.Remove(filepath.Join(diskKeySnapshotDir(t, cfg), "shelf")) },
			func() error { return flipIn(filepath.Join(diskKeySnapshotDir(t, cfg), "shelf"), 100) },
		} {
			mustClose(t, n)
			if err := before(); err != nil {
				t.Fatal(err)
			}
			n = mustOpen(t, cfg)
			awaitOffload(t, n)
			if n.View().Digest() != digest {
				t.Fatal("the state is another one after a start")
			}
		}
		// Destroyed keys must also be removed from disk.
		mustPropose(t, n, command.DestroyLegacy{Tenant: "ten-c", Master: 3, At: 1 << 50, Reason: "over"})
		if n.View().CountLegacyKeys() != 0 {
			t.Fatalf("%d keys", n.View().CountLegacyKeys())
		}
		n.fsm.markedViews.add(n.View())
		if err := n.Compact(testContext(t)); err != nil {
			t.Fatal(err)
		}
		if n.View().HasDiskKeys() || len(n.fsm.markedViews.views) > 0 {
			t.Error("there are keys on the disk, or something holds the file where they were")
		}
	})
}

// TestSmallImportsShareASnapshot checks that the offloaded keys are rewritten only after many new imports, or once
// imports have paused.
func TestSmallImportsShareASnapshot(t *testing.T) {
	testenv.Slow(t)
	testenv.HeavyUnderRace(t)
	synctest.Test(t, func(t *testing.T) {
		n := nodeWithImportedKeys(t, testConfig(t, t.TempDir()))
		bring := func(name string, keys int) {
			for first := 0; first < keys; first += 500 {
				c := command.ImportLegacy{Tenant: "ten-c"}
				for i := range 500 {
					c.Keys = append(c.Keys, statetest.NewLegacy("ten-c", statetest.Orchard, fmt.Sprintf("%s-%06d", name, first+i), 3).Keys[0])
				}
				mustPropose(t, n, c)
			}
		}
		bring("many", 10_000)
		time.Sleep(time.Minute)
		last := n.raft.Stats()["last_snapshot_index"]
		bring("more", offloadMinKeys)
		time.Sleep(offloadIdleDelay / 2)
		if now := n.raft.Stats()["last_snapshot_index"]; now != last {
			t.Error("all keys were written again for a few")
		}
		time.Sleep(offloadIdleDelay)
		if now := n.raft.Stats()["last_snapshot_index"]; now == last || n.fsm.newLegacyKeys.Load() != 0 {
			t.Error("the few stay in memory")
		}
	})
}

// TestNoSnapshotWithoutNeed checks that imported keys that have since been destroyed do not trigger a snapshot.
func TestNoSnapshotWithoutNeed(t *testing.T) {
	testenv.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		cfg := testConfig(t, t.TempDir())
		n := nodeWithImportedKeys(t, cfg)
		mustPropose(t, n, command.DestroyLegacy{Tenant: "ten-c", Master: 3, At: 1 << 50, Reason: "over"})
		time.Sleep(time.Minute)
		first := n.raft.Stats()["last_snapshot_index"]
		mustPropose(t, n, command.LeaseUsage{Key: statetest.OrchardKey(3, 2), Count: 1})
		time.Sleep(time.Minute)
		if again := n.raft.Stats()["last_snapshot_index"]; first == "0" || again != first {
			t.Errorf("snapshots at %s and %s", first, again)
		}
	})
}

func flipIn(path string, at int) error {
	b, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	b[at] ^= 1
	return os.WriteFile(path, b, 0o600)
}

// TestInvariant02FlippedByteOfAnImportedKey corrupts an offloaded key. Startup does not read the key, but the node must
// soon report the corrupt snapshot and stop.
func TestInvariant02FlippedByteOfAnImportedKey(t *testing.T) {
	testenv.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		cfg := testConfig(t, t.TempDir())
		n := nodeWithImportedKeys(t, cfg)
		awaitOffload(t, n)
		mustClose(t, n)
		folder := diskKeySnapshotDir(t, cfg)
		if err := flipIn(filepath.Join(folder, "state.bin"), 1<<20); err != nil {
			t.Fatal(err)
		}
		n, err := Open(testContext(t), cfg)
		if err == nil {
			select {
			case err = <-n.Failed():
			case <-time.After(time.Minute):
				t.Fatal("nobody noticed")
			}
			if _, err := n.Propose(testContext(t), command.LeaseUsage{Key: statetest.OrchardKey(3, 2), Count: 1}); err == nil {
				t.Error("it goes on")
			}
			mustClose(t, n)
		}
		if !errors.Is(err, storage.ErrDamaged) || !strings.Contains(err.Error(), filepath.Base(folder)) {
			t.Fatalf("got %v, want storage.ErrDamaged containing %q", err, filepath.Base(folder))
		}
	})
}

// TestBackupOfImportedKeys reads and restores a backup with more imported keys than a node keeps in memory.
func TestBackupOfImportedKeys(t *testing.T) {
	testenv.Slow(t)
	testenv.HeavyUnderRace(t)
	synctest.Test(t, func(t *testing.T) {
		n := nodeWithImportedKeys(t, testConfig(t, t.TempDir()))
		awaitOffload(t, n)
		digest := n.View().Digest()
		b, err := n.Backup()
		if err != nil {
			t.Fatal(err)
		}
		var file bytes.Buffer
		if err := b.Write(&file); err != nil {
			t.Fatal(err)
		}
		read, err := n.ReadBackup(&file)
		if err != nil {
			t.Fatal(err)
		}
		if r := read.Report(); r.Digest != digest || r.Found != 0 || len(read.View().LegacyKeysInMemory()) != 0 {
			t.Fatalf("report: got %+v, want digest %x, no problems and no legacy keys in memory", r, digest)
		}
		if plan, err := read.Plan(n.View(), entity.RestoreOptions{At: 99}); err != nil || plan.Added.Count+plan.Changed.Count != 0 {
			t.Errorf("restoring the current state: %+v, %v", plan, err)
		}
		rebuilt := newSite(t, testConfig(t, t.TempDir()))
		defer mustClose(t, rebuilt)
		if err := rebuilt.Rebuild(testContext(t), read, 99); err != nil {
			t.Fatal(err)
		}
		if v := rebuilt.View(); v.CountLegacyKeys() != n.View().CountLegacyKeys() || len(v.LegacyKeysInMemory()) > importedKeys/2 {
			t.Errorf("the rebuilt site has %d imported keys, %d of them in memory", v.CountLegacyKeys(), len(v.LegacyKeysInMemory()))
		}
		awaitOffload(t, n)
	})
}

// TestImportedKeysOfALeader checks that a node that receives a snapshot also leaves the imported keys on disk.
func TestImportedKeysOfALeader(t *testing.T) {
	testenv.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		g := newTestClusterWith(t, 1, func(c *Config) { c.TrailingLogs = 2 })
		importMany(t, g.leader())
		awaitOffload(t, g.leader())
		if err := g.leader().Snapshot(); err != nil {
			t.Fatal(err)
		}
		joined := g.join(2)
		g.awaitVoters(2)
		awaitOffload(t, joined)
		if joined.storage.Newest() != nil || diskKeySnapshotDir(t, joined.cfg) == "" {
			t.Error("it has read the log")
		}
		g.assertEqualDigests()
	})
}

// TestCloseWhileASnapshotIsWritten checks that closing a node does not wait for a large snapshot to finish.
func TestCloseWhileASnapshotIsWritten(t *testing.T) {
	f := testFSM(t)
	closed := make(chan struct{})
	f.closed = closed
	statetest.MustApply(t, f.db, state.Apply, statetest.World()...)
	f.publish(effects{applied: 3})
	s, err := f.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	n := 0
	if err := s.(*fsmSnapshot).items(func([]byte) error {
		if n++; n == 2 {
			close(closed)
		}
		return nil
	}); !errors.Is(err, ErrClosed) || n != 2 {
		t.Errorf("%d records, %v", n, err)
	}
}

// TestImportedKeysUnderANewMasterKey checks that re-encrypting the disk under a new master key also covers the index of
// the offloaded keys.
func TestImportedKeysUnderANewMasterKey(t *testing.T) {
	testenv.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		cfg := testConfig(t, t.TempDir())
		n := nodeWithImportedKeys(t, cfg)
		awaitOffload(t, n)
		digest := n.View().Digest()
		if err := n.Cover(testContext(t), 2, secondStorageKey()); err != nil {
			t.Fatal(err)
		}
		awaitOffload(t, n)
		mustClose(t, n)
		if index, err := os.ReadFile(filepath.Join(diskKeySnapshotDir(t, cfg), "shelf")); err != nil || !bytes.HasPrefix(index, []byte("cscover")) {
			t.Errorf("the index has no cover: %v", err)
		}
		cfg.Covers = map[uint32]sensitive.Bytes{2: secondStorageKey()}
		n = mustOpen(t, cfg)
		awaitOffload(t, n)
		if n.View().Digest() != digest {
			t.Error("the state is another one")
		}
	})
}

func TestSnapshotLoadStopsWhenClosed(t *testing.T) {
	closed := make(chan struct{})
	close(closed)
	f := &fsm{closed: closed}
	var loader storage.RecordLoader = cancelableLoader{fsm: f}
	if _, _, err := loader.LoadFrame(nil); !errors.Is(err, ErrClosed) {
		t.Errorf("got %v, want %v", err, ErrClosed)
	}
}
