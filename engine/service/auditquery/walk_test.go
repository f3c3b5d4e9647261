package auditquery

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"cryptoserve/engine/audit"
)

// TestWalkResumes ends within pages, as when there is no time for more.
func TestWalkResumes(t *testing.T) {
	start := time.Date(2026, 12, 24, 0, 0, 0, 0, time.UTC)
	logs := make([][]audit.Entry, 2) // the newest first
	var all []string
	for i := range 40 {
		at := i % 3 % 2
		e := audit.Entry{
			Node: fmt.Sprint("node-", at), Sequence: uint64(len(logs[at]) + 1),
			Time: start.Add(time.Duration(i) * time.Minute).Format(time.RFC3339Nano),
		}
		logs[at] = slices.Insert(logs[at], 0, e)
		all = slices.Insert(all, 0, e.Time)
	}
	const limit = 10
	var got []string
	for from := (cursor{}); len(got) < len(all); {
		var parts []NodeResult
		for i, log := range logs {
			p := NodeResult{Node: fmt.Sprint("node-", i)}
			log = slices.DeleteFunc(slices.Clone(log), func(e audit.Entry) bool {
				return from[p.Node] > 0 && e.Sequence >= from[p.Node]
			})
			if p.Records = log; len(log) > limit {
				p.Records, p.Next = log[:limit], log[limit-1].Sequence
			}
			parts = append(parts, p)
		}
		page := merge(parts, from, limit)
		left := 4
		more := page.visit(func(e *audit.Entry) bool {
			got = append(got, e.Time)
			left--
			return left > 0
		}, time.Now().Add(time.Hour))
		if last := got[len(got)-1]; more || page.Reached.Format(time.RFC3339Nano) != last {
			t.Fatalf("stopped at %s: reached %v, more: %v", last, page.Reached, more)
		}
		from = page.next
	}
	if !slices.Equal(got, all) {
		t.Errorf("got  %v\nwant %v", got, all)
	}
}
