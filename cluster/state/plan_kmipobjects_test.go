package state

import (
	"slices"
	"strings"
	"testing"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

func requireShed(t *testing.T, db *memdb.MemDB, want string) {
	t.Helper()
	if got := describeShed(NewView(db, 0)); got != want {
		t.Errorf("the store has %q, want %q", got, want)
	}
}

// evictTombstones makes the state evict each new tombstone immediately.
func evictTombstones(db *memdb.MemDB) {
	setRecordCount(db, countKMIPTombstones, "", "", tombstonesPerCluster)
}

func TestInvariant06RestoreOmitsAnObjectWithAnEvictedTombstone(t *testing.T) {
	db := objectWorld(t)
	b := takeBackup(t, db)
	evictTombstones(db)
	run := entity.BackupRun{ID: "run-2", At: 6, Index: b.Index, Digest: b.Digest}
	mustApply(t, db, command.RecordBackup{Run: run}, destroyObject("a"), shredDue)
	requireShed(t, restoredDB(t, b, db), "")
}

// A cluster that lost a store creates it again, and a restore then merges the two.
func TestInvariant06ObjectOfAMergedStoreStaysDestroyed(t *testing.T) {
	b := takeBackup(t, objectWorld(t))
	merged := func() *memdb.MemDB {
		db := secretWorld(t, 0)
		mustApply(t, db, statetest.NewKMIPStore("ten-a", "store-2"))
		db = restoredDB(t, b, db)
		requireShed(t, db, "a active disk")
		return db
	}
	db := merged()
	mustApply(t, db, destroyObject("a"), shredDue, deleteShed)
	requireShed(t, restoredDB(t, b, db), "")

	db = merged()
	evictTombstones(db)
	mustApply(t, db, destroyObject("a"), shredDue)
	requireShed(t, restoredDB(t, b, db), "")
}

// The cluster was rebuilt from an older backup, and its client has kept using the store.
func TestInvariant06RestoreSparesObjectsCreatedAfterTheirStoreWasDeleted(t *testing.T) {
	here, there := objectWorld(t), objectWorld(t)
	mustApply(t, there, destroyObject("a"), shredDue, deleteShed)
	mustApply(t, here, changedObject("b", func(n *command.NewKMIPObject) { n.Version.CreatedAt = deleteShed.At + 1 }))
	requireShed(t, restoredDB(t, takeBackup(t, there), here), "a destroyed, b active")
}

// An object can decrypt only if it has an activation date, which a tombstone lacks.
func TestObjectThatARestoreDestroysKeepsItsDates(t *testing.T) {
	here, there := objectWorld(t), objectWorld(t)
	mustApply(t, there, updateObject("a", 1, compromiseObject), destroyObject("a"), shredDue)
	db := restoredDB(t, takeBackup(t, there), here)
	mustApply(t, db, recoverObject("a"))
	if o := tenantA(db).KMIPObject("a").KMIP; o.State != entity.ObjectCompromised || o.ActivationAt == 0 {
		t.Errorf("recovered %+v", o)
	}
}

func TestRestoreOfANewerKMIPClient(t *testing.T) {
	enroll := func(id string, store *entity.SecretStore, more ...entity.Grant) command.Command {
		return enrollment(func(c *command.EnrollKMIPClient) {
			a := &c.Application
			c.Store, a.SecretGrants[0].Store = store, statetest.Shed
			a.ID, a.Name, a.CreatedBy, a.Grants = id, "array", statetest.UserID("ten-a", 30), more
		})
	}
	type commands = []command.Command
	create, join := enroll("app-new", &createShed.Store), enroll("app-new", nil)
	otherShed := statetest.NewKMIPStore("ten-a", "store-2").Store
	old, removeOld := enroll("app-old", &otherShed), command.DeleteApplication{Tenant: "ten-a", Application: "app-old"}
	for name, c := range map[string]struct {
		before, since commands
		want          string
	}{
		"newer store":      {nil, commands{create}, "array enabled"},
		"backed-up store":  {commands{createShed}, commands{join}, "array disabled"},
		"replaced client":  {commands{old}, commands{removeOld, join}, "array disabled"},
		"recreated store":  {commands{old}, commands{removeOld, deleteShed, create}, "array enabled"},
		"grant in context": {nil, commands{enroll("app-new", &createShed.Store, entity.Grant{Context: statetest.Orchard, Decrypt: true})}, "array disabled"},
	} {
		db := secretWorld(t, 0)
		mustApply(t, db, c.before...)
		b := takeBackup(t, db)
		mustApply(t, db, c.since...)
		got := ""
		if a := restoreConsistently(t, b, NewView(db, 60)).ApplicationByCertificate([32]byte(statetest.Fill(32, 70))); a != nil {
			got = a.Name + map[bool]string{true: " enabled", false: " disabled"}[a.Status == entity.Enabled]
			if a.ID != "app-new" || len(a.SecretGrants) != 1 {
				t.Errorf("%s: restored %+v", name, a)
			}
		}
		notes, _ := changedBy(b, NewView(db, 60))
		reported := slices.ContainsFunc(notes, func(note string) bool { return strings.Contains(note, "(app-new) is newer") })
		if got != c.want || reported != strings.HasSuffix(c.want, "disabled") {
			t.Errorf("%s: got %q, want %q; the report is %q", name, got, c.want, notes)
		}
	}
}

// An earlier restore kept the client, so only a deletion explains why it is missing.
func TestDeletedKMIPClientStaysRevokedWhenARestoreIsUndone(t *testing.T) {
	db := secretWorld(t, 0)
	mustApply(t, db, enrollArray)
	b := takeBackup(t, db)
	edit(db, func(txn *memdb.Txn) {
		put(txn, tableBackupRuns, &entity.BackupRun{ID: "run-2", Backup: "older", At: 1})
		put(txn, tableBackupRuns, &entity.BackupRun{ID: "run-3", Backup: "older", At: 9, Restore: true})
	})
	mustApply(t, db, command.DeleteApplication{Tenant: "ten-a", Application: "app-array"})
	if tenantA(restoredDB(t, b, db)).Application("app-array").Status == entity.Enabled {
		t.Error("the deleted client is enabled again")
	}
}
