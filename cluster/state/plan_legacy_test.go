package state

import (
	"slices"
	"strings"
	"testing"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/record/keys"
)

// lostReimport returns a state with imported keys, and a backup that has destroyed their master key and imported it again
// with the key "again".
func lostReimport(t *testing.T, again keys.LegacyKey, current ...keys.LegacyKey) (*memdb.MemDB, *Backup) {
	t.Helper()
	db := stampedWorld(t)
	mustApply(t, db, statetest.NewContext("ten-a", "other", statetest.KeyID("other", 1)))
	lost, old := db.Snapshot(), tenantA(db).LegacyMaster(1)
	edit(db, func(txn *memdb.Txn) {
		for i := range current {
			putLegacy(txn, &current[i])
		}
	})
	edit(lost, func(txn *memdb.Txn) {
		dropLegacy(txn, "ten-a", 1)
		eraseLegacyMaster(txn, old, "ten-a")
		master := *old
		master.Number, master.CreatedAt, again.Master = 2, old.CreatedAt+1, 2
		put(txn, tableMasters, &master)
		putLegacy(txn, &again)
	})
	return db, takeBackup(t, lost)
}

func upstreamVersion(context, id string) keys.LegacyKey {
	return statetest.NewLegacy("ten-a", context, id, 1).Keys[0]
}

func TestInvariant10MoveOfImportedKeyOnDisk(t *testing.T) {
	for _, context := range []string{statetest.Orchard, "other"} {
		memory, b := lostReimport(t, upstreamVersion(context, "old"), upstreamVersion(statetest.Orchard, "old"))
		disk, _, _ := restarted(t, snapshotFrames(t, NewView(memory, 0), 1), nil, nil)
		if len(NewView(disk, 0).LegacyKeysInMemory()) != 0 {
			t.Fatal("the key is not on disk")
		}
		for range 2 {
			memory, disk = restoredDB(t, b, memory), restoredDB(t, b, disk)
		}
		if k := tenantA(disk).LegacyKey("old"); k == nil || k.Master != 2 || k.Context != context {
			t.Fatalf("%s: the moved key is %+v", context, k)
		}
		if k := tenantA(disk).LegacyKey("old~1"); (k != nil && k.Master == 1) != (context == "other") {
			t.Errorf("%s: the replaced key is %+v", context, k)
		}
		for _, master := range []uint32{1, 2} {
			m, d := memory.Snapshot(), disk.Snapshot()
			for _, db := range []*memdb.MemDB{m, d} {
				edit(db, func(txn *memdb.Txn) { dropLegacy(txn, "ten-a", master) })
			}
			if k := tenantA(d).LegacyKey("old"); (k == nil) != (master == 2) {
				t.Errorf("%s: without master key %d, the key is %+v", context, master, k)
			}
			if NewView(m, 0).Digest() != NewView(d, 0).Digest() {
				t.Errorf("%s: without master key %d, the digests differ", context, master)
			}
		}
	}
}

// The destruction of the earlier import can be canceled, so its keys must last until then.
func TestInvariant06MoveOverwritesNoImportedKey(t *testing.T) {
	var full []keys.LegacyKey
	for _, id := range keys.LegacyIDs("old") {
		k := upstreamVersion(statetest.Orchard, id)
		k.OriginalTenant = id
		full = append(full, k)
	}
	pair := full[0]
	pair.Algorithm, pair.Sealed = algs.AES256GCMMLKEM768, statetest.Fill(60, 1)
	for name, current := range map[string][]keys.LegacyKey{"no free ID": full, "key pair": {pair}} {
		db, b := lostReimport(t, upstreamVersion("other", "old"), current...)
		after := slices.Collect(tenantA(restoredDB(t, b, db)).LegacyKeys())
		if !slices.ContainsFunc(after, func(k *keys.LegacyKey) bool { return sameLegacyKey(k, &current[0]) }) {
			t.Errorf("%s: the current key is lost", name)
		}
	}
}

func TestRestoreReportsKeyPairWithTakenID(t *testing.T) {
	current := upstreamVersion(statetest.Orchard, "old")
	current.Algorithm, current.Sealed = algs.AES256GCMMLKEM768, statetest.Fill(60, 1)
	for context, want := range map[string]int{statetest.Orchard: 0, "other": 1} {
		pair := current
		pair.Context, pair.Sealed = context, statetest.Fill(60, 1)
		pair.Sealed[59]++
		db, later := lostReimport(t, pair, current)
		fork := db.Snapshot()
		edit(fork, func(txn *memdb.Txn) { putLegacy(txn, &pair) })
		for name, b := range map[string]*Backup{"later import": later, "same import": takeBackup(t, fork)} {
			for restores, state := range []*memdb.MemDB{db, restoredDB(t, b, db)} {
				skipped := strings.Join(mustPlan(b, NewView(state, 60)).Skipped.Lines, "; ")
				if strings.Count(skipped, "another imported key has its ID") != want {
					t.Errorf("%s, %s, after %d restores: the plan skips %q", context, name, restores, skipped)
				}
			}
		}
	}
}
