package backups_test

import (
	"os"
	"testing"
	"time"

	"cryptoserve/engine/access/loss"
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
