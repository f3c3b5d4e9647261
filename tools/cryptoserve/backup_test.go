package main

import (
	"testing"

	"cryptoserve/api/wire"
)

// A long reason in any column but the last would widen every row of the list.
func TestBackupListShowsRehearsalFailureAsProblem(t *testing.T) {
	t.Parallel()
	row := backupsView([]wire.Backup{{ID: "b", RehearsalFailed: "the backup is damaged"}})[1]
	if rehearsed, problem := row[len(row)-2], row[len(row)-1]; rehearsed != "failed" || problem != "the backup is damaged" {
		t.Errorf("REHEARSED is %q and PROBLEM is %q", rehearsed, problem)
	}
}
