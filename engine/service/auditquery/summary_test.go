package auditquery

import (
	"fmt"
	"testing"
	"time"

	"cryptoserve/engine/audit"
)

// A node of release 1.3.0 searches by name, and returns records instead of a summary.
func TestSummaryOfANodeThatSearchesByName(t *testing.T) {
	t.Parallel()
	const before, after = "2026-01-01T09:30:00Z", "2026-01-01T10:30:00Z"
	created := time.Date(2026, 1, 1, 10, 0, 0, 0, time.UTC)
	q := &audit.Query{GroupBy: audit.BySubject, Identity: &audit.Identity{
		Names: []audit.Tenure{{Name: "pay", From: created}}, Own: []string{"key_new"}, Foreign: []string{"key_old"},
		OtherKinds: []string{"secret"},
	}}
	found := audit.SearchResult{Records: []audit.Entry{
		{Subject: "namesake", Time: before},
		{Subject: "foreign", Time: after, KeyID: "key_old"},
		{Subject: "secret", Time: after, Action: "secret.read"},
		{Subject: "named", Time: after},
		{Subject: "item", Time: after, KeyID: "key_old", Items: [][]any{{1, 0, "a"}, {1, 1, "", "", "key_new"}}},
		{Subject: "failed", Time: after, KeyID: "key_new", Items: [][]any{{1, 0, "a"}}},
	}}
	for i := range found.Records {
		found.Records[i].Result = audit.Success.String()
	}
	found.Filter(q)
	r := SearchResult{Records: found.Records}
	r.addSummaries(q, nil)
	succeeded := map[string]bool{}
	for _, g := range r.Groups {
		succeeded[g.Last.Subject] = g.Succeeded
	}
	if got := fmt.Sprint(succeeded); got != "map[failed:false item:true named:true]" || r.Hours[created.UnixMilli()] != 3 {
		t.Errorf("got %s and the hours %v", got, r.Hours)
	}
}
