package main

import (
	"encoding/json"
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

// The node rejects "detail", as 1.3.0 does, and its response exceeds the client's default limit.
func TestRehearsalFallsBackAndReadsLargePlans(t *testing.T) {
	testenv.Slow(t)
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var in map[string]any
		if json.NewDecoder(r.Body).Decode(&in) != nil || len(in) > 0 {
			w.Header().Set("Content-Type", "application/problem+json")
			w.WriteHeader(http.StatusBadRequest)
			_, _ = fmt.Fprint(w, `{"code":"malformed-request","errors":[{"field":"detail","detail":"is not recognized"}]}`)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_, _ = fmt.Fprintf(w, `{%s"changed":["the last record"],"changed_found":1}`, strings.Repeat(" ", 33<<20))
	}))
	defer server.Close()
	code, out := runAgainst(t, server, server.Certificate(), "backup", "rehearse", "b")
	if code != 0 || !strings.Contains(out, "earlier release") || !strings.Contains(out, "the last record") {
		t.Errorf("got exit code %d, want 0, a note and the plan:\n%s", code, out)
	}
}
