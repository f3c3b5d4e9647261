package cluster

import (
	"bytes"
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"cryptoserve/cluster/state/statetest"
	"cryptoserve/cluster/storage"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/sensitive"
	"cryptoserve/tools/dev/testenv"
)

// withKeysOnDisk returns a node whose imported keys are offloaded to disk, and a backup taken before the import.
func withKeysOnDisk(t *testing.T) (n *Node, cfg Config, before *bytes.Buffer) {
	t.Helper()
	cfg, before = testConfig(t, t.TempDir()), new(bytes.Buffer)
	n = mustOpen(t, cfg)
	mustPropose(t, n, newestCluster())
	if _, _, _, err := n.WriteBackup(before); err != nil {
		t.Fatal(err)
	}
	importMany(t, n)
	awaitOffload(t, n)
	n.sleep(testContext(t), time.Minute) // let the node finish reading the keys
	return n, cfg, before
}

func corruptDiskKeys(t *testing.T, cfg Config) {
	t.Helper()
	if err := flipIn(filepath.Join(diskKeySnapshotDir(t, cfg), "state.bin"), 1<<20); err != nil {
		t.Fatal(err)
	}
}

// TestUnreadableDiskKeysFailOperations checks that an unreadable key on disk is never treated as missing. The node must
// stop, and must not back up or snapshot without the key.
func TestUnreadableDiskKeysFailOperations(t *testing.T) {
	testenv.Slow(t)
	testenv.HeavyUnderRace(t)
	for name, use := range map[string]func(t *testing.T, n *Node, before *bytes.Buffer) error{
		"a lookup": func(_ *testing.T, n *Node, _ *bytes.Buffer) error {
			for i := range importedKeys {
				if n.View().Tenant("ten-c").LegacyKey(importedID(i)) == nil && !n.Expired(n.Lease()) {
					return nil
				}
			}
			return n.fsm.failure()
		},
		"a backup": func(_ *testing.T, n *Node, before *bytes.Buffer) error {
			_, _, _, err := n.WriteBackup(before)
			return err
		},
		"a snapshot": func(_ *testing.T, n *Node, _ *bytes.Buffer) error { return n.Snapshot() },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n, cfg, before := withKeysOnDisk(t)
				mustPropose(t, n, command.LeaseUsage{Key: statetest.OrchardKey(3, 2), Count: 1})
				corruptDiskKeys(t, cfg)
				if err := use(t, n, before); err == nil {
					t.Error("it succeeds")
				}
				if err := n.fsm.failure(); !errors.Is(err, storage.ErrDamaged) || !n.Expired(n.Lease()) {
					t.Errorf("the node goes on: %v", err)
				}
			})
		})
	}
}

// TestIndexChoosesNoMasterKey checks that an attacker with access to the disk but not the HSM cannot edit the index to
// have the disk encrypted under an inactive master key.
func TestIndexChoosesNoMasterKey(t *testing.T) {
	testenv.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		n, cfg, _ := withKeysOnDisk(t)
		mustClose(t, n)
		head := binary.BigEndian.AppendUint32([]byte("cscover\x01"), 2)
		if err := os.WriteFile(filepath.Join(diskKeySnapshotDir(t, cfg), "shelf"), append(head, make([]byte, 200)...), 0o600); err != nil {
			t.Fatal(err)
		}
		cfg.Covers = map[uint32]sensitive.Bytes{2: secondStorageKey()}
		n = mustOpen(t, cfg)
		mustPropose(t, n, command.LeaseUsage{Key: statetest.OrchardKey(3, 2), Count: 1})
		if err := n.Snapshot(); err != nil {
			t.Fatal(err)
		}
		mustClose(t, n)
		cfg.Covers = nil
		mustOpen(t, cfg)
	})
}

// TestSnapshotThatCannotBeReadIsDropped checks that an unreadable new snapshot is discarded, so that the next start
// uses the previous snapshot and the log.
func TestSnapshotThatCannotBeReadIsDropped(t *testing.T) {
	testenv.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		n, cfg, _ := withKeysOnDisk(t)
		mustPropose(t, n, command.LeaseUsage{Key: statetest.OrchardKey(3, 2), Count: 1})
		digest := n.View().Digest()
		s, err := n.fsm.Snapshot()
		if err != nil {
			t.Fatal(err)
		}
		broken := diskKeySnapshotDir(t, cfg)
		corruptDiskKeys(t, cfg)
		if err := os.Remove(filepath.Join(broken, "shelf")); err != nil {
			t.Fatal(err)
		}
		if err := n.fsm.offloadKeys(filepath.Base(broken), s.(*fsmSnapshot)); err == nil {
			t.Fatal("it was read")
		}
		mustClose(t, n)
		if n = mustOpen(t, cfg); n.View().Digest() != digest {
			t.Error("another state")
		}
	})
}
