package auditquery

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"cryptoserve/engine/audit"
)

// TestUsageAddsUpEachRowOnce pages through the sums of three nodes, of which each gives no more rows than an answer can
// have.
func TestUsageAddsUpEachRowOnce(t *testing.T) {
	const limit, applications = 3, 11
	row := func(i int) audit.UsageKey {
		return audit.UsageKey{Month: "2026-12", Tenant: "t", Subject: fmt.Sprintf("app_%02d", i)}
	}
	ask := func(node int, after audit.UsageKey) NodeUsage {
		p := NodeUsage{Node: fmt.Sprint("node-", node)}
		for i := range applications {
			if w := row(i); (i%3 == node || i%4 == 0) && w.Compare(after) > 0 && len(p.Rows) <= limit {
				p.Rows = append(p.Rows, audit.UsageRow{UsageKey: w, UsageCounts: audit.UsageCounts{Calls: uint64(i + 1)}})
			}
		}
		return p
	}
	var after audit.UsageKey
	for seen := 0; ; {
		result := mergeUsage([]NodeUsage{ask(0, after), ask(1, after), ask(2, after)}, limit)
		for _, r := range result.Rows {
			want := uint64(seen + 1)
			if seen%4 == 0 {
				want *= 3
			}
			if r.UsageKey != row(seen) || r.Calls != want {
				t.Errorf("row %d is %+v, want %d calls", seen, r, want)
			}
			seen++
		}
		if result.Next == "" {
			if seen != applications {
				t.Errorf("got %d usage rows, want %d", seen, applications)
			}
			return
		}
		text, err := base64.RawURLEncoding.DecodeString(result.Next)
		if err != nil || json.Unmarshal(text, &after) != nil {
			t.Fatalf("got cursor %q, want base64url-encoded JSON", result.Next)
		}
	}
}

// TestUsageSince: a log that has lost records decides, and otherwise the oldest one.
func TestUsageSince(t *testing.T) {
	part := func(day int, before bool) NodeUsage {
		return NodeUsage{Usage: audit.Usage{Since: time.Date(2026, 12, day, 0, 0, 0, 0, time.UTC), Before: before}}
	}
	for _, c := range []struct {
		parts []NodeUsage
		want  int
	}{
		{[]NodeUsage{part(3, false), part(2, false), part(9, false)}, 2},
		{[]NodeUsage{part(3, true), part(2, false), part(9, false)}, 3},
		{[]NodeUsage{part(1, false), part(4, true), part(6, true), part(5, true)}, 6},
	} {
		if got := mergeUsage(c.parts, 1).Since.Day(); got != c.want {
			t.Errorf("%v: since day %d, want %d", c.parts, got, c.want)
		}
	}
}
