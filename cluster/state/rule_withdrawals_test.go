package state

import (
	"slices"
	"strconv"
	"testing"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

func applyManifestCommand(db *memdb.MemDB, origin command.Origin, c command.Command) (out command.Outcome) {
	edit(db, func(txn *memdb.Txn) { out = applyFrom(txn, origin, c) })
	return out
}

func TestRestoreKeepsWithdrawals(t *testing.T) {
	const id = "app-keyless"
	app := tenantA(stampedWorldAt(t, 9)).Application(id)
	setStatus := func(s entity.Status) command.Command {
		return command.SetApplicationStatus{Tenant: "ten-a", Application: id, Status: s}
	}

	for name, c := range map[string]struct{ withdraw, revive command.Command }{
		"grant": {
			command.ChangeApplication{Tenant: "ten-a", Application: id, Before: app.Grants},
			command.ChangeApplication{Tenant: "ten-a", Application: id, Grants: app.Grants},
		},
		"status":   {setStatus(entity.Disabled), setStatus(entity.Enabled)},
		"deletion": {command.DeleteApplication{Tenant: "ten-a", Application: id}, keylessApplication(id)},
	} {
		db := stampedWorldAt(t, 9)
		rebuilt := func() *memdb.MemDB {
			site := New()
			cluster := statetest.NewCluster()
			cluster.Cluster.ID = "cls_new"
			cluster.Cluster.CommandVersion = 9
			mustApply(t, site, cluster)
			return restoredDB(t, takeBackup(t, db), site)
		}

		behind := rebuilt()
		diverged := rebuilt()
		applyManifestCommand(diverged, command.FromManifest, setStatus(entity.Disabled))
		mustApply(t, db, c.withdraw)

		backup := takeBackup(t, db)
		for site, restored := range map[string]*memdb.MemDB{
			"rebuilt": rebuilt(), "behind": restoredDB(t, backup, behind), "diverged": restoredDB(t, backup, diverged),
		} {
			if out := applyManifestCommand(restored, command.FromManifest, c.revive); out != withdrawnOutsideManifest {
				t.Errorf("%s, %s site: got %+v, want a rejection", name, site, out)
			}
		}
	}
}

func TestDeletedContextNeedsForcing(t *testing.T) {
	db := stampedWorldAt(t, 9)
	edit(db, func(txn *memdb.Txn) {
		c := first[entity.Context](txn, tableContexts, indexID, "ten-a", statetest.Orchard)
		dropContext(txn, c, nil)
	})

	for _, c := range statetest.FullTenant("ten-a", 1) {
		if create, ok := c.(command.CreateContext); ok && create.Context.Name == statetest.Orchard {
			if out := applyManifestCommand(db, command.FromManifest, create); out != withdrawnOutsideManifest {
				t.Errorf("got %+v, want a rejection", out)
			}
			return
		}
	}
	t.Fatal("the tenant has no such context")
}

func TestWithdrawalsAreBounded(t *testing.T) {
	db := stampedWorldAt(t, 9)
	var mark entity.Withdrawals
	edit(db, func(txn *memdb.Txn) {
		for i := range maxRecentDeletions + 1 {
			markDeletedName(txn, "ten-a", entity.DeletedContext, strconv.Itoa(i))
			mark = mark.Revoking([]entity.Entitlement{entity.ClientKeyEntitlement(strconv.Itoa(i))})
		}
	})

	names := tenantA(db).DeletedNames()
	if len(names) != maxRecentDeletions || slices.Contains(names, entity.DeletedName(entity.DeletedContext, "0")) {
		t.Errorf("got %d names, want the latest %d", len(names), maxRecentDeletions)
	}
	if len(mark.Revoked) > 100 || !mark.Blocks(entity.ClientKeyEntitlement("0")) {
		t.Errorf("got %d entries, want a short list that still blocks the first key", len(mark.Revoked))
	}
}
