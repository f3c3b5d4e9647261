package main

import (
	"io"
	"strings"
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

func TestRestoreWarningDoesNotCountEntriesAsRecords(t *testing.T) {
	t.Parallel()
	var notes strings.Builder
	a := &app{stdout: io.Discard, stderr: &notes}
	if err := a.printRestored(wire.BackupReport{SkippedFound: 7}); err != nil {
		t.Fatal(err)
	}

	if got := notes.String(); !strings.Contains(got, "keep the backup") || strings.Contains(got, "7") {
		t.Errorf("got %q, want a warning without a count", got)
	}
}
