package backups_test

import (
	"strings"
	"testing"

	"cryptoserve/engine"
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
