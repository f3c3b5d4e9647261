package backups_test

import (
	"reflect"
	"testing"

	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/material/derive"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/backups"
)

func TestRecoveringLostWritesNeedsNoFlag(t *testing.T) {
	t.Parallel()
	old := testbed.NewRecoveryFixture(t)
	older := old.Create("local").Backup
	lost := old.NewApplication(old.Tenant, "lost", "user-pii")
	newer := old.Create("local").Backup
	k := old.RebuildSite(older)
	emergency := k.NewApplication(k.Tenant, "emergency", "user-pii")
	k.RejectsRestore(older, backups.RestoreSpec{}, fault.Conflict, "--new-cluster")
	k.RejectsRestore(newer, backups.RestoreSpec{NewCluster: true}, fault.Conflict, "without a rollback")
	k.RejectsRestore(newer, backups.RestoreSpec{UseBackupKeys: []string{"a/b"}}, fault.Conflict, "no open choice")
	k.RejectsRestore(older, backups.RestoreSpec{UseBackupKeys: []string{"all"}}, fault.Conflict, "no open choice")

	operator := k.OperatorCall()
	enabled := func(a *entity.Application) bool { return k.Store.View().Application(a.ID).Status == entity.Enabled }
	for _, in := range []backups.RestoreSpec{{}, {}, {IgnoreProblems: true}, {NewCluster: true, Force: true}} {
		preview, err := k.Engine.Backups.RehearseBackup(t.Context(), operator, newer, in)
		k.Check(err)
		if preview.Report.Rejection != nil || preview.Forced.Changed.Count == 0 {
			t.Errorf("%+v: got %v and %+v, want no rejection and the forced plan", in, preview.Report.Rejection, preview.Forced)
		}
		done, err := k.Engine.Backups.RestoreBackup(t.Context(), operator, newer, in)
		k.Check(err)
		if !reflect.DeepEqual(done.Report.Plan, preview.Report.Plan) {
			t.Errorf("%+v: the plan is %+v, want the rehearsal's, %+v", in, done.Report.Plan, preview.Report.Plan)
		}
		if !enabled(lost) || enabled(emergency) == in.Force || (done.Replaced > 0) != in.Force {
			t.Errorf("%+v changed %q, want the lost application back, and a rollback only if forced",
				in, done.Report.Plan.Changed.Lines)
		}
	}
}

func TestRepeatingAnOlderBackupStillNeedsForce(t *testing.T) {
	t.Parallel()
	k := testbed.NewRecoveryFixture(t)
	backup := k.Create("local").Backup
	k.Check(testbed.Second(k.Restore(backup, backups.RestoreSpec{Force: true})))
	k.NewApplication(k.Tenant, "newer", "user-pii")
	k.RejectsRestore(backup, backups.RestoreSpec{}, fault.Conflict, "would change")
}

func TestApprovalBindsRestoreOptions(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	targets, _ := testbed.NewTargets(t)
	key, err := derive.Key(ctx, testbed.SharedHSM, 1, derive.Storage, "new")
	if err != nil {
		t.Fatal(err)
	}
	k := testbed.NewEmptyNode(t, "cluster_2", key, targets)
	cluster := entity.Cluster{ID: "cluster_2", MasterKCV: testbed.SharedHSM.MasterKCV(), TwoPeople: true}
	k.Check(k.Engine.Nodes.CreateCluster(ctx, k.Appliance(""), cluster))
	k.Tenant = k.NewTenant("operators")
	alice, bob := k.UserNamed("alice", entity.Operator), k.UserNamed("bob", entity.Operator)
	id, asked := k.Create("local").Backup, backups.RestoreSpec{IgnoreProblems: true}
	restore := k.Engine.Backups.RestoreBackup
	k.WantRejected(testbed.Second(restore(ctx, alice, id, asked)), fault.Forbidden, "second approver")
	for _, other := range []backups.RestoreSpec{{}, {Force: true, IgnoreProblems: true}} {
		k.WantRejected(testbed.Second(restore(ctx, bob, id, other)), fault.Forbidden, "second approver")
	}
	k.Check(testbed.Second(restore(ctx, bob, id, asked)))
}
