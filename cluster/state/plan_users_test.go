package state

import (
	"slices"
	"strings"
	"testing"

	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// restoredAfter applies before to world, takes a backup, applies since and restores the backup. It returns the result
// and the list of preserved safeguards.
func restoredAfter(t *testing.T, before, since []command.Command) (*View, []string) {
	t.Helper()
	db := world(t)
	mustApply(t, db, before...)
	backup := backupOf(db)
	mustApply(t, db, since...)
	current := NewView(db, 60)
	kept, count := keptBy(backup, current)
	if count != len(kept) {
		t.Fatalf("%d of %d are told", len(kept), count)
	}
	return mustRestore(backup, current, 5000), kept
}

// TestRestoreKeepsTheStricter checks that a restore keeps the stricter of the backed-up and current safeguards, and
// reports what it preserves.
func TestRestoreKeepsTheStricter(t *testing.T) {
	grants := func(encrypt, decrypt bool) command.Command {
		return command.ChangeApplication{Tenant: "ten-a", Application: statetest.AppID("ten-a"), Before: []entity.Grant{{Context: statetest.Orchard, Encrypt: true, Decrypt: true}}, Grants: []entity.Grant{{Context: statetest.Orchard, Encrypt: encrypt, Decrypt: decrypt}}}
	}
	user := func(n int) func(*TenantView) *entity.User {
		return func(v *TenantView) *entity.User { return v.User(statetest.UserID("ten-a", n)) }
	}
	app := func(v *TenantView) *entity.Application { return v.Application(statetest.AppID("ten-a")) }
	for name, c := range map[string]struct {
		before, since []command.Command
		holds         func(*TenantView) bool
		tells         string
	}{
		"approval rules": {[]command.Command{noApprovals}, []command.Command{statetest.Settings(3, statetest.Rule(entity.ActionDestroyKey, 2))}, func(v *TenantView) bool {
			return v.Record().EffectiveSettings().Approvers(entity.ActionDestroyKey) == 2
		}, "keeps its current state"},
		"approval rules of the backup": {nil, []command.Command{noApprovals}, func(v *TenantView) bool {
			return v.Record().EffectiveSettings().Approvers(entity.ActionDestroyKey) == 2
		}, ""},
		"a user who was disabled":     {nil, []command.Command{statusOf(3, entity.Disabled)}, func(v *TenantView) bool { return user(3)(v).Status == entity.Disabled }, "keeps its current state"},
		"a user who was deleted":      {nil, []command.Command{deletionOf(3)}, func(v *TenantView) bool { return user(3)(v).Status == entity.Disabled }, "restored as disabled"},
		"a role that was taken away":  {nil, []command.Command{rolesOf(2, entity.Viewer)}, func(v *TenantView) bool { return slices.Equal(user(2)(v).Roles, []entity.Role{entity.Viewer}) }, "keeps its current state"},
		"a role that was given":       {[]command.Command{rolesOf(3, entity.Viewer)}, []command.Command{rolesOf(3, entity.Owner)}, func(v *TenantView) bool { return slices.Equal(user(3)(v).Roles, []entity.Role{entity.Viewer}) }, ""},
		"a password that was changed": {nil, []command.Command{ownPassword(3)}, func(v *TenantView) bool { return user(3)(v).Password == "$own" }, ""},
		"an application that was disabled": {nil, []command.Command{command.SetApplicationStatus{Tenant: "ten-a", Application: statetest.AppID("ten-a"), Status: entity.Disabled}},
			func(v *TenantView) bool { return app(v).Status == entity.Disabled }, "keeps its current state"},
		"an application that was deleted": {nil, []command.Command{command.DeleteApplication{Tenant: "ten-a", Application: statetest.AppID("ten-a")}},
			func(v *TenantView) bool { return app(v).Status == entity.Disabled }, "workload bindings do not come back"},
		"a grant that was taken away": {nil, []command.Command{grants(true, false)}, func(v *TenantView) bool {
			g, _ := app(v).Grant(statetest.Orchard)
			return g.Encrypt && !g.Decrypt
		}, "keeps its current state"},
		"a context that was disabled": {nil, []command.Command{command.SetContextStatus{Tenant: "ten-a", Name: statetest.Orchard, Status: entity.Disabled}},
			func(v *TenantView) bool { return v.Context(statetest.Orchard).Status == entity.Disabled }, "context " + statetest.Orchard},
		"a version that was compromised": {nil, []command.Command{command.SetVersionState{Tenant: "ten-a", Key: statetest.OrchardKey(1, 1), State: keys.Compromised, At: 60}},
			func(v *TenantView) bool { return v.Version(statetest.OrchardKey(1, 1)).State == keys.Compromised }, "remains compromised"},
		"an imported master key that was destroyed": {nil, []command.Command{noApprovals, command.DestroyLegacy{Tenant: "ten-a", Master: 1, At: 60, Reason: "over"}},
			func(v *TenantView) bool { return v.LegacyMaster(1) == nil && len(slices.Collect(v.LegacyKeys())) == 0 }, "remains destroyed"},
		"a minimum version": {nil, []command.Command{command.SetMinimumVersion{Tenant: "ten-a", Context: statetest.Orchard, Minimum: 2}},
			func(v *TenantView) bool { return v.Context(statetest.Orchard).MinimumVersion == 2 }, "keeps its current state"},
	} {
		t.Run(name, func(t *testing.T) {
			after, kept := restoredAfter(t, c.before, c.since)
			if !c.holds(after.Tenant("ten-a")) {
				t.Error("the safeguard is gone")
			}
			if c.tells != "" && !strings.Contains(strings.Join(kept, "\n"), c.tells) {
				t.Errorf("it tells %q", kept)
			}
		})
	}
}

// A restore keeps the present schedule of an imported master key's destruction, whichever way it changed.
func TestRestoreKeepsTheLegacySchedule(t *testing.T) {
	setup := []command.Command{noApprovals}
	for _, m := range NewView(world(t), 0).ActiveMembers() {
		setup = append(setup, command.UpdateMember{ID: m.ID, Address: m.Address, CommandVersion: 4})
	}
	setup = append(setup, command.FinalizeVersion{Version: 4})
	destroy := command.DestroyLegacy{Tenant: "ten-a", Master: 1, At: 1 << 40, Wait: 5, Reason: "over"}
	after, _ := restoredAfter(t, setup, []command.Command{destroy})
	if !after.Tenant("ten-a").LegacyMaster(1).Scheduled() {
		t.Error("the restore canceled the destruction")
	}
	cancel := command.CancelLegacyDestruction{Tenant: "ten-a", Master: 1}
	after, _ = restoredAfter(t, append(setup, destroy), []command.Command{cancel})
	if m := after.Tenant("ten-a").LegacyMaster(1); m == nil || m.Scheduled() {
		t.Errorf("the restore undid the cancellation: %+v", m)
	}
}

// TestRestoreKeepsNothingByItself checks that restoring over an unchanged state reports no preserved safeguards.
func TestRestoreKeepsNothingByItself(t *testing.T) {
	if _, kept := restoredAfter(t, nil, nil); len(kept) != 0 {
		t.Errorf("kept after restore: got %q, want nothing", kept)
	}
}

// TestRestoreLocksNobodyOut checks that the current owners are kept if no owner in the backup is still eligible.
func TestRestoreLocksNobodyOut(t *testing.T) {
	var owners []int
	for n := 1; n <= 5; n++ {
		if u := tenantA(world(t)).User(statetest.UserID("ten-a", n)); u != nil && u.Has(entity.Owner) {
			owners = append(owners, n)
		}
	}
	since := []command.Command{statetest.User("ten-a", 30, entity.Owner)}
	for _, n := range owners {
		since = append(since, statusOf(n, entity.Disabled))
	}
	after, kept := restoredAfter(t, nil, since)
	if u := after.Tenant("ten-a").User(statetest.UserID("ten-a", 30)); u == nil || u.Status != entity.Enabled || len(owners) == 0 {
		t.Errorf("no owner is left: %+v, %q", u, kept)
	}
}
