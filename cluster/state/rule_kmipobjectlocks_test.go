package state

import (
	"fmt"
	"strings"
	"testing"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

const lockWait = entity.DefaultDestroyWait

var unlockA = command.RecoverKMIPObject{Secret: inShed("a"), At: 40, Unlock: true}

func lockWorld(t *testing.T) *memdb.MemDB {
	t.Helper()
	return finalized(NewView(objectWorld(t), 0))
}

// changeA updates the object "a" at the given time.
func changeA(t *testing.T, db *memdb.MemDB, at int64, change func(*entity.KMIPObject)) {
	t.Helper()
	o := tenantA(db).KMIPObject("a").KMIP.Clone()
	change(o)
	mustApply(t, db, command.UpdateKMIPObject{Secret: inShed("a"), Object: *o, At: at})
}

func makeSensitive(o *entity.KMIPObject) { o.Sensitive = true }

func renameTo(names ...string) func(*entity.KMIPObject) {
	return func(o *entity.KMIPObject) { o.Names = createObject("a", names...).Objects[0].Object.Names }
}

// requireLocks compares the locks of "a", each as its cause and the start of its waiting period.
func requireLocks(t *testing.T, db *memdb.MemDB, want string) {
	t.Helper()
	var list []string
	for _, l := range tenantA(db).KMIPObject("a").CurrentLocks() {
		list = append(list, fmt.Sprint(l.Cause, " ", l.Until-lockWait))
	}
	if got := strings.Join(list, ", "); got != want {
		t.Errorf("the locks are %q, want %q", got, want)
	}
}

func TestLocksNeedVersion5(t *testing.T) {
	db := objectWorld(t)
	changeA(t, db, 25, makeSensitive)
	requireLocks(t, db, "")
}

func TestEachLockHasItsOwnWaitingPeriod(t *testing.T) {
	db := lockWorld(t)
	changeA(t, db, 100, makeSensitive)
	changeA(t, db, 200, renameTo("tape"))
	changeA(t, db, 300, renameTo("vm"))
	requireLocks(t, db, "sensitive 100, attributes 300")
	mustApply(t, db, command.PostponeDeletions{Until: lockWait + 100, By: 50})
	requireLocks(t, db, "sensitive 150, attributes 350")
	if out := applyAll(t, db, command.ExpireKMIPLocks{Tenant: "ten-a", At: lockWait + 149})[0]; out.Refused == 0 {
		t.Error("a lock expired early")
	}
	mustApply(t, db, command.ExpireKMIPLocks{Tenant: "ten-a", At: lockWait + 150})
	requireLocks(t, db, "attributes 350")
	mustApply(t, db, createObject("b", "disk"), unlockA)
	requireShed(t, db, "a active disk (a) tape vm, b active disk")
	if !tenantA(db).KMIPObject("a").KMIP.Sensitive {
		t.Error("an expired lock was undone")
	}
}

func TestInvariant17FurtherChangesDoNotDisplaceWhatALockKeeps(t *testing.T) {
	db := lockWorld(t)
	bytes := func() int { return countRecords(db.Txn(false), countKMIPBytes, "ten-a", "") }
	before := bytes()
	for i := range 2 * entity.MaxObjectNames {
		changeA(t, db, 100, renameTo(fmt.Sprint("junk", i)))
	}
	if bytes() < before+entity.MaxObjectNames*listEntryBytes {
		t.Error("the previous names do not count against the quota")
	}
	mustApply(t, db, unlockA)
	if o := tenantA(db).KMIPObject("a").KMIP; o.Names[0].Value != "disk" || o.Check() != nil {
		t.Errorf("the names are %v", o.Names)
	}
	changeA(t, db, 100, renameTo("disk"))
	mustApply(t, db, command.ExpireKMIPLocks{Tenant: "ten-a", At: lockWait + 100})
	if bytes() != before {
		t.Errorf("%d bytes count against the quota after the lock expired, want %d", bytes(), before)
	}
}

func TestLockEndsWithItsChange(t *testing.T) {
	db := lockWorld(t)
	changeA(t, db, 100, renameTo())
	changeA(t, db, 100, renameTo("disk"))
	requireLocks(t, db, "")
	changeA(t, db, 100, makeSensitive)
	mustApply(t, db, destroyObject("a"), shredDue)
	requireLocks(t, db, "")
}

func TestInvariant17RecoveryKeepsALockUndoable(t *testing.T) {
	here := lockWorld(t)
	before := takeBackup(t, here)
	there := here.Snapshot()
	changeA(t, there, 100, makeSensitive)
	locked := takeBackup(t, there)
	requireLocks(t, restoreOver(there, before, 500), "sensitive 100")

	forked := there.Snapshot()
	mustApply(t, forked, command.StartHistory{History: 7, At: 500})
	requireLocks(t, forked, "sensitive 500")

	mustApply(t, there, command.ExpireKMIPLocks{Tenant: "ten-a", At: lockWait + 100})
	mustApply(t, here, command.StartHistory{History: 8, At: 50})
	for _, b := range []*Backup{locked, takeBackup(t, there)} { // the cluster lost the change
		db := restoreOver(here, b, 500)
		requireLocks(t, db, "sensitive 500")
		mustApply(t, db, unlockA)
		if db = restoreOver(db, b, 600); tenantA(db).KMIPObject("a").KMIP.Sensitive {
			t.Error("repeating the restore reversed the undo")
		}
	}
}
