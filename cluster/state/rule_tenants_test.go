package state

import (
	"bytes"
	"math"
	"slices"
	"testing"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

func deletion(at, wait int64) command.ScheduleTenantDeletion {
	return command.ScheduleTenantDeletion{Tenant: "ten-a", At: at, Wait: wait}
}

var cancelDeletion = command.ScheduleTenantDeletion{Tenant: "ten-a", At: 1, Cancel: true}

func TestTenantsRefuse(t *testing.T) {
	assertRejections(t, map[string]rejectionCase{
		"create: begins with its deletion": {
			statetest.Changed(statetest.NewTenant("ten-z"), func(c *command.CreateTenant) { c.Tenant.DeleteAt = 1 }), fault.Malformed, "begins with its deletion", nil,
		},
		"create: bad settings": {
			statetest.Changed(statetest.NewTenant("ten-z"), func(c *command.CreateTenant) { c.Tenant.Settings = &entity.Settings{DestroyWait: -1} }),
			fault.Malformed, "settings that are not valid", nil,
		},

		"status: unknown tenant":  {command.SetTenantStatus{Tenant: "ten-z", Status: entity.Enabled}, fault.NotFound, "tenant does not exist", nil},
		"status: none":            {command.SetTenantStatus{Tenant: "ten-a"}, fault.Malformed, "status is unknown", nil},
		"status: of later":        {command.SetTenantStatus{Tenant: "ten-a", Status: 3}, fault.Malformed, "status is unknown", nil},
		"status: waits for death": {command.SetTenantStatus{Tenant: "ten-a", Status: entity.Enabled}, fault.Conflict, "cancel that first", []command.Command{deletion(1, 5)}},

		"schedule: unknown tenant": {command.ScheduleTenantDeletion{Tenant: "ten-z", At: 1}, fault.NotFound, "tenant does not exist", nil},
		"schedule: twice":          {deletion(1, 5), fault.Conflict, "already as asked", []command.Command{deletion(1, 5)}},
		"schedule: no time":        {deletion(0, 5), fault.Malformed, "no valid time", nil},
		"schedule: negative wait":  {deletion(1, -1), fault.Malformed, "no valid time", nil},
		"schedule: endless wait":   {deletion(2, math.MaxInt64-1), fault.Malformed, "no valid time", nil},
		"cancel: not scheduled":    {cancelDeletion, fault.Conflict, "already as asked", nil},

		"delete: unknown tenant": {command.DeleteTenant{Tenant: "ten-z", At: 100}, fault.NotFound, "tenant does not exist", nil},
		"delete: not scheduled":  {command.DeleteTenant{Tenant: "ten-a", At: 100}, fault.Conflict, "not due", nil},
		"delete: too early":      {command.DeleteTenant{Tenant: "ten-a", At: 14}, fault.Conflict, "not due", []command.Command{deletion(10, 5)}},
		"delete: cancelled":      {command.DeleteTenant{Tenant: "ten-a", At: 100}, fault.Conflict, "not due", []command.Command{deletion(10, 5), cancelDeletion}},

		"settings: unknown tenant": {statetest.Changed(statetest.Settings(1), func(c *command.ChangeSettings) { c.Tenant = "ten-z" }), fault.NotFound, "tenant does not exist", nil},
		"settings: not valid":      {statetest.Settings(2, statetest.Rule("tea.make", 1)), fault.Malformed, "settings are not valid", nil},
		"settings: same revision":  {statetest.Settings(1), fault.Conflict, "changed in between", nil},
		"settings: two later":      {statetest.Settings(3), fault.Conflict, "changed in between", nil},
		"settings: twice":          {statetest.Settings(2), fault.Conflict, "changed in between", []command.Command{statetest.Settings(2)}},
	})
}

func TestTenantStatusAndDeletion(t *testing.T) {
	db := world(t)
	record := func() entity.Tenant { return *tenantA(db).Record() }
	mustApply(t, db, command.SetTenantStatus{Tenant: "ten-a", Status: entity.Disabled})
	if record().Status != entity.Disabled {
		t.Fatal("it is not disabled")
	}
	mustApply(t, db, command.SetTenantStatus{Tenant: "ten-a", Status: entity.Enabled}, deletion(10, 5))
	if r := record(); r.Status != entity.Disabled || r.DeleteAt != 15 {
		t.Fatalf("scheduled: %+v", r)
	}
	mustApply(t, db, command.SetTenantStatus{Tenant: "ten-a", Status: entity.Disabled}, cancelDeletion)
	if r := record(); r.Status != entity.Disabled || r.DeleteAt != 0 || r.Settings == nil {
		t.Fatalf("cancelled: %+v", r)
	}
	mustApply(t, db, command.SetTenantStatus{Tenant: "ten-a", Status: entity.Enabled}, deletion(1, math.MaxInt64-1))
	if r := record(); r.DeleteAt != math.MaxInt64 {
		t.Fatalf("the longest wait: %+v", r)
	}
}

func TestSettingsChange(t *testing.T) {
	db := world(t)
	fresh := statetest.Changed(statetest.NewTenant("ten-z"), func(c *command.CreateTenant) { c.Tenant.Settings = &entity.Settings{DestroyWait: 5, Revision: 4} })
	mustApply(t, db, statetest.Settings(2, statetest.Rule(entity.ActionChangeSettings, 1)), fresh,
		command.ChangeSettings{Tenant: "ten-z", Settings: entity.Settings{DestroyWait: 7, Revision: 5}})
	if s := tenantA(db).Record().EffectiveSettings(); s.Revision != 2 || s.Approvers(entity.ActionDestroyKey) != 0 || s.Approvers(entity.ActionChangeSettings) != 1 {
		t.Fatalf("settings: got %+v, want revision 2, 0 approvers for key destruction and 1 for settings", s)
	}
	if s := NewView(db, 0).Tenant("ten-z").Record().EffectiveSettings(); s.DestructionDelay() != 7 {
		t.Fatalf("settings: got %+v, want a destruction delay of 7", s)
	}
}

// TestDeleteTenantLeavesNothing checks that deleting a fully populated tenant removes its IDs and names from all tables
// and leaves other tenants unchanged.
func TestDeleteTenantLeavesNothing(t *testing.T) {
	db := world(t)
	mustApply(t, db, deletion(10, 5))
	edit(db, func(txn *memdb.Txn) { rememberUser(txn, *entity.ForgottenUser("ten-a", "usr-gone")) })
	edit(db, func(txn *memdb.Txn) { addCertificate(txn, "ten-a") })
	before := countRecordsContaining(t, db, "ten-a")
	ofNoTenant := []string{tableCluster, tableMembers, tableJoinCodes, tableJoins, tableBackupRuns, tableOutcomes, tableMasterKeys, tableCustodians, tableAuditLogs, tableAuditMemberships, tableDeleted, tableKeyDeletions, tableHistory, tableClusterSettings, tableSettingsRequests}
	for _, table := range tables {
		if before[table.name] == 0 && !slices.Contains(ofNoTenant, table.name) {
			t.Errorf("everything has no record in %s: this test would not see one that stays", table.name)
		}
	}
	others := map[string][]byte{}
	eachRecord(t, db, func(table string, _ any, data []byte) {
		if !bytes.Contains(data, []byte("ten-a")) {
			others[table] = append(others[table], data...)
		}
	})
	mustApply(t, db, command.DeleteTenant{Tenant: "ten-a", At: 15})
	if left := countRecordsContaining(t, db, "ten-a"); len(left) != 0 {
		t.Errorf("left: %v", left)
	}
	after := map[string][]byte{}
	eachRecord(t, db, func(table string, r any, data []byte) {
		if m, ok := r.(*keys.LegacyMaster); ok && m.Number == 1 {
			if m.Tenant != "" || m.Wrapped != nil {
				t.Errorf("the number of a master key keeps more than that: %+v", m)
			}
			return
		}
		after[table] = append(after[table], data...)
	})
	for _, table := range tables {
		if !bytes.Equal(others[table.name], after[table.name]) {
			t.Errorf("records of others in %s have changed", table.name)
		}
	}
	// The master key number stays reserved but has no owner.
	v := NewView(db, 0)
	if v.LegacyMasters() != 2 || v.Tenant("").LegacyMaster(1) != nil || len(v.Tenant("").LegacyMasters()) != 0 {
		t.Error("the number of a master key is free again, or somebody's")
	}
	// The names and IDs can be reused.
	again := statetest.FullTenant("ten-a", 3)
	mustApply(t, db, again...)
}

// TestUsageOfDeletedVersionsIsDropped checks that deleting a tenant also deletes the usage records of its named keys.
func TestUsageOfDeletedVersionsIsDropped(t *testing.T) {
	db := world(t)
	mustApply(t, db, command.MergeUsage{Usage: []keys.Usage{{Key: statetest.OrchardKey(1, 3), Tenant: "ten-a", Processed: 1}}},
		deletion(10, 5), command.DeleteTenant{Tenant: "ten-a", At: 16})
	if left := countRecordsContaining(t, db, "ten-a"); len(left) != 0 {
		t.Fatalf("left: %v", left)
	}
}

// TestActionsNeedApproval checks that no command bypasses the approvals that a tenant's settings require.
func TestActionsNeedApproval(t *testing.T) {
	wanted := statetest.Settings(2, statetest.Rule(entity.ActionDestroyKey, 1), statetest.Rule(entity.ActionDeleteTenant, 1), statetest.Rule(entity.ActionChangeSettings, 1))
	for name, c := range map[string]struct{ act, cancel command.Command }{
		"destroy key":     {statetest.Destruction("ten-a", statetest.OrchardKey(1, 1)), command.ScheduleDestruction{Tenant: "ten-a", Key: statetest.OrchardKey(1, 1), At: 1, Cancel: true}},
		"delete tenant":   {deletion(1, 5), cancelDeletion},
		"change settings": {statetest.Settings(3), nil},
	} {
		t.Run(name, func(t *testing.T) {
			db := world(t)
			mustApply(t, db, wanted)
			before := NewView(db, 0).Digest()
			for _, act := range []command.Command{c.act, statetest.ByOwner(c.act)} {
				if out := applyAll(t, db, act)[0]; out.Refused != fault.Forbidden || out.Detail != "the act needs approval" {
					t.Fatalf("%T: got %+v, want Forbidden for lack of approval", act, out)
				}
			}
			if NewView(db, 0).Digest() != before {
				t.Fatal("a refused command changed the state")
			}
			if c.cancel == nil {
				return
			}
			// Cancellation needs no approval. It fails only because there is nothing to cancel.
			if out := applyAll(t, db, c.cancel)[0]; out.Refused != fault.Conflict {
				t.Fatalf("outcome: got %+v, want Conflict", out)
			}
		})
	}
	// Another tenant's settings do not apply.
	db := world(t)
	mustApply(t, db, wanted, command.ScheduleTenantDeletion{Tenant: "ten-b", At: 1})
}
