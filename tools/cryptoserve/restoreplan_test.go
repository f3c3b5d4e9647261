package main

import (
	"strings"
	"testing"

	"cryptoserve/api/wire"
)

func TestPlanText(t *testing.T) {
	t.Parallel()
	current := wire.BackupReport{Plan: &wire.RestorePlan{
		ChoicesFound: 1, Choices: []wire.KeyChoice{{Key: "t/k", Text: "Two keys.", Command: "choose"}},
		Sections: []wire.RestoreSection{
			{Effect: "stops", Title: "Stops", Count: 3, Entries: []wire.RestoreEntry{{Text: "a\x1b"}}},
			{Effect: "changed", Title: "Other"},
			{Effect: "added", Title: "Added", Count: 7, Kinds: []wire.RestoreCount{{Kind: "key", Count: 7}}},
		},
	}}
	released := wire.BackupReport{Changed: []string{"a"}, ChangedFound: 1}
	for want, report := range map[string]wire.BackupReport{
		"Stops (3):\n  a\n  and 2 more\n\nKeys to choose (1):\n  t/k: Two keys.\n    The cluster's side stays. To use the " +
			"backup's, run:\n    choose\n\nAdded (7):\n  key: 7\n\nbackup ": current,
		"Changed by a forced restore (1):\n  a\n\nbackup ": released,
	} {
		var out strings.Builder
		if err := (&app{stdout: &out}).printBackupReport(report); err != nil || !strings.HasPrefix(out.String(), want) {
			t.Errorf("got %q, %v, want it to begin with %q", &out, err, want)
		}
	}
}
