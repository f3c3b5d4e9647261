package compat

import (
	"encoding/json"
	"testing"
)

// ReportPrefix marks the test log lines from which `make verify-compat` builds its summary table.
const ReportPrefix = "COMPARED "

// Line is a row of the table that `make verify-compat` prints.
type Line struct {
	What  string `json:"what"`
	Kind  string `json:"kind"`
	Count int    `json:"count"`
}

// Report adds a row to the table that `make verify-compat` prints.
func Report(tb testing.TB, what, kind string, count int) {
	tb.Helper()
	raw, err := json.Marshal(Line{what, kind, count})
	if err != nil {
		tb.Fatal(err)
	}
	tb.Log(ReportPrefix + string(raw))
}
