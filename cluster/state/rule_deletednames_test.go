package state

import (
	"strconv"
	"testing"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/record/command"
)

func TestDeletedNamesAreBoundedAndRestored(t *testing.T) {
	db := stampedWorld(t)
	create := statetest.NewApplication("ten-a", "app-job")
	create.Application.CreatedBy, create.Application.Name, create.Application.Environment = intruder, "job", ""
	site := rebuiltFrom(t, takeBackup(t, db), "cls_new")
	edit(db, func(txn *memdb.Txn) {
		for i := range maxRecentDeletions {
			put(txn, tableDeleted, &deletedRecord{Tenant: "ten-a", Version: deletedNameID(intruder, strconv.Itoa(i), ""), At: int64(i)})
		}
	})
	mustApply(t, db, create, command.DeleteApplication{Tenant: "ten-a", Application: "app-job"})
	restored := tenantA(restoredDB(t, takeBackup(t, db), site))
	for name, want := range map[string]bool{"0": false, "1": true, "job": true} {
		if got := restored.ApplicationDeleted(intruder, name, ""); got != want {
			t.Errorf("%s: deleted is %t", name, got)
		}
	}
}
