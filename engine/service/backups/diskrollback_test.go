package backups_test

import (
	"context"
	"testing"
	"time"

	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/backups"
	"cryptoserve/engine/usecase"
)

// write adds a version to the stored secret, and returns its number.
func (k *site) write(c *usecase.Call) uint32 {
	k.T.Helper()
	v, err := k.Engine.Secrets.WriteSecret(k.T.Context(), c, testbed.StoredSecret, []byte("value"), nil)
	k.Check(err)
	return v.Number
}

func TestInvariant16NewWritesDoNotMaskLostOnes(t *testing.T) {
	t.Parallel()
	k := newSite(t)
	writer := k.WriteSecret("first")
	leaver := k.UserNamed("leaver", entity.Developer).Subject.ID

	var lostNumber uint32
	lost := k.lose(func() {
		k.Propose(command.SetUserStatus{Tenant: k.Tenant, User: leaver, Status: entity.Disabled})
		k.write(writer())
		lostNumber = k.write(writer())
	})
	newcomer := k.UserNamed("newcomer", entity.Developer).Subject.ID
	for range 10 {
		k.OperatorCall() // logs in
	}

	if number := k.write(writer()); number <= lostNumber {
		t.Errorf("the first write got version %d, want one above the lost version %d", number, lostNumber)
	}
	k.wantFinding("backup-unseen-writes", lost)
	k.Check(testbed.Second(k.Restore(lost, backups.RestoreSpec{})))
	k.wantFinding("", "")

	for id, want := range map[string]entity.Status{leaver: entity.Disabled, newcomer: entity.Enabled} {
		if u := k.Store.View().User(id); u == nil || u.Status != want {
			t.Errorf("user %s does not have the status %v", id, want)
		}
	}
}

func TestColdStartIsNoRecovery(t *testing.T) {
	t.Parallel()
	k := newSite(t)
	k.ScheduleEvery(60)
	writer := k.WriteSecret("first")
	ancestor := k.Create("local").Backup

	for want := uint32(2); want <= 3; want++ {
		k.coldStart()
		if number := k.write(writer()); number != want {
			t.Errorf("got version %d, want %d", number, want)
		}
		k.wantFinding("", "")
	}
	k.wantRetained(false, ancestor)
}

func TestRestoreProtectsARolledBackClusterFirst(t *testing.T) {
	t.Parallel()
	k := newSite(t)
	writer := k.WriteSecret("first")
	lost := k.lose(func() { k.write(writer()) })

	k.Check(testbed.Second(k.Restore(lost, backups.RestoreSpec{})))
	if k.write(writer()) == 3 {
		t.Error("got version 3, which a write after the backup may have used")
	}
}

func TestDestructionWaitsForALostCancellation(t *testing.T) {
	t.Parallel()
	k := newSite(t)
	k.Propose(statetest.NewTenant("ten-doomed"))
	k.Propose(command.SetTenantStatus{Tenant: "ten-doomed", Status: entity.Disabled})
	k.Propose(command.ScheduleTenantDeletion{Tenant: "ten-doomed", At: k.Now().UnixMilli(), Wait: entity.DefaultDestroyWait})
	k.lose(func() { k.Propose(command.ScheduleTenantDeletion{Tenant: "ten-doomed", At: 1, Cancel: true}) })

	k.Clock.Add(int64(30 * 24 * time.Hour))
	_ = k.Engine.Tenants.PurgeTenants(t.Context()) // fails, because the deletion is no longer due
	if k.Store.View().Tenant("ten-doomed").Record() == nil {
		t.Error("the tenant was deleted, although a backup has the cancellation")
	}
}

func TestFirstWriteFindsABackupOnAnotherNode(t *testing.T) {
	t.Parallel()
	k := newSite(t)
	writer := k.WriteSecret("first")
	k.lose(func() { k.write(writer()) })

	remote := []backups.BackupTarget{{Name: "local", Node: "node_2", Storage: k.share}}
	k.config.Backups.RemoteTargets = func(context.Context) []backups.BackupTarget { return remote }
	k.config.Backups.Targets, _ = testbed.NewTargets(t)
	k.restart()

	if k.write(writer()) == 2 {
		t.Error("got version 2, which a lost write has")
	}
}
