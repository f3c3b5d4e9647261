package auditquery

import (
	"encoding/base64"
	"encoding/json"
	"slices"
	"time"

	"cryptoserve/engine/audit"
)

// cursor records where a paged search resumes. It maps each node ID to the Query.Before value for that node's next
// search, or to endOfLog if the node has no more records.
type cursor map[string]uint64

const endOfLog = 1

// maxCursorBytes limits the size of an encoded cursor. It leaves room for the positions of many nodes.
const maxCursorBytes = 4096

func parseCursor(after string) (cursor, error) {
	if after == "" {
		return cursor{}, nil
	}
	text, err := base64.RawURLEncoding.DecodeString(after)
	var p cursor
	if err != nil || len(after) > maxCursorBytes || json.Unmarshal(text, &p) != nil || len(p) == 0 {
		return nil, errBadCursor
	}
	return p, nil
}

func (p cursor) String() string {
	for _, before := range p {
		if before != endOfLog {
			text, _ := json.Marshal(p) // cannot fail for a map of integers
			return base64.RawURLEncoding.EncodeToString(text)
		}
	}
	return ""
}

// merge combines the nodes' search results into one page, newest first. If one node's search stopped early, that node
// may still have older matches. Other nodes' records that predate the point where it stopped are therefore deferred to
// a later page, which keeps the pages in time order.
func merge(parts []NodeResult, from cursor, limit int) *SearchResult {
	result, next := &SearchResult{Records: []audit.Entry{}}, cursor{}
	type found struct {
		entry *audit.Entry
		at    time.Time
		part  *NodeResult
	}
	var all []found
	for i := range parts {
		p := &parts[i]
		if p.Problem != "" {
			result.Missing = append(result.Missing, *p)
			if before, known := from[p.Node]; known {
				next[p.Node] = before
			}
			continue
		}
		if p.Next > 0 && p.Reached.After(result.Reached) {
			result.Reached = p.Reached
		}
		next[p.Node] = max(p.Next, endOfLog)
		for j := range p.Records {
			at, _ := time.Parse(time.RFC3339Nano, p.Records[j].Time) // the log writes only valid timestamps
			all = append(all, found{&p.Records[j], at, p})
		}
	}
	slices.SortStableFunc(all, func(a, b found) int { return b.at.Compare(a.at) })
	left := map[*NodeResult]bool{}
	for _, one := range all {
		if left[one.part] {
			continue
		}
		if len(result.Records) == limit || one.at.Before(result.Reached) {
			left[one.part], next[one.part.Node] = true, one.entry.Sequence+1
			continue
		}
		result.Records = append(result.Records, *one.entry)
	}
	result.next, result.Next = next, next.String()
	return result
}
