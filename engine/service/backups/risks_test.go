package backups_test

import (
	"os"
	"testing"
	"time"

	"cryptoserve/engine/access/loss"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/record/entity"
)

func (k *site) wantRisks(when string, risks loss.Risks, want bool) {
	k.T.Helper()
	if (len(risks) > 0) != want {
		k.T.Errorf("%s: got %q, want risks = %t", when, risks, want)
	}
}

func TestRotationsWaitWhileBackupsFail(t *testing.T) {
	t.Parallel()
	k := newSite(t)
	want := func(when string, want bool) {
		t.Helper()
		k.wantRisks(when, k.Engine.Backups.RotationRisks(), want)
	}

	want("without backups", false)
	k.ScheduleEvery(60)
	k.RunBackupTasks(0)
	want("on schedule", false)

	k.Clock.Add(int64(2 * time.Hour))
	k.restart()
	want("overdue after a restart", true)
	k.RunBackupTasks(0)
	want("after catching up", false)

	k.Check(os.Rename(k.path, k.path+"-unmounted"))
	k.RunBackupTasks(time.Hour)
	k.restart()
	want("after a failure and a restart", true)

	k.Check(os.Rename(k.path+"-unmounted", k.path))
	k.Create("local")
	want("after a good backup", false)
}

func TestErasuresWaitForTheTargets(t *testing.T) {
	t.Parallel()
	k := newSite(t)
	want := func(when string, want bool) {
		t.Helper()
		k.wantRisks(when, k.Engine.Backups.ErasureRisks(), want)
	}

	lost := k.lose(func() { k.WriteSecret("lost") })
	want("before the first survey", true)
	k.RunBackupTasks(0)
	want("with unseen writes", true)
	k.Check(k.dismiss(lost))
	want("after the dismissal", false)

	k.share.down.Store(true)
	k.RunBackupTasks(0)
	want("in a later outage", false)

	k.coldStart()
	k.RunBackupTasks(0)
	want("with an unreadable target after a start", true)

	k.config.Backups.Targets = nil
	k.restart()
	want("after its removal", false)
}

func TestUnreadableTargetStopsNoSecretWrite(t *testing.T) {
	t.Parallel()
	k := newSite(t)
	ref := testbed.StoredSecret
	writer := k.WriteSecret("first")
	keepOne := entity.RetentionChange{MaxVersions: new(uint32(1))}
	k.Check(k.Engine.Secrets.ConfigureSecretStore(t.Context(), k.Owner(), ref.Store, nil, keepOne))
	k.write(writer())

	k.share.down.Store(true)
	k.coldStart()
	k.RunBackupTasks(0)

	firstIsKept := func() bool {
		k.RunBackupTasks(8 * 24 * time.Hour)
		k.Check(k.Engine.Periodic.RunTasks(t.Context()))
		return k.Store.View().Tenant(k.Tenant).SecretVersion(ref.Store, ref.Path, 1) != nil
	}
	if !firstIsKept() {
		t.Fatal("a pruned version was erased although the tenant had room")
	}

	value := make([]byte, 64<<10)
	writesToFill := entity.DefaultQuota(entity.QuotaSecretBytes, entity.PerTenant) / len(value)
	for range 2 {
		for range writesToFill * 85 / 100 {
			k.Check(testbed.ErrorOf(k.Engine.Secrets.WriteSecret(t.Context(), writer(), ref, value, nil)))
		}

		if firstIsKept() {
			t.Fatal("a pruned version waits although the tenant is nearly full")
		}
	}
}
