package auditquery

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"cryptoserve/engine/audit"
)

// TestMergeGivesEachRecordOnce pages through the logs of three nodes, one of which has no time for its whole log at
// first.
func TestMergeGivesEachRecordOnce(t *testing.T) {
	start := time.Date(2026, 12, 24, 0, 0, 0, 0, time.UTC)
	logs := map[string][]audit.Entry{}
	var all []string // the newest first
	for i := range 60 {
		node := fmt.Sprint("node-", i%7%3)
		e := audit.Entry{
			Node: node, Sequence: uint64(len(logs[node]) + 1),
			Time: start.Add(time.Duration(i) * time.Minute).Format(time.RFC3339Nano),
		}
		logs[node] = append(logs[node], e)
		all = append(all, node+"/"+fmt.Sprint(e.Sequence))
	}
	slices.Reverse(all)
	const limit = 4
	slow := true
	search := func(node string, before uint64) NodeResult {
		p := NodeResult{Node: node}
		for _, e := range slices.Backward(logs[node]) {
			if before > 0 && e.Sequence >= before {
				continue
			}
			if slow && node == "node-1" && len(p.Records) == 2 {
				slow = false
				p.Next = e.Sequence + 1
				p.Reached, _ = time.Parse(time.RFC3339Nano, p.Records[1].Time)
				return p
			}
			if p.Records = append(p.Records, e); len(p.Records) == limit {
				p.Next = e.Sequence
				return p
			}
		}
		return p
	}
	var got []string
	for after := ""; ; {
		from, err := parseCursor(after)
		if err != nil {
			t.Fatal(err)
		}
		result := merge([]NodeResult{
			search("node-0", from["node-0"]), search("node-1", from["node-1"]), search("node-2", from["node-2"]),
		}, from, limit)
		for _, e := range result.Records {
			got = append(got, e.Node+"/"+fmt.Sprint(e.Sequence))
		}
		if after = result.Next; after == "" || len(got) > len(all) {
			break
		}
	}
	if !slices.Equal(got, all) {
		t.Errorf("got  %v\nwant %v", got, all)
	}
}

func TestParseCursorRejectsInvalidInput(t *testing.T) {
	for _, after := range []string{"x", "!", "e30", "bnVsbA", "eyJhIjotMX0"} {
		if p, err := parseCursor(after); err == nil {
			t.Errorf("parseCursor(%q): got %v, want an error", after, p)
		}
	}
}

// TestSearchLimiter: a person who clicks quickly waits for the search before, which takes 4 s at most. Nobody waits for
// ever.
func TestSearchLimiter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSearchLimiter(searchTimeout)
		begin := func(subject string, takes time.Duration) {
			t.Helper()
			_, done, err := s.begin(t.Context(), subject)
			if err != nil {
				t.Fatal(err)
			}
			time.AfterFunc(takes, done)
		}
		begin("ann", searchTimeout)
		begin("ann", time.Minute)
		if _, _, err := s.begin(t.Context(), "ann"); !errors.Is(err, errSearchInProgress) {
			t.Errorf("a second one of a subject: %v", err)
		}
		begin("ben", time.Minute)
		if _, _, err := s.begin(t.Context(), "eve"); !errors.Is(err, errTooManySearches) {
			t.Errorf("a third one: %v", err)
		}
		time.Sleep(time.Minute)
		begin("eve", 0)
		synctest.Wait()
	})
}
