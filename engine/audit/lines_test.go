package audit

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"cryptoserve/tools/dev/testenv"
)

// linesOf returns all pages of Log.Lines for a query.
func linesOf(t *testing.T, l *Log, q LinesQuery) string {
	t.Helper()
	var all strings.Builder
	for {
		text, err := l.Lines(t.Context(), q)
		check(t, err)
		if len(text) == 0 {
			return all.String()
		}
		all.Write(text)
		last, _ := sequenceOf(text[bytes.LastIndexByte(text[:len(text)-1], '\n')+1:])
		if last <= q.After {
			t.Fatalf("record %d after %d", last, q.After)
		}
		q.After = last
	}
}

// tenants writes a log with hourly records from two tenants and the appliance.
func tenants(t *testing.T, n int) (*Log, []string) {
	t.Helper()
	cfg := smallConfig(t)
	l := mustOpen(t, cfg)
	for i := 1; i <= n; i++ {
		r := Record{Time: testStart.Add(time.Duration(i) * time.Hour), Tenant: fmt.Sprint("tenant-", i%2), Action: "crypto.encrypt", Result: Success}
		if i%10 == 0 {
			r.Tenant, r.Action = "", "cluster.remove"
		}
		_, err := l.Append(&r)
		check(t, err)
	}
	var lines []string
	for line := range strings.Lines(printed(t, cfg.Dir)) {
		if !strings.Contains(line, `"segment":`) {
			lines = append(lines, line)
		}
	}
	return l, lines
}

func TestLinesAreThoseOfTheLog(t *testing.T) {
	l, lines := tenants(t, 300)
	for _, q := range []LinesQuery{{}, {After: 299}, {After: 300}, {After: 17, Last: 100}, {After: 17, Last: 18}, {After: 17, Last: 17}, {Last: 1000}} {
		last := uint64(len(lines))
		if q.Last > 0 {
			last = min(last, q.Last)
		}
		if got := linesOf(t, l, q); got != strings.Join(lines[q.After:last], "") {
			t.Errorf("%+v: %d bytes", q, len(got))
		}
	}
}

// Records that the caller cannot view are reduced to their sequence number and hash.
func TestLinesOfOthersAreWithheld(t *testing.T) {
	l, lines := tenants(t, 60)
	for _, appliance := range []bool{false, true} {
		got := strings.SplitAfter(linesOf(t, l, LinesQuery{Tenant: "tenant-1", Appliance: appliance}), "\n")
		for i, line := range lines {
			want := line
			if n := i + 1; n%2 == 0 && (!appliance || n%10 != 0) {
				want = fmt.Sprintf(`{"v":1,"seq":%d,%s`, n, line[strings.Index(line, `"hash"`):])
			}
			if got[i] != want {
				t.Errorf("appliance %t: got %s, want %s", appliance, got[i], want)
			}
		}
	}
}

func TestExtent(t *testing.T) {
	testenv.Slow(t)
	l, _ := tenants(t, 300)
	at := func(hour int) time.Time {
		if hour == 0 {
			return time.Time{}
		}
		return testStart.Add(time.Duration(hour) * time.Hour)
	}
	look := func(when string) {
		t.Helper()
		for _, test := range []struct {
			from, to    int
			first, last uint64
		}{{0, 0, 1, 300}, {1, 301, 1, 300}, {7, 8, 7, 7}, {100, 200, 100, 199}, {300, 0, 300, 300}, {301, 0, 0, 0}, {0, 1, 0, 0}, {9, 9, 0, 0}, {0, 2, 1, 1}} {
			got, err := l.Extent(t.Context(), at(test.from), at(test.to))
			check(t, err)
			if got != (Extent{test.first, test.last}) {
				t.Errorf("%s: hours %d to %d are records %+v, want %d to %d", when, test.from, test.to, got, test.first, test.last)
			}
		}
	}
	look("without indexes")
	k := workerAt(t, l, newKey(t), 14, func(c *RetentionConfig) { c.Retention = 0 })
	check(t, k.runOnce(t.Context()))
	for more := true; more; {
		var err error
		more, err = k.indexer.round(t.Context())
		check(t, err)
	}
	look("with indexes")
}
