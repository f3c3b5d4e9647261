package auditquery

import (
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"cryptoserve/engine/audit"
)

// Group counts similar requests on one node.
type Group struct {
	Count     int
	Succeeded bool
	Last      audit.Entry
}

// addSummaries adds the nodes' summaries to the result, with a warning for each that is incomplete.
func (r *SearchResult) addSummaries(q *audit.Query, parts []NodeResult) {
	r.Hours = map[int64]int{}
	for i := range parts {
		node, summary := parts[i].Node, parts[i].Summary
		if summary == nil {
			continue
		}
		for _, g := range summary.Groups {
			group := Group{Count: g.Count, Succeeded: g.Succeeded}
			if json.Unmarshal(g.Last, &group.Last) != nil { // a damaged line
				summary.Ungrouped += g.Count
				continue
			}
			r.Groups = append(r.Groups, group)
		}
		for start, n := range summary.Hours {
			r.Hours[start] += n
		}
		if summary.Ungrouped > 0 {
			r.Warnings = append(r.Warnings, fmt.Sprintf("%d requests on %s are not listed, because a summary has at "+
				"most %d groups; search the records instead", summary.Ungrouped, node, q.Limit))
		}
		since := summary.RetainedSince
		if since.After(q.From) && (q.Identity == nil || since.After(q.Identity.Names[0].From)) {
			r.Warnings = append(r.Warnings, fmt.Sprintf("%s no longer has its audit records from before %s; "+
				"see the audit archive, if there is one", node, since.UTC().Format(time.RFC3339)))
		}
	}
	slices.SortStableFunc(r.Groups, func(a, b Group) int { return b.time().Compare(a.time()) })
}

func (g *Group) time() time.Time {
	at, _ := time.Parse(time.RFC3339Nano, g.Last.Time) // the log writes only valid timestamps
	return at
}
