package cluster

import (
	"bytes"
	"errors"
	"testing"
	"testing/synctest"

	"cryptoserve/cluster/state/statetest"
	"cryptoserve/cluster/storage"
	"cryptoserve/engine/sensitive"
)

func secondStorageKey() sensitive.Bytes { return sensitive.New(bytes.Repeat([]byte{8}, 32)) }

// Once a node's disk is re-encrypted under a newer master key, only that key may open it.
func TestReencryptedDiskNeedsItsKey(t *testing.T) {
	cfg := testConfig(t, t.TempDir())
	n := mustOpen(t, cfg)
	mustPropose(t, n, statetest.Seed()...)
	for range 2 {
		if err := n.Cover(testContext(t), 2, secondStorageKey()); err != nil {
			t.Fatal(err)
		}
	}
	digest := n.View().Digest()
	mustClose(t, n)
	if n, err := Open(testContext(t), cfg); !errors.Is(err, storage.ErrNoOuterKey) {
		if err == nil {
			mustClose(t, n)
		}
		t.Fatalf("without the key: %v", err)
	}
	cfg.Covers = map[uint32]sensitive.Bytes{2: secondStorageKey()}
	n = mustOpen(t, cfg)
	if n.View().Digest() != digest {
		t.Error("the state is another one")
	}
	mustPropose(t, n, statetest.NewContext("ten-a", "later", statetest.KeyID("later", 1)))
	if reencrypted, err := n.storage.EncryptedUnder(2); err != nil || !reencrypted {
		t.Errorf("it writes without the cover after a start: %v", err)
	}
	if err := n.Cover(testContext(t), 3, sensitive.New(bytes.Repeat([]byte{9}, 32))); err != nil {
		t.Fatal(err)
	}
}

// A joining node has only the first master key, but must be able to receive snapshots and entries from nodes with
// re-encrypted disks.
func TestJoinWithoutOuterKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newTestCluster(t, 2)
		for _, n := range g.nodes {
			if err := n.Cover(testContext(t), 2, secondStorageKey()); err != nil {
				t.Fatal(err)
			}
		}
		fresh := g.join(3)
		g.awaitVoters(3)
		g.assertEqualDigests()
		if fresh.storage.Newest() != nil {
			t.Fatal("it was not empty")
		}
		if err := fresh.Cover(testContext(t), 2, secondStorageKey()); err != nil {
			t.Fatal(err)
		}
		g.assertEqualDigests()
	})
}
