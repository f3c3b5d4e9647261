package audit

import (
	"bytes"
	"fmt"
	"testing"
	"time"
)

// TestTallies checks that tallies count each record once, across a restart and more tenants than fit in one tally, and
// that exactly the tallies have the tally mark.
func TestTallies(t *testing.T) {
	t.Parallel()
	cfg := Config{Dir: t.TempDir(), Node: "node-1", SegmentBytes: 2 << 20, Durability: Relaxed, Tallies: true, Unmarked: true}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	l, err := Open(cfg)
	must(err)
	write := func(r Record) {
		r.Result = Success
		_, err := l.Append(&r)
		must(err)
	}
	write(Record{Tenant: "own", Action: "crypto.encrypt"})
	must(l.Tally(t.Context(), time.Now()))
	write(Record{Tenant: "own", Action: "cluster.read"})
	must(l.Close())
	l, err = Open(cfg)
	must(err)
	defer func() { must(l.Close()) }()
	write(Record{Action: "session.login"})
	for i := range 1500 {
		write(Record{Tenant: fmt.Sprint("other-", i), Action: "crypto.encrypt"})
	}
	must(l.Tally(t.Context(), time.Now()))
	newest := l.Status().Sequence
	if must(l.Tally(t.Context(), time.Now())); l.Status().Sequence != newest {
		t.Error("an idle log got another tally")
	}

	lines, err := l.Lines(t.Context(), LinesQuery{Tenant: "own"})
	must(err)
	var chain Chain
	var tallies, own, appliance, last uint64
	for text := range bytes.Lines(lines) {
		line, err := chain.Next(text)
		must(err)
		tally, is := ParseTally(text)
		if HasTallyMark(line.Hash) != is {
			t.Errorf("wrong mark: %s", text)
		}
		if is {
			if tally.First != last+1 {
				t.Errorf("after record %d: %.400s", last, text)
			}
			tallies, own, appliance, last = tallies+1, own+tally.Count("own"), appliance+tally.ApplianceCount(), tally.Last
		}
	}
	if tallies != 3 || own != 2 || appliance != 2 || last < 1504 || bytes.Contains(lines, []byte("other-")) {
		t.Errorf("%d tallies up to record %d count %d own and %d appliance-level records", tallies, last, own, appliance)
	}
	for action, want := range map[string]int{"": 3, "audit.tally": 3} {
		found, err := l.Search(t.Context(), Query{Tenant: "own", Appliance: true, Action: action, Limit: 10})
		if must(err); len(found.Records) != want {
			t.Errorf("a search for the action %q finds %d records, want %d", action, len(found.Records), want)
		}
	}
}

// TestTallyTagIsStable pins the tag, which existing tallies contain.
func TestTallyTagIsStable(t *testing.T) {
	t.Parallel()
	if got := tallyTag("node-1", 7, "tenant_1"); got != "bc60545a6fd0fb7596e1bb3706a63351" {
		t.Errorf("got %v, want tag bc60545a6fd0fb7596e1bb3706a63351", got)
	}
}
