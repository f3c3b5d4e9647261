package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"cryptoserve/api/wire"
	"cryptoserve/tools/dev/testenv"
)

func TestPlanText(t *testing.T) {
	t.Parallel()
	report := wire.BackupReport{Plan: &wire.RestorePlan{
		ChoicesFound: 1, Choices: []wire.KeyChoice{{Key: "t/k", Text: "Two keys.", Command: "choose"}},
		Sections: []wire.RestoreSection{
			{Effect: "stops", Title: "Stops", Count: 3, Entries: []wire.RestoreEntry{{Text: "a\x1b"}}},
			{Effect: "changed", Title: "Other"},
			{Effect: "added", Title: "Added", Count: 7, Kinds: []wire.RestoreCount{{Kind: "key", Count: 7}}},
		},
	}}
	const want = "Stops (3):\n  a\n  and 2 more\n\nKeys to choose (1):\n  t/k: Two keys.\n    The cluster's side stays. " +
		"To use the backup's, run:\n    choose\n\nAdded (7):\n  key: 7\n\nbackup "

	var out strings.Builder
	if err := (&app{stdout: &out}).printBackupReport(report); err != nil || !strings.HasPrefix(out.String(), want) {
		t.Errorf("got %q, %v, want it to begin with %q", &out, err, want)
	}
}

// The response exceeds the client's default limit.
func TestRehearsalReadsLargePlans(t *testing.T) {
	testenv.Slow(t)
	const plan = `{"sections":[{"effect":"changed","count":1,"entries":[{"text":"the last record"}]}]}`
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_, _ = fmt.Fprintf(w, `{%s"plan":%s}`, strings.Repeat(" ", 33<<20), plan)
	}))
	defer server.Close()

	code, out := runAgainst(t, server, server.Certificate(), "backup", "rehearse", "b")
	if code != 0 || !strings.Contains(out, "the last record") {
		t.Errorf("got exit code %d, want 0 and the plan:\n%s", code, out)
	}
}
