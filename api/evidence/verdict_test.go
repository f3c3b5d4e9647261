package evidence

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"cryptoserve/api/wire"
	"cryptoserve/engine/audit"
)

func expectVerdict(t *testing.T, dir string, want Verdict, text string) *Report {
	t.Helper()
	r := verified(t, dir)
	if r.Verdict != want || !strings.Contains(r.String(), text) {
		t.Errorf("want %s with %q, got %s:\n%s", want, text, r.Verdict, r)
	}
	return r
}

func TestVerdictsOfATenant(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a := attesting{newFakeAppliance(t, map[string]int{"node-1": 0, "node-2": 0, "node-3": 0}), t}
		start := time.Now()
		a.work(5, "node-2")
		a.work(70, "node-1")
		period := Export{From: start.Add(30 * time.Second), To: start.Add(50 * time.Second)}

		// node-2 was idle in the period, and node-3 has never written a record.
		dir := a.exportAs("tenant-1", period)
		r := expectVerdict(t, dir, Verified, "covered:   from 2000-01-01T00:00:30Z to 2000-01-01T00:00:50Z\nsigned at: 2000-01-01T00:01:")
		if r.Scope.Tenant != "tenant-1" || r.Logs[0].Withheld == 0 {
			t.Errorf("want scope tenant-1 with withheld records, got:\n%v", r)
		}
		d := readDraft(t, dir)
		if all := fmt.Sprintf("%s %s", d.lines, d.files); strings.Contains(all, "tenant-0") || strings.Contains(all, "tenant-2") {
			t.Error("the export names another tenant")
		}
		lines := d.lines["node-1"]
		own := slices.IndexFunc(lines, func(l string) bool { return strings.Contains(l, "T00:00:4") && strings.Contains(l, "tenant-1") })
		lines[own] = blank(lines[own])
		d.write(t, dir)
		expectVerdict(t, dir, Incomplete, "withheld records could belong")
		expectVerdict(t, dir, Incomplete, "the tenant has 6 of the records 21 to 41, but the export shows 5")
		d.manifest.To = period.To.Add(time.Second)
		d.write(t, dir)
		expectVerdict(t, dir, Tampered, "the period was modified")

		expectVerdict(t, a.exportAs("tenant-1", Export{}), Verified, "from the beginning to 2000-01-01T00:01:")
		expectVerdict(t, a.exportAs("tenant-1", Export{To: start.Add(time.Hour)}), Incomplete, "the end of the period was in the future")

		beforeSetup := Export{From: start.Add(-2 * time.Hour), To: start.Add(-time.Hour)}
		expectVerdict(t, a.exportAs("tenant-1", beforeSetup), Verified, "records:   none")

		// An unreachable node is added by the next run, which attests the period again.
		a.away = "node-2"
		dir = a.exportAs("tenant-1", Export{})
		expectVerdict(t, dir, Incomplete, "node-2: the log is not in the export")
		a.away = ""
		a.work(5, "node-1")
		_, err := Write(t.Context(), a, dir, Export{})
		check(t, err)
		expectVerdict(t, dir, Verified, "node-2: records 1 to")
	})
}

// TestBlankedRecordsDoNotReplaceExpiredOnes lets an editor who has an older export restore only the hashes of records
// that retention has removed from the period.
func TestBlankedRecordsDoNotReplaceExpiredOnes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a := attesting{newFakeAppliance(t, map[string]int{"node-1": 0}), t}
		a.work(50, "node-1")
		a.nodes["node-1"].expired = 30
		dir := a.exportAs("tenant-1", Export{})
		d := readDraft(t, dir)
		all := a.lines("node-1")
		for _, kept := range []int{0, 21} { // from the first record, and from the first tally
			d.lines["node-1"] = slices.Clone(all[kept:])
			for i := range 21 - kept + 1 {
				d.lines["node-1"][i] = blank(d.lines["node-1"][i])
			}
			d.write(t, dir)
			expectVerdict(t, dir, Incomplete, "node-1: ")
		}
	})
}

func TestFilesAddedToALogAreUnproven(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a := attesting{newFakeAppliance(t, map[string]int{"node-1": 0}), t}
		a.work(2, "node-1")
		dir := a.exportAs("tenant-1", Export{})
		genuine := readDraft(t, dir)
		for _, name := range []string{"node-1/late.ndjson", "node-1/tile/records.csv"} {
			d := genuine.clone()
			d.files[name] = []byte("forged\n")
			d.write(t, dir)
			expectVerdict(t, dir, Incomplete, name)
		}
	})
}

// expiring returns five lines at a time. Retention removes the first ten records once the first lines were read.
type expiring struct {
	*fakeAppliance
	removed uint64
}

func (a *expiring) AuditLines(ctx context.Context, q wire.AuditLinesQuery) ([]byte, error) {
	q.After, a.removed = max(q.After, a.removed), 10
	q.Last = min(q.Last, q.After+5)
	return a.fakeAppliance.AuditLines(ctx, q)
}

func TestRetentionDuringAnExportIsNotTampering(t *testing.T) {
	t.Parallel()
	a := newFakeAppliance(t, map[string]int{"node-1": 20})
	a.sign(t)
	dir := t.TempDir()
	if _, err := Write(t.Context(), &expiring{fakeAppliance: a}, dir, Export{}); !errors.Is(err, ErrFolder) {
		t.Errorf("the export ended with %v", err)
	}
	expectVerdict(t, dir, Incomplete, "interrupted")
}

// TestOnlyTheFirstTallyCounts simulates a compromised node that withholds a tenant's record and its tally, and writes
// another tally without that record.
func TestOnlyTheFirstTallyCounts(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a := attesting{newFakeAppliance(t, map[string]int{"node-1": 0}), t}
		a.work(2, "node-1")
		check(t, a.nodes["node-1"].log.Tally(t.Context(), time.Now()))
		written := a.lines("node-1") // tenant-0, tenant-1 and their tally
		start, _, _ := strings.Cut(written[2], `,"items":`)
		var forged string
		for latency := 0; forged == "" || !strings.HasPrefix(hashOf(forged), "00"); latency++ {
			forged = rewriteLine(fmt.Sprintf(`%s,"result":"success","latency_us":%d`, strings.Replace(start, `"seq":3`, `"seq":4`, 1), latency), hashOf(written[2]), false)
		}
		other := fmt.Sprintf("{\"v\":1,\"seq\":3,\"hash\":%q}\n", strings.Repeat("1", 64))
		for name, test := range map[string]struct {
			third    string
			unproven uint64
		}{"withheld": {blank(written[2]), 2}, "shown": {written[2], 2}, "never written": {other, 0}} {
			c := tallyChecker{scope: &Scope{Tenant: "tenant-1"}, extent: &audit.AttestedLog{Extent: audit.Extent{First: 1, Last: 2}}}
			for _, text := range []string{blank(written[0]), blank(written[1]), test.third, forged} {
				line, err := new(audit.Chain).Next([]byte(text))
				check(t, err)
				c.add(&line, []byte(text))
			}
			if c.unproven != test.unproven {
				t.Errorf("first tally %s: %d records are unproven, want %d", name, c.unproven, test.unproven)
			}
		}
	})
}
