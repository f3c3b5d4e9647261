package backups_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"cryptoserve/engine/backupfile"
	"cryptoserve/engine/enginetest/testbed"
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
