package backups_test

import (
	"testing"

	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/record/entity"
)

func TestAShareServesTheScheduleOfAnOldWizard(t *testing.T) {
	t.Parallel()
	targets, path := testbed.NewTargets(t)
	targets = targets[:1]
	targets[0].Name = "first"
	k := testbed.NewBackupFixture(t, targets, path)
	service := k.Engine.Backups

	schedule := entity.BackupSchedule{EveryMinutes: 60, Target: "first", Keep: 2}
	k.Check(testbed.Second(service.SetBackupSchedule(t.Context(), k.OperatorCall(), schedule)))
	if got := service.BackupDirectory("share"); got != path {
		t.Errorf("invitations suggest the directory %q, want %q", got, path)
	}

	rename := func(name string) {
		renamed := targets[0]
		renamed.Name = name
		service.SetBackupTargets(append(targets[:0:0], renamed))
	}

	rename("local")
	if service.BackupStatus().MissingTarget != "first" {
		t.Error("a node's own disk stands in for the scheduled target")
	}

	rename("share")
	if missing := service.BackupStatus().MissingTarget; missing != "" {
		t.Fatalf("a node with a share lacks the target %s", missing)
	}
	if run := k.Create("share"); run.Target != "first" {
		t.Errorf("the backup was recorded for target %s, want first", run.Target)
	}
}
