package backups_test

import (
	"fmt"
	"strings"
	"testing"

	"cryptoserve/engine"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/backups"
)

func TestRestoreOnFollower(t *testing.T) {
	t.Parallel()
	k := testbed.NewRecoveryFixture(t, func(c *engine.Config) { c.Store = &testbed.FollowerStore{Store: c.Store} })
	backup := k.Create("local").Backup
	newer := k.NewApplication(k.Tenant, "newer", "user-pii")
	k.Check(testbed.Second(k.Restore(backup, backups.RestoreSpec{Force: true})))
	if app := k.Store.View().Application(newer.ID); app == nil || app.Status == entity.Enabled {
		t.Errorf("the newer application is %+v, want it disabled", app)
	}
}

func TestRestoreFinalizesVersion5(t *testing.T) {
	t.Parallel()
	ctx, k := t.Context(), testbed.NewVersion4Fixture(t)
	operator, backup := k.OperatorCall(), k.Create("local").Backup
	announces := func(want bool) {
		t.Helper()
		found, err := k.Engine.Backups.RehearseBackup(ctx, operator, backup, backups.RestoreSpec{})
		k.Check(err)
		plan, err := k.Engine.Confirmation.PlanAction(ctx, operator, string(rbac.RestoreBackup), backup)
		k.Check(err)
		if planned := strings.Contains(fmt.Sprint(plan.Effects), "finalizes cluster protocol version 5"); planned != want ||
			(found.Report.Finalizes == 5) != want || k.Store.View().Cluster().Since5() == want {
			t.Fatalf("at version %d, the rehearsal finalizes %d and the plan is %v",
				k.Store.View().Cluster().ProtocolVersion(), found.Report.Finalizes, plan.Effects)
		}
	}
	announces(true)
	done, err := k.Engine.Backups.RestoreBackup(ctx, operator, backup, backups.RestoreSpec{})
	if err != nil || done.Report.Finalizes != 5 {
		t.Fatalf("RestoreBackup: got %+v, %v, want Finalizes = 5", done, err)
	}
	announces(false)
	if before, err := k.Engine.Backups.RehearseBackup(ctx, operator, done.Before, backups.RestoreSpec{}); err != nil || before.Manifest.Commands != 5 {
		t.Errorf("the pre-restore backup predates the finalization: %+v, %v", before, err)
	}
}

func TestRestoreRejectsOutdatedNodes(t *testing.T) {
	t.Parallel()
	for name, standby := range map[string]bool{"member": false, "standby": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k := testbed.NewVersion4Fixture(t)
			backup := k.Create("local").Backup
			c := &testbed.ClusterFixture{Fixture: k.Fixture, Giver: &testbed.FakeKeyTransfer{}}
			c.AddMemberWith(2, testbed.Spki(t, testbed.NodeKey("node_2").Public()), func(j *entity.Join) { j.CommandVersion, j.Standby = 4, standby })
			if m := k.Store.View().Member("node_2"); m.Standby != standby {
				t.Fatalf("got member %+v, want Standby = %v", m, standby)
			}
			k.RejectsRestore(backup, backups.RestoreSpec{Force: true}, fault.Conflict, "host-2; upgrade or remove them")
			k.Propose(command.UpdateMember{ID: "node_2", Address: "192.0.2.2:8444", CommandVersion: 5})
			k.Check(testbed.Second(k.Restore(backup, backups.RestoreSpec{Force: true})))
		})
	}
}

func TestUnfinishedRestoreIsReported(t *testing.T) {
	t.Parallel()
	k := testbed.NewRecoveryFixture(t)
	backup := k.Create("local").Backup
	k.Store.OnPropose = func(c command.Command) error {
		if _, last := c.(command.FinishRestore); last {
			return fault.New(fault.LedgerUnavailable, "test", "the leader is lost")
		}
		return nil
	}
	k.WantRejected(testbed.Second(k.Restore(backup, backups.RestoreSpec{Force: true})), fault.LedgerUnavailable, "repeat it")
	if n := k.NoticeOf("restore-unfinished"); n == nil || !strings.Contains(n.Detail, backup) ||
		!strings.Contains(n.NextStep, "cryptoserve backup restore "+backup) {
		t.Fatalf("restore-unfinished: got %+v, want a notice naming %s and its restore command", n, backup)
	}
	k.Store.OnPropose = nil
	k.Check(testbed.Second(k.Restore(backup, backups.RestoreSpec{Force: true})))
	for _, n := range k.Engine.Membership.Notices() { // without waiting for the cache to expire
		if n.Code == "restore-unfinished" {
			t.Errorf("after the restore, the finding is %+v", n)
		}
	}
}
