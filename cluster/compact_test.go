package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"cryptoserve/cluster/state"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/cluster/storage"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// rareSalt is a recognizable salt that will not occur by accident.
var rareSalt = []byte("salt of a version to be destroyed"[:keys.SaltBytes])

// TestCompactHonorsContext checks that Compact can be canceled while it waits for another snapshot to finish.
func TestCompactHonorsContext(t *testing.T) {
	n := mustOpen(t, testConfig(t, t.TempDir()))
	release, err := n.lockSnapshots(testContext(t))
	if err != nil {
		t.Fatal(err)
	}
	defer release()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := n.Compact(ctx); err != nil {
		t.Errorf("there is nothing to remove: %v", err)
	}
	n.fsm.pendingPurges.Add(1)
	if err := n.Compact(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("it does not tell that keys are left: %v", err)
	}
}

func prepareDestruction(t *testing.T, n *Node) {
	t.Helper()
	first := statetest.NewContext("ten-a", "doomed", statetest.KeyID("doomed", 1))
	first.Version.Salt = rareSalt
	mustPropose(t, n,
		first, command.RotateContext{Version: statetest.NewVersion("ten-a", "doomed", 2, statetest.KeyID("doomed", 2))},
		command.ScheduleDestruction{Tenant: "ten-a", Key: statetest.KeyID("doomed", 1), At: 5000, Wait: 1000, Reason: "old"},
	)
}

func shred(t *testing.T, n *Node) {
	t.Helper()
	mustPropose(t, n, command.DestroyVersion{Tenant: "ten-a", Key: statetest.KeyID("doomed", 1), At: 6000})
}

// secretFinder searches the decrypted Raft log and snapshots of a node for a byte string.
type secretFinder struct {
	t    *testing.T
	dir  string
	keys *storage.Keys
}

func newSecretFinder(t *testing.T, cfg Config) secretFinder {
	t.Helper()
	keys, err := storage.NewKeys(cfg.StorageKey, cfg.ClusterID)
	if err != nil {
		t.Fatal(err)
	}
	return secretFinder{t, cfg.Dir, keys}
}

// inLog returns the log entries of a running node that contain text.
func (f secretFinder) inLog(n *Node, text []byte) (found []string) {
	f.t.Helper()
	first, err := n.storage.Logs().FirstIndex()
	if err != nil {
		f.t.Fatal(err)
	}
	last, err := n.storage.Logs().LastIndex()
	if err != nil {
		f.t.Fatal(err)
	}
	for i := first; i <= last; i++ {
		var l raft.Log
		if err := n.storage.Logs().GetLog(i, &l); err != nil {
			f.t.Fatal(err)
		}
		if l.Type != raft.LogCommand {
			continue
		}
		plain, err := f.keys.OpenCommand(l.Data)
		if err != nil {
			f.t.Fatal(err)
		}
		if bytes.Contains(plain, text) {
			found = append(found, fmt.Sprintf("log entry %d", i))
		}
	}
	return found
}

// inSnapshots returns the snapshots, including incomplete ones, that contain text.
func (f secretFinder) inSnapshots(text []byte) (found []string) {
	f.t.Helper()
	files, err := filepath.Glob(filepath.Join(f.dir, snapshotsDir, "*", "state.bin"))
	if err != nil {
		f.t.Fatal(err)
	}
	for _, path := range files {
		b, err := os.ReadFile(path)
		if err != nil {
			f.t.Fatal(err)
		}
		txn := state.New().Txn(true)
		_, err = f.keys.ReadSnapshot(bytes.NewReader(b), func(plain []byte) (uint64, error) {
			if bytes.Contains(plain, text) {
				found = append(found, "snapshot "+filepath.Base(filepath.Dir(path)))
			}
			return state.DecodeItems(txn, plain)
		})
		if err != nil {
			f.t.Fatal(err)
		}
	}
	return found
}

// blobs returns the encrypted form of the log entries that contain rareSalt.
func (f secretFinder) blobs(n *Node) (list [][]byte) {
	f.t.Helper()
	last, err := n.storage.Logs().LastIndex()
	if err != nil {
		f.t.Fatal(err)
	}
	for i := uint64(1); i <= last; i++ {
		var l raft.Log
		if err := n.storage.Logs().GetLog(i, &l); err == nil && l.Type == raft.LogCommand {
			if plain, err := f.keys.OpenCommand(l.Data); err == nil && bytes.Contains(plain, rareSalt) {
				list = append(list, l.Data)
			}
		}
	}
	return list
}

// TestCompactRemovesASalt checks that compaction removes the salt of a destroyed key version from the log and the
// snapshots, and that the encrypted entry that contained it is nowhere in the database file.
func TestCompactRemovesASalt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := testConfig(t, t.TempDir())
		n := mustOpen(t, cfg)
		f := newSecretFinder(t, cfg)
		mustPropose(t, n, statetest.Seed()...)
		prepareDestruction(t, n)
		if err := n.Snapshot(); err != nil { // this snapshot contains the salt
			t.Fatal(err)
		}
		shred(t, n)
		sealed := f.blobs(n)
		if len(sealed) != 1 || len(f.inLog(n, rareSalt)) != 1 || len(f.inSnapshots(rareSalt)) != 1 {
			t.Fatalf("before: %d entries, %v, %v", len(sealed), f.inLog(n, rareSalt), f.inSnapshots(rareSalt))
		}
		index, digest := n.Digest()

		if err := n.Compact(testContext(t)); err != nil {
			t.Fatal(err)
		}
		if at := append(f.inLog(n, rareSalt), f.inSnapshots(rareSalt)...); len(at) > 0 {
			t.Errorf("the salt stands in %v", at)
		}
		if bytes.Contains(databaseBytes(t, cfg.Dir), sealed[0]) {
			t.Error("a free page of the database holds the entry that brought the salt")
		}
		if got := n.raft.ReloadableConfig().TrailingLogs; got != defaultTrailingLogs {
			t.Errorf("the log is kept %d entries long from now on", got)
		}

		mustPropose(t, n, statetest.NewTenant("ten-later"))
		mustClose(t, n)
		again := mustOpen(t, cfg)
		if v := again.View().Tenant("ten-a").Version(statetest.KeyID("doomed", 1)); v == nil || v.State != keys.Destroyed || len(v.Salt) != 0 {
			t.Errorf("after a restart: %+v", v)
		}
		if again.View().Tenant("ten-later").Record() == nil {
			t.Error("what came after the compaction is gone")
		}
		if i, d := again.Digest(); i <= index || d == digest {
			t.Errorf("index %d, digest as before: %v", i, d == digest)
		}
	})
}

// TestCompactOnlyWhenKeysWereRemoved checks that Compact is a no-op unless key material was destroyed, and that a
// pending compaction survives a restart.
func TestCompactOnlyWhenKeysWereRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := testConfig(t, t.TempDir())
		cfg.TrailingLogs = 1000
		n := mustOpen(t, cfg)
		f := newSecretFinder(t, cfg)
		snapshots := func() int {
			list, err := filepath.Glob(filepath.Join(cfg.Dir, snapshotsDir, "*"))
			if err != nil {
				t.Fatal(err)
			}
			return len(list)
		}
		mustPropose(t, n, statetest.Seed()...)
		prepareDestruction(t, n)
		if err := n.Compact(testContext(t)); err != nil || snapshots() != 0 {
			t.Errorf("nothing was destroyed: %v, %d snapshots", err, snapshots())
		}
		// A rejected command must not trigger compaction.
		if _, err := n.Propose(testContext(t), command.DestroyVersion{Tenant: "ten-a", Key: statetest.KeyID("doomed", 1), At: 5999}); err == nil {
			t.Fatal("destroyed before its time")
		}
		if err := n.Compact(testContext(t)); err != nil || snapshots() != 0 {
			t.Errorf("a destruction was refused: %v, %d snapshots", err, snapshots())
		}
		shred(t, n)
		// An ordinary snapshot keeps trailing log entries, which are not replayed on restart.
		if err := n.Snapshot(); err != nil {
			t.Fatal(err)
		}
		unfinished := filepath.Join(cfg.Dir, snapshotsDir, "9-99-9.tmp")
		if err := os.Mkdir(unfinished, 0o700); err != nil {
			t.Fatal(err)
		}
		mustClose(t, n)
		n = mustOpen(t, cfg)
		if _, err := os.Stat(unfinished); !os.IsNotExist(err) {
			t.Errorf("an unfinished snapshot stays: %v", err)
		}
		if len(f.inLog(n, rareSalt)) != 1 {
			t.Fatal("the entry is gone already")
		}
		if err := n.Compact(testContext(t)); err != nil {
			t.Fatal(err)
		}
		if at := append(f.inLog(n, rareSalt), f.inSnapshots(rareSalt)...); len(at) > 0 {
			t.Errorf("after a restart the salt stands in %v", at)
		}
		mustClose(t, n)
		n = mustOpen(t, cfg)
		if n.fsm.pendingPurges.Load() != 0 {
			t.Error("a start after a compaction compacts again")
		}
	})
}

// TestCompactAfterTenantDeletion checks that compaction removes a deleted tenant's keys, although they were not
// destroyed individually.
func TestCompactAfterTenantDeletion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := testConfig(t, t.TempDir())
		n := mustOpen(t, cfg)
		f := newSecretFinder(t, cfg)
		mustPropose(t, n, statetest.Seed()...)
		first := statetest.NewContext("ten-a", "doomed", statetest.KeyID("doomed", 1))
		first.Version.Salt = rareSalt
		mustPropose(t, n, first, command.ScheduleTenantDeletion{Tenant: "ten-a", At: 5, Wait: 5}, command.DeleteTenant{Tenant: "ten-a", At: 10})
		if err := n.Compact(testContext(t)); err != nil {
			t.Fatal(err)
		}
		if at := append(f.inLog(n, rareSalt), f.inSnapshots(rareSalt)...); len(at) > 0 {
			t.Errorf("the salt stands in %v", at)
		}
	})
}

// TestCompactDuringWrites checks that no write acknowledged during compaction is lost.
func TestCompactDuringWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := testConfig(t, t.TempDir())
		n := mustOpen(t, cfg)
		mustPropose(t, n, statetest.Seed()...)
		prepareDestruction(t, n)
		shred(t, n)
		const writers, each = 4, 40
		var all sync.WaitGroup
		for w := range writers {
			all.Go(func() {
				for i := range each {
					c := statetest.NewTenant(fmt.Sprintf("w%d-%d", w, i))
					c.Tenant.Name += strings.Repeat("x", 3000)
					if _, err := n.Propose(testContext(t), c); err != nil {
						t.Error(err)
					}
				}
			})
		}
		for range 5 {
			mustPropose(t, n, statetest.LeaseOne) // with the fake clock stopped, snapshots at the same index would share a name
			n.fsm.pendingPurges.Add(1)
			if err := n.Compact(testContext(t)); err != nil {
				t.Error(err)
			}
		}
		all.Wait()
		mustClose(t, n)
		n = mustOpen(t, cfg)
		for w := range writers {
			for i := range each {
				if r := n.View().Tenant(fmt.Sprintf("w%d-%d", w, i)).Record(); r == nil || r.Status != entity.Enabled {
					t.Errorf("tenant %d of writer %d is gone", i, w)
				}
			}
		}
	})
}

// A follower that installs a snapshot loses its lease, so a purge must not send one to a follower that lags slightly.
func TestCompactLetsFollowersCatchUp(t *testing.T) {
	withFaultyCluster(t, func(t *testing.T, g faultyCluster) {
		leader, lagging := g.leader(), g.follower()
		loads := lagging.fsm.snapshotLoads.Load()

		g.of(lagging).syncTime.Store(int64(200 * time.Millisecond))
		mustPropose(t, leader, statetest.LeaseOne, statetest.LeaseOne, statetest.LeaseOne, statetest.LeaseOne)

		leader.fsm.pendingPurges.Add(1)
		if err := leader.Compact(testContext(t)); err != nil {
			t.Fatal(err)
		}

		g.requireLeases(3 * time.Second)
		if lagging.fsm.snapshotLoads.Load() != loads {
			t.Error("the follower had to install a snapshot")
		}
	})
}
