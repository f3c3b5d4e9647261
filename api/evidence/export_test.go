package evidence

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"cryptoserve/engine/audit"
	"cryptoserve/tools/dev/testenv"
)

func (a *fakeAppliance) export(t testing.TB, e Export) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "export")
	_, err := Write(t.Context(), a, dir, e)
	check(t, err)
	return dir
}

func verified(t testing.TB, dir string) *Report {
	t.Helper()
	r, err := Verify(dir, Check{})
	check(t, err)
	return r
}

func minute(n int) time.Time { return startTime.Add(time.Duration(n) * time.Minute) }

func TestExportVerifies(t *testing.T) {
	t.Parallel()
	a := newFakeAppliance(t, map[string]int{"node-1": 1500, "node-2": 300, "node-3": 1})
	a.sign(t)
	for name, test := range map[string]struct {
		Export
		first, last uint64 // for node-1, including one record on each side of the period
	}{
		"all":             {Export{}, 1, 1500},
		"an hour":         {Export{From: minute(60), To: minute(120)}, 60, 121},
		"until":           {Export{To: minute(256)}, 1, 257},
		"since":           {Export{From: minute(1200)}, 1200, 1500},
		"a tile":          {Export{From: minute(257), To: minute(511)}, 257, 512},
		"all by its time": {Export{From: minute(0), To: minute(5000)}, 1, 1500},
	} {
		r := verified(t, a.export(t, test.Export))
		if r.Verdict == Tampered || len(r.Logs) == 0 || r.Logs[0].First != test.first || r.Logs[0].Last != test.last || r.Logs[0].Signed != 1500 {
			t.Errorf("%s: want untampered records %d to %d with 1500 signed, got:\n%s", name, test.first, test.last, r)
		}
		for _, text := range r.Unproven {
			if !strings.Contains(text, "no records for this period") {
				t.Errorf("%s: got %s, want only empty periods to be unproven", name, text)
			}
		}
	}
}

// TestInterruptedExportResumes interrupts an export at successive API calls, leaving a partial line each time. The
// result must match an uninterrupted export.
func TestInterruptedExportResumes(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	a := newFakeAppliance(t, map[string]int{"node-1": 5000, "node-2": 300})
	a.sign(t)
	e := Export{To: minute(4800), partBytes: 1 << 20, Tables: []Table{CSV, JSON}}
	a.calls = 0
	whole := a.export(t, e)
	calls := a.calls
	dir := filepath.Join(t.TempDir(), "export")
	for a.failAt = 1; a.failAt <= calls; a.failAt++ {
		a.calls = 0
		if _, err := Write(t.Context(), a, dir, e); err == nil {
			break
		} else if !errors.Is(err, errUnreachable) {
			t.Fatalf("got %v, want nil or errUnreachable", err)
		}
		if r, err := Verify(dir, Check{}); err == nil && r.Verdict != Incomplete {
			t.Errorf("an interrupted export:\n%s", r)
		}
		if parts, _ := filepath.Glob(filepath.Join(dir, "node-1", "*"+linesSuffix)); len(parts) > 0 {
			file, err := os.OpenFile(parts[len(parts)-1], os.O_APPEND|os.O_WRONLY, 0)
			check(t, err)
			_, err = file.WriteString(`{"v":1,"seq":4711,"syn`)
			check(t, errors.Join(err, file.Close()))
		}
	}
	if a.failAt < 5 {
		t.Errorf("it was interrupted %d times only", a.failAt)
	}
	for _, name := range filesOf(t, whole) {
		want, err := os.ReadFile(filepath.Join(whole, name))
		check(t, err)
		if got, err := os.ReadFile(filepath.Join(dir, name)); err != nil || name != manifestName && string(got) != string(want) {
			t.Errorf("%s has %d bytes and not %d, %v", name, len(got), len(want), err)
		}
	}
	if r := verified(t, dir); !r.OK() || len(r.Unproven) > 0 {
		t.Errorf("want verdict Verified with nothing unproven, got:\n%v", r)
	}
	a.failAt, a.calls = 0, 0
	if _, err := Write(t.Context(), a, dir, e); err != nil || a.calls > 0 {
		t.Errorf("a complete export asked %d times, %v", a.calls, err)
	}
	if _, err := Write(t.Context(), a, dir, Export{}); !errors.Is(err, ErrFolder) ||
		!strings.Contains(err.Error(), "different period") {
		t.Errorf("another export into the same folder: %v", err)
	}
	if _, err := Write(t.Context(), a, filepath.Dir(dir), e); !errors.Is(err, ErrFolder) ||
		!strings.Contains(err.Error(), "unrelated files") {
		t.Errorf("an export into a folder with other files: %v", err)
	}
}

func filesOf(t *testing.T, dir string) []string {
	t.Helper()
	f, err := openExportDir(dir)
	check(t, err)
	names, err := f.files()
	check(t, errors.Join(err, f.Close()))
	slices.Sort(names)
	return names
}

// TestExportOfOneTenant checks that other tenants' records are withheld, which is incomplete without an
// attestation.
func TestExportOfOneTenant(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	a := newFakeAppliance(t, map[string]int{"node-1": 900})
	a.sign(t)
	a.tenant = "tenant-1"
	dir := a.export(t, Export{Tables: []Table{CSV}})
	r := verified(t, dir)
	if r.Verdict != Incomplete || r.Logs[0].Withheld != 600 || len(r.Unproven) != 1 {
		t.Errorf("want verdict Incomplete with 600 withheld records and 1 unproven item, got:\n%v", r)
	}
	sheet, err := os.ReadFile(filepath.Join(dir, "records.csv"))
	check(t, err)
	if n := strings.Count(string(sheet), "\r\n"); n != 301 || strings.Contains(string(sheet), "tenant-2") {
		t.Errorf("the table has %d lines", n)
	}
	if r := verified(t, a.export(t, Export{From: minute(100), To: minute(200)})); r.Verdict != Incomplete || !strings.Contains(strings.Join(r.Unproven, "\n"), "the timestamp of record") {
		t.Errorf("who sees no time beyond the export cannot know that it is whole:\n%s", r)
	}
}

// TestExportAfterRetention checks that an inclusion proof anchors the first record when retention has removed earlier
// records of its tile.
func TestExportAfterRetention(t *testing.T) {
	testenv.Slow(t)
	testenv.HeavyUnderRace(t)
	t.Parallel()
	a := newFakeAppliance(t, map[string]int{"node-1": 9000})
	a.sign(t)
	n := a.nodes["node-1"]
	now := minute(9000)
	k, err := audit.NewRetentionWorker(audit.RetentionConfig{Log: n.log, Key: n.token, Retention: 3000 * time.Minute, Now: func() time.Time { return now }})
	check(t, err)
	for removed := n.log.Removed(); removed == nil; removed = n.log.Removed() {
		runRetention(t, k)
	}
	n.size = int(n.log.Status().Sequence) + 1
	a.sign(t)
	dir := a.export(t, Export{})
	r := verified(t, dir)
	first := r.Logs[0].First
	if r.Verdict != Incomplete || first < 2 || len(r.Unproven) != 1 || !strings.Contains(r.Unproven[0], "retention rule") {
		t.Errorf("want verdict Incomplete due to retention only and first record >= 2, got first record %d:\n%s", first, r)
	}
	if first%tileWidth != 1 {
		if _, err := os.Stat(filepath.Join(dir, "node-1", proofName)); err != nil {
			t.Error(err)
		}
	}
	if first%tileWidth != 1 { // an export that ends within the first tile has only the proof of its first line
		short := a.export(t, Export{To: minute(int(first) + 1)})
		if r := verified(t, short); r.Verdict != Incomplete || !strings.Contains(strings.Join(r.Unproven, " "), "only by the hash chain") {
			t.Errorf("want verdict Incomplete with records covered only by the hash chain, got:\n%v", r)
		}
		forge(t, short, "node-1", 1)
		if r := verified(t, short); r.Verdict != Tampered || r.Findings[0].Record != first {
			t.Errorf("want verdict Tampered at record %d, got:\n%v", first, r)
		}
	}
	// A change in the first tile is found by the proof.
	part := filepath.Join(dir, "node-1", partName("node-1", first)[len("node-1/"):])
	text, err := os.ReadFile(part)
	check(t, err)
	lines := slices.Collect(strings.Lines(string(text)))
	before := ""
	for i := 1; i < len(lines); i++ {
		lines[i] = rewriteLine(lines[i], before, i == 1)
		before = hashOf(lines[i])
	}
	check(t, os.WriteFile(part, []byte(strings.Join(lines, "")), 0o600))
	if r := verified(t, dir); r.Verdict != Tampered || r.Findings[0].Record > first+1 || r.Findings[0].Last < first+1 {
		t.Errorf("want verdict Tampered with a finding that covers record %d, got:\n%v", first+1, r)
	}
}

// TestExportWithoutANode checks that an export skips an unreachable node and adds its log on the next run.
func TestExportWithoutANode(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	a := newFakeAppliance(t, map[string]int{"node-1": 10, "node-2": 20})
	a.sign(t)
	a.away = "node-2"
	dir := a.export(t, Export{})
	if r := verified(t, dir); r.Verdict != Incomplete || len(r.Logs) != 1 || len(r.Unproven) != 1 || !strings.Contains(r.Unproven[0], "node-2: the log is not in the export: it does not answer") {
		t.Errorf("want verdict Incomplete with 1 log and only the missing node-2 unproven, got:\n%v", r)
	}
	a.away = ""
	_, err := Write(t.Context(), a, dir, Export{})
	check(t, err)
	if r := verified(t, dir); !r.OK() || len(r.Logs) != 2 || len(r.Unproven) > 0 {
		t.Errorf("want verdict Verified with 2 logs and nothing unproven, got:\n%v", r)
	}
}

// TestForeignFilesAreReported checks that an unexpected file is reported regardless of its name.
func TestForeignFilesAreReported(t *testing.T) {
	t.Parallel()
	a := newFakeAppliance(t, map[string]int{"node-1": 10})
	a.sign(t)
	dir := a.export(t, Export{})
	lines, err := os.ReadFile(filepath.Join(dir, partName("node-1", 1)))
	check(t, err)
	for _, name := range []string{partName("node-1", 0), partName("node-1", 5), partName("node-2", 1), "node-1/more.ndjson", "more.ndjson", "more.txt"} {
		path := filepath.Join(dir, name)
		check(t, os.MkdirAll(filepath.Dir(path), 0o700))
		check(t, os.WriteFile(path, lines, 0o600))
		if r := verified(t, dir); !strings.Contains(r.String(), name) {
			t.Errorf("%s is not named:\n%s", name, r)
		}
		check(t, os.Remove(path))
	}
	check(t, os.Remove(filepath.Join(dir, "node-2")))
	if r := verified(t, dir); !r.OK() || len(r.Unproven) > 0 {
		t.Errorf("want verdict Verified with nothing unproven, got:\n%v", r)
	}
}

// TestExportUnsigned checks that unsigned logs can be exported and are reported as unsigned.
func TestExportUnsigned(t *testing.T) {
	t.Parallel()
	a := newFakeAppliance(t, map[string]int{"node-1": 500})
	dir := a.export(t, Export{From: minute(10), To: minute(90)})
	if r := verified(t, dir); r.Verdict != Incomplete || r.Logs[0].Signed > 0 || len(r.Unproven) != 1 || !strings.Contains(r.Unproven[0], "not signed") {
		t.Errorf("want verdict Incomplete only because the log is unsigned, got:\n%v", r)
	}
}

// TestVerifyWithOtherKeys checks that an export signed with other keys does not satisfy the auditor's saved policy.
func TestVerifyWithOtherKeys(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	a, b := newFakeAppliance(t, map[string]int{"node-1": 50}), newFakeAppliance(t, map[string]int{"node-1": 50})
	a.sign(t)
	b.sign(t)
	kept, err := a.AuditPolicy(t.Context())
	check(t, err)
	for _, test := range []struct {
		*fakeAppliance
		good bool
	}{{a, true}, {b, false}} {
		r, err := Verify(test.export(t, Export{}), Check{Policy: kept})
		check(t, err)
		if r.OK() != test.good || r.Own {
			t.Errorf("want %t:\n%s", test.good, r)
		}
	}
}
