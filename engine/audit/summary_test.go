package audit

import (
	"encoding/json"
	"fmt"
	"os"
	"testing"
	"time"
)

// countsOf runs a summary, and returns its counts by subject and outcome.
func countsOf(t *testing.T, l *Log, q Query) (string, *Summary) {
	t.Helper()
	found, err := l.Search(t.Context(), q)
	check(t, err)
	counts := map[string]int{}
	for _, g := range found.Summary.Groups {
		var e Entry
		check(t, json.Unmarshal(g.Last, &e))
		counts[fmt.Sprint(e.Subject, "/", g.Succeeded)] += g.Count
	}
	return fmt.Sprint(counts), found.Summary
}

func TestSummaryCoversItsPeriod(t *testing.T) {
	t.Parallel()
	l, now := mustOpen(t, Config{Dir: t.TempDir(), Node: "node-1", SegmentBytes: minSegmentBytes, Durability: Relaxed}), sample().Time
	defer mustClose(t, l)
	write := func(subject string, days int, edit func(*Record)) {
		r := sample()
		r.Subject, r.Time = subject, now.AddDate(0, 0, -days)
		edit(r)
		_, err := l.Append(r)
		check(t, err)
	}
	write("rare", 40, func(*Record) {})
	write("rare", 20, func(*Record) {})
	for i := range 3000 {
		write("busy", 1, func(r *Record) { r.Source = fmt.Sprint("192.0.2.7:", i) })
	}
	write("busy", 0, func(r *Record) { r.Result = Started })
	write("busy", 0, func(r *Record) { r.Context = "other" })
	write("busy", 0, func(r *Record) { r.Items = []Item{{Code: "a"}, {}} })
	write("busy", 0, func(r *Record) { r.Items = []Item{{Code: "a"}} })
	write("busy", 0, func(r *Record) { r.Result, r.Resource = Denied, `,"result":"success"` })
	q := Query{Context: "user-pii", From: now.AddDate(0, 0, -30), GroupBy: ByResource, Limit: 10}
	got, s := countsOf(t, l, q)
	if got != "map[busy/false:2 busy/true:3001 rare/true:1]" || len(s.Hours) != 3 || !s.RetainedSince.IsZero() {
		t.Errorf("got %s, %+v", got, s)
	}
	refs, err := listSegments(l.cfg.Dir)
	check(t, err)
	check(t, os.Remove(refs[0].path))
	q.Limit = 1
	if _, s = countsOf(t, l, q); s.Ungrouped != 2 || !s.RetainedSince.Equal(now.AddDate(0, 0, -1)) {
		t.Errorf("an incomplete summary is %+v", s)
	}
}

// A namesake is used under the name of another key, so only its key versions tell the two apart.
func TestIdentityFollowsKeyVersions(t *testing.T) {
	t.Parallel()
	l, now := mustOpen(t, longConfig(t)), sample().Time
	defer mustClose(t, l)
	for i, r := range []Record{
		{Subject: "before"}, {Subject: "old"}, {Subject: "new"}, {Subject: "old", KeyID: "key_old"},
		{Subject: "new", KeyID: "key_new"}, {Subject: "both", KeyID: "key_new", Items: []Item{{}, {KeyID: "key_old"}}},
	} {
		r.Time, r.Context, r.Result = now.Add(time.Duration(i)*time.Hour), "pay", Success
		_, err := l.Append(&r)
		check(t, err)
	}
	first, second := now.Add(time.Hour), now.Add(2*time.Hour)
	for want, id := range map[string]*Identity{
		"map[both/true:1 new/true:2]": {Names: []Tenure{{Name: "pay", From: second}}, Own: []string{"key_new"}, Foreign: []string{"key_old"}},
		"map[both/true:1 old/true:2]": {Names: []Tenure{{Name: "aside", From: first}, {"pay", first, second}}, Own: []string{"key_old"}},
	} {
		id.Context = true
		if got, _ := countsOf(t, l, Query{Identity: id, GroupBy: BySubject, Limit: 10}); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

// BenchmarkSummary summarizes 100,000 matching records, as the page of a busy context does.
func BenchmarkSummary(b *testing.B) {
	l, err := Open(Config{Dir: b.TempDir(), Node: "node-1", Durability: Relaxed})
	if err != nil {
		b.Fatal(err)
	}
	defer l.Close()
	const n = 100_000
	for i := range n {
		r := sample()
		r.Subject, r.Source = fmt.Sprint("app_", i%100), fmt.Sprint("192.0.2.7:", i%60000)
		if _, err := l.Append(r); err != nil {
			b.Fatal(err)
		}
	}
	r := sample()
	q := Query{
		Tenant: r.Tenant, Actions: []string{r.Action}, From: r.Time, GroupBy: BySubject, Limit: 1000,
		Identity: &Identity{Context: true, Names: []Tenure{{Name: r.Context}}},
	}
	for b.Loop() {
		found, err := l.Search(b.Context(), q)
		if err != nil || found.Next != 0 || found.Summary.Hours[r.Time.Truncate(time.Hour).UnixMilli()] != n {
			b.Fatal("the summary is incomplete", err)
		}
	}
}
