package state

import (
	"bytes"
	"slices"
	"sync/atomic"
	"testing"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// worldAtProtocol is world at a cluster protocol version.
func worldAtProtocol(t *testing.T, version uint32) *memdb.MemDB {
	t.Helper()
	db := world(t)
	edit(db, func(txn *memdb.Txn) {
		c := first[entity.Cluster](txn, tableCluster, indexID, "")
		replace(txn, tableCluster, c, func(n *entity.Cluster) { n.CommandVersion = version })
	})
	return db
}

// backupIndex gives each backup a higher log index than the previous one.
var backupIndex atomic.Uint64

func takeBackup(t *testing.T, db *memdb.MemDB) *Backup {
	t.Helper()
	b, err := ReadBackup(bytes.NewReader(recordsOf(t, NewView(db, 50+backupIndex.Add(1)))), nil)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// restoreConsistently restores b and checks that the result has no dangling references.
func restoreConsistently(t *testing.T, b *Backup, current *View) *View {
	t.Helper()
	after := mustRestore(b, current, 5000)
	if r := (&Backup{Cluster: after.Cluster().ID, view: after}).Report(); r.Found != 0 {
		t.Errorf("the restored state is inconsistent: %q", r.Problems)
	}
	if b.view.Digest() != b.Digest {
		t.Error("the restore changed the backup")
	}
	return after
}

// eraseOrchard destroys every key in the context of ten-a and deletes the context.
func eraseOrchard(t *testing.T, db *memdb.MemDB) {
	t.Helper()
	edit(db, func(txn *memdb.Txn) {
		for _, v := range tenantA(db).Versions() {
			put(txn, tableVersions, v.Destroy(100))
		}
		replace(txn, tableApplications, tenantA(db).Application(statetest.AppID("ten-a")), func(n *entity.Application) { n.Grants = nil })
		dropLegacy(txn, "ten-a", 1)
		eraseLegacyMaster(txn, tenantA(db).LegacyMaster(1), "ten-a")
	})
	mustApply(t, db, command.DeleteContext{Tenant: "ten-a", Name: statetest.Orchard})
}

func TestInvariant06RestoreKeepsDeletedKeysDestroyed(t *testing.T) {
	const importedID = "key_orchard_a1b2c3d4"
	newKey, newNamed := statetest.KeyID(statetest.Orchard, 77), statetest.KeyID("other", 78)
	again := statetest.NewContext("ten-a", statetest.Orchard, newKey)
	again.Context.CreatedAt++
	reimport := statetest.NewLegacy("ten-a", statetest.Orchard, importedID, 3)
	reimport.Masters, reimport.Import = []keys.LegacyMaster{statetest.NewMaster("ten-a", 3)}, statetest.ImportHSM
	for name, since := range map[string][]command.Command{
		"context deleted":     nil,
		"context name reused": {again},
		"key name reused": {
			statetest.NewContext("ten-a", "other", statetest.KeyID("other", 1)),
			statetest.Changed(statetest.NewKey("ten-a", "other", statetest.Press, newNamed), func(c *command.CreateKey) { c.NamedKey.CreatedAt++ }),
		},
		"imported again": {
			again,
			statetest.HSMImport("ten-a", statetest.ImportHSM, 1, statetest.ExpiryTime), reimport,
		},
		"tenant deleted": {deletion(10, 5), command.DeleteTenant{Tenant: "ten-a", At: 15}},
	} {
		for protocol, version := range map[string]uint32{"version 3": 3, "version 4": 4} {
			t.Run(name+"/"+protocol, func(t *testing.T) {
				db := worldAtProtocol(t, version)
				mustApply(t, db, command.SetMinimumVersion{Tenant: "ten-a", Context: statetest.Orchard, Minimum: 2})
				b := takeBackup(t, db)
				if version == 3 {
					run := entity.BackupRun{ID: "run-2", At: 6, Index: b.Index, Digest: b.Digest}
					mustApply(t, db, command.RecordBackup{Run: run})
				}
				eraseOrchard(t, db)
				mustApply(t, db, since...)
				current := NewView(db, 60)
				if stored := len(encodedTable(current, tableDeleted)) > 0; stored != (version == 4) {
					t.Errorf("deletion records stored: %v", stored)
				}

				now, after := current.Tenant("ten-a"), restoreConsistently(t, b, current).Tenant("ten-a")
				for _, v := range b.view.Tenant("ten-a").Versions() {
					if got := after.Version(v.ID); got != nil && got.State != keys.Destroyed {
						t.Errorf("%s is %s again", v.ID, got.State)
					}
				}
				if (after.Record() == nil) != (now.Record() == nil) {
					t.Error("the deleted tenant is back")
				}
				if after.LegacyKey(importedID) != now.LegacyKey(importedID) {
					t.Error("the imported key was revived or lost")
				}
				destroyed := func(v *keys.Version) bool { return v.State == keys.Destroyed }
				if !slices.Equal(slices.DeleteFunc(after.Versions(), destroyed), now.Versions()) {
					t.Error("a newer key version was changed or lost")
				}
				if c := now.Context(statetest.Orchard); c != nil && after.Context(c.Name) != c {
					t.Errorf("the newer context became %+v", after.Context(c.Name))
				}
				if o := now.NamedKey(statetest.Press); o != nil && after.NamedKey(o.Name) != o {
					t.Errorf("the newer named key became %+v", after.NamedKey(o.Name))
				}
			})
		}
	}
}

// TestDeletionsSurviveSiteRestore restores a site, and then an older backup of the lost cluster.
func TestDeletionsSurviveSiteRestore(t *testing.T) {
	db := worldAtProtocol(t, 4)
	older := takeBackup(t, db)
	eraseOrchard(t, db)
	site, cluster := New(), statetest.NewCluster()
	cluster.Cluster.ID = "cls_new"
	mustApply(t, site, cluster)
	restored := restoreConsistently(t, takeBackup(t, db), NewView(site, 1))
	after := restoreConsistently(t, older, restored).Tenant("ten-a")
	if !allDestroyed(after.Versions()) || len(after.LegacyCounts()) > 0 {
		t.Error("destroyed keys are usable again")
	}
}

// TestRestoreRepairsLostWrites checks that a restore brings back keys that are missing because of a rollback rather
// than a deletion.
func TestRestoreRepairsLostWrites(t *testing.T) {
	db := worldAtProtocol(t, 4)
	rolledBack, id := NewView(db, 60), statetest.KeyID("later", 1)
	mustApply(t, db, statetest.NewContext("ten-a", "later", id))
	v := restoreConsistently(t, takeBackup(t, db), rolledBack).Tenant("ten-a").Version(id)
	if v == nil || v.State != keys.Active {
		t.Errorf("the lost key was restored as %+v", v)
	}
}

// TestDeletedUserStaysOutAfterSiteRestore restores a site, deletes a user and restores the same backup in place.
func TestDeletedUserStaysOutAfterSiteRestore(t *testing.T) {
	db := worldAtProtocol(t, 4)
	mustApply(t, db, statetest.User("ten-a", 30, entity.Admin))
	b := takeBackup(t, db)
	edit(db, func(txn *memdb.Txn) {
		c := first[entity.Cluster](txn, tableCluster, indexID, "")
		replace(txn, tableCluster, c, func(n *entity.Cluster) { n.ID = "cls_new" })
		put(txn, tableBackupRuns, &entity.BackupRun{ID: "run-2", At: 6, Restore: true, Index: b.Index, Digest: b.Digest})
	})
	mustApply(t, db, deletionOf(30))
	after := restoreConsistently(t, b, NewView(db, 60)).Tenant("ten-a")
	if after.User(statetest.UserID("ten-a", 30)).Status == entity.Enabled {
		t.Error("the deleted user is enabled again")
	}
}

// TestRestoreKeepsScheduledDestruction restores a backup in which the scheduled version was still active.
func TestRestoreKeepsScheduledDestruction(t *testing.T) {
	db, id := worldAtProtocol(t, 4), statetest.KeyID("later", 1)
	mustApply(t, db, statetest.NewContext("ten-a", "later", id))
	b := takeBackup(t, db)
	edit(db, func(txn *memdb.Txn) {
		replace(txn, tableVersions, tenantA(db).Version(id), func(n *keys.Version) {
			n.State, n.DestroyAt = keys.Deactivated, 9010
		})
	})
	v := restoreConsistently(t, b, NewView(db, 60)).Tenant("ten-a").Version(id)
	if v.DestroyAt != 9010 || !v.State.MayBecome(keys.Destroyed) {
		t.Errorf("the version is %s and due at %d", v.State, v.DestroyAt)
	}
}
