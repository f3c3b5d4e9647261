package state

import (
	"slices"
	"testing"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// hsmKey returns the command that creates HSM-protected key number n with the given blob.
func hsmKey(n int, blob []byte) command.CreateKey {
	c := statetest.NewKey("ten-a", "hsm", "hsm-"+string(rune('a'+n)), statetest.KeyID("hsm", n))
	c.NamedKey.Protection, c.Version.Sealed, c.Version.Wrapped = keys.HSM, nil, blob
	return c
}

func hsmWorld(t *testing.T, protocol uint32) *memdb.MemDB {
	db := worldAtProtocol(t, protocol)
	edit(db, func(txn *memdb.Txn) { // remove the approval rules
		replace(txn, tableTenants, first[entity.Tenant](txn, tableTenants, indexID, "ten-a"),
			func(n *entity.Tenant) { n.Settings = nil })
	})
	mustApply(t, db, statetest.NewContext("ten-a", "hsm", statetest.KeyID("hsm", 100)))
	return db
}

func destroyHSMKey(t *testing.T, db *memdb.MemDB, n int) {
	t.Helper()
	id := statetest.KeyID("hsm", n)
	mustApply(t, db, command.SetVersionState{Tenant: "ten-a", Key: id, State: keys.Deactivated, At: 50},
		statetest.Destruction("ten-a", id), command.DestroyVersion{Tenant: "ten-a", Key: id, At: 5000})
}

func requireRefused(t *testing.T, db *memdb.MemDB, c command.Command, want fault.Kind) {
	t.Helper()
	if out := applyAll(t, db, c)[0]; out.Refused != want {
		t.Fatalf("%T: got %+v, want %v", c, out, want)
	}
}

func deleting(db *memdb.MemDB, blob []byte) bool {
	return slices.ContainsFunc(NewView(db, 0).KeyDeletions(), func(d *keys.Deletion) bool {
		return d.Label == keys.ResidentLabel(blob)
	})
}

var adoptedBlob = keys.AdoptedKey{Store: "pki", URI: "pkcs11:object=ca"}.Blob()

func TestHSMOnlyKeysRequireVersion4(t *testing.T) {
	db, wrapped := hsmWorld(t, 3), statetest.Fill(40, 7)
	requireRefused(t, db, hsmKey(1, keys.NewResident()), fault.Conflict)
	requireRefused(t, db, hsmKey(1, adoptedBlob), fault.Conflict)
	revision := tenantA(db).Record().EffectiveSettings().Revision + 1
	requireRefused(t, db, command.ChangeSettings{
		Tenant: "ten-a", Settings: entity.Settings{Revision: revision, ResidentKeyLimit: 1},
	}, fault.Conflict)
	mustApply(t, db, hsmKey(1, wrapped))
	if destroyHSMKey(t, db, 1); deleting(db, wrapped) {
		t.Error("a deletion record was written before protocol version 4")
	}
}

func TestResidentKeyLimit(t *testing.T) {
	db := hsmWorld(t, 4)
	edit(db, func(txn *memdb.Txn) {
		replace(txn, tableTenants, first[entity.Tenant](txn, tableTenants, indexID, "ten-a"),
			func(n *entity.Tenant) { n.Settings = &entity.Settings{ResidentKeyLimit: 1} })
	})
	mustApply(t, db, hsmKey(1, statetest.Fill(40, 7)), hsmKey(2, keys.NewResident()))
	requireRefused(t, db, hsmKey(3, keys.NewResident()), fault.Conflict)
	destroyHSMKey(t, db, 2)
	mustApply(t, db, hsmKey(3, keys.NewResident()))
}

func TestKeyDeletionsFollowDestruction(t *testing.T) {
	db, resident, twice := hsmWorld(t, 4), keys.NewResident(), statetest.Fill(40, 7)
	needs := NewView(db, 0).MasterNeeds(0)[1][keys.Need{What: keys.NeedHSMKey, State: keys.Active}]
	mustApply(t, db, hsmKey(1, resident))
	if NewView(db, 0).MasterNeeds(0)[1][keys.Need{What: keys.NeedHSMKey, State: keys.Active}] != needs {
		t.Error("a resident key depends on a master key")
	}
	mustApply(t, db, hsmKey(2, twice), hsmKey(3, twice))
	edit(db, func(txn *memdb.Txn) {
		c := hsmKey(4, adoptedBlob)
		put(txn, tableNamedKeys, &c.NamedKey)
		put(txn, tableVersions, &c.Version)
	})
	backup := takeBackup(t, db)
	for _, n := range []int{1, 2, 4} {
		destroyHSMKey(t, db, n)
	}
	if !deleting(db, resident) || deleting(db, twice) || deleting(db, adoptedBlob) {
		t.Fatalf("deletions: %v", NewView(db, 0).KeyDeletions())
	}
	if after := mustRestore(backup, NewView(db, 0), 9000); len(after.KeyDeletions()) != 1 ||
		after.LabelInUse(keys.ResidentLabel(resident)) {
		t.Error("a restore undid the deletion")
	}
	edit(db, func(txn *memdb.Txn) {
		replace(txn, tableTenants, first[entity.Tenant](txn, tableTenants, indexID, "ten-a"),
			func(n *entity.Tenant) { n.DeleteAt = 1 })
	})
	if mustApply(t, db, command.DeleteTenant{Tenant: "ten-a", At: 9000}); !deleting(db, twice) {
		t.Error("deleting the tenant left its key in the HSM")
	}
}

func TestOrphanDeletionAndCreationExcludeEachOther(t *testing.T) {
	db, live, orphan := hsmWorld(t, 4), keys.NewResident(), keys.NewResident()
	mustApply(t, db, hsmKey(1, live), command.DeleteOrphanedKey{Label: keys.ResidentLabel(orphan)})
	requireRefused(t, db, hsmKey(2, orphan), fault.Conflict)
	requireRefused(t, db, command.DeleteOrphanedKey{Label: keys.ResidentLabel(live)}, fault.Conflict)
	requireRefused(t, db, command.DeleteOrphanedKey{Label: "cs-master-1"}, fault.Malformed)
	edit(db, func(txn *memdb.Txn) { // a migration stores the CA key as an object
		replace(txn, tableCluster, first[entity.Cluster](txn, tableCluster, indexID, ""),
			func(n *entity.Cluster) { n.CAKey = []byte("CA key") })
	})
	requireRefused(t, db, command.DeleteOrphanedKey{Label: keys.ResidentLabel([]byte("CA key"))}, fault.Conflict)
}
