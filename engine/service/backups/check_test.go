package backups_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"cryptoserve/engine/backupfile"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/record/command"
)

func TestStatusReportsUncheckedBackups(t *testing.T) {
	t.Parallel()
	targets, path := testbed.NewTargets(t)
	k := testbed.NewBackupFixture(t, targets, path)
	k.Create("local") // holds every key

	for range 3 {
		k.SkipAhead(time.Minute)
		file := filepath.Join(path, backupfile.FileName(k.Create("local").Backup))
		info, err := os.Stat(file)
		k.Check(err)
		k.Check(os.Truncate(file, info.Size()-1))
	}
	k.RunBackupTasks(0)

	warnings := k.Engine.Backups.BackupStatus().Warnings
	if len(warnings) != 1 || !strings.Contains(warnings[0].Reason, "skipped 1 more") {
		t.Errorf("got %+v, want a warning that one backup was not checked", warnings)
	}
}

// The test is not parallel, because it changes the HSM.
func TestANodeThatAwaitsAMasterKeyDoesNotBlameTheBackup(t *testing.T) {
	targets, path := testbed.NewTargets(t)
	k := testbed.NewBackupFixture(t, targets, path)
	k.RotatesMasterKeys()

	const holder = "node_2" // the fixture is node_1
	k.AddSelf(holder, command.LatestVersion())
	hsm, now := &testbed.HSMMasterKeys{}, k.Now().UnixMilli()
	k.Check(hsm.GenerateMasterKey(t.Context(), 2))
	k.Propose(command.BeginMasterKey{Generation: 2, Maker: holder, At: now})
	k.Propose(command.HoldMasterKey{Generation: 2, Node: holder, Check: hsm.MasterKeys()[2], At: now})
	k.Propose(command.ActivateMasterKey{Generation: 2, At: now})
	k.Create("local")
	k.RunBackupTasks(0)

	k.RemoveFromHSM(2)
	k.RunBackupTasks(0)
	k.WantFindings()
}
