package backups_test

import (
	"strings"
	"testing"

	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/backups"
)

func TestApproversCanUndoTheirForcedRestore(t *testing.T) {
	t.Parallel()
	k := newSite(t, withDualControl)
	older := k.Create("local").Backup
	alice := k.Account(k.Tenant, "alice", entity.Operator)
	bob := k.Account(k.Tenant, "bob", entity.Operator)
	carol := k.Account(k.Tenant, "carol", entity.Operator)
	record := command.ChangeApprovers{At: k.Now().UnixMilli()}
	record.Change.Add = []string{alice.ID, bob.ID, carol.ID}
	k.Check(testbed.Second(k.Store.Node.Propose(t.Context(), record)))

	force := backups.RestoreSpec{Force: true}
	restore := func(user *entity.User, id string) (*backups.Restored, error) {
		return k.Engine.Backups.RestoreBackup(t.Context(), k.SignedIn(user), id, force)
	}
	wantPlan := func(user *entity.User, effect entity.PlanEffect, want string) {
		t.Helper()
		preview, err := k.Engine.Backups.RehearseBackup(t.Context(), k.SignedIn(user), older, force)
		k.Check(err)
		for _, e := range preview.Report.Plan.Entries(effect) {
			if e.Urgent && strings.Contains(e.Text, want) {
				return
			}
		}
		t.Errorf("the plan for %s is %+v, want %q", user.Name, preview.Report.Plan, want)
	}

	wantPlan(alice, entity.PlanStops, "approvers: bob, carol; only alice remains")
	k.WantRejected(testbed.Second(restore(alice, older)), fault.Forbidden, "second approver")
	wantPlan(bob, entity.PlanStops, "approvers: carol; these remain: alice, bob")
	done, err := restore(bob, older)
	k.Check(err)
	if k.Store.View().User(carol.ID).Active() {
		t.Error("carol is active, want a rollback of the user who did not approve")
	}

	k.WantRejected(testbed.Second(restore(bob, done.Before)), fault.Forbidden, "second approver")
	k.Check(testbed.Second(restore(alice, done.Before)))
	if !k.Store.View().User(carol.ID).Active() {
		t.Error("carol is disabled, want her enabled by the undo")
	}

	wantPlan(alice, entity.PlanRepeat, "bob is not rolled back") // nobody else could approve
}

func TestServiceUsersRequestSparesOnlyRecordedIssuers(t *testing.T) {
	t.Parallel()
	for _, recorded := range []bool{false, true} {
		k := newSite(t, withDualControl)
		propose := func(c command.Command) { k.Check(testbed.Second(k.Store.Node.Propose(t.Context(), c))) }
		older := k.Create("local").Backup
		issuer := k.Account(k.Tenant, "issuer", entity.Operator)
		bob := k.Account(k.Tenant, "bob", entity.Operator)
		carol := k.Account(k.Tenant, "carol", entity.Operator)
		now := k.Now().UnixMilli()
		if recorded {
			change := entity.ApproverChange{Add: []string{issuer.ID, bob.ID, carol.ID}}
			propose(command.ChangeApprovers{Change: change, At: now})
		}

		propose(command.CreateServiceUser{By: issuer.ID, User: entity.User{
			ID: "user_ci", Tenant: k.Tenant, Name: "ci", Roles: issuer.Roles, Status: entity.Enabled, CreatedAt: now,
		}})
		propose(command.RecordBackup{Run: entity.BackupRun{
			ID: "request", At: now, Restore: true, Backup: older, Forced: true, AskedBy: "user_ci", Failed: "waiting",
		}})

		_, err := k.Engine.Backups.RestoreBackup(t.Context(), k.SignedIn(bob), older, backups.RestoreSpec{Force: true})
		k.Check(err)
		if spared := k.Store.View().User(issuer.ID).Active(); spared != recorded {
			t.Errorf("the issuer is spared: %t, want %t", spared, recorded)
		}
	}
}
