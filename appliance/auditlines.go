package appliance

import (
	"context"
	"encoding/json"
	"time"

	"cryptoserve/engine/audit"
	"cryptoserve/engine/auditquery"
)

// The node calls by which another member reads this node's audit log as it is. Older programs do not answer them.
const (
	// methodExtent takes a span and answers an audit.Extent, both as JSON.
	methodExtent = "audit-extent"
	// methodLines takes an audit.LinesQuery as JSON and answers with lines.
	methodLines = "audit-lines"
)

// span is a time between two others; a zero one is no limit.
type span struct {
	From time.Time `json:"from,omitzero"`
	To   time.Time `json:"to,omitzero"`
}

func (n *node) extent(ctx context.Context, s span) (audit.Extent, error) {
	return n.audit.Extent(ctx, s.From, s.To)
}

func (n *node) ownLines(ctx context.Context, request []byte) ([]byte, error) {
	var q audit.LinesQuery
	if err := json.Unmarshal(request, &q); err != nil {
		return nil, err
	}
	return n.audit.Lines(ctx, q)
}

// extents asks all members at once which records a time covers.
func (n *node) extents(ctx context.Context, from, to time.Time) []auditquery.NodeExtent {
	members, ids := n.logs("")
	return atOnce(ids, func(id string) auditquery.NodeExtent {
		extent, trouble := readLog(ctx, n, id, members[id], methodExtent, span{from, to}, n.extent)
		return auditquery.NodeExtent{Node: id, Problem: trouble, Extent: extent}
	})
}

// lines reads some of one member's log. Known is false when there is no such member.
func (n *node) lines(ctx context.Context, id string, q audit.LinesQuery) (lines []byte, known bool, err error) {
	members, ids := n.logs(id)
	if id == "" || len(ids) == 0 {
		return nil, false, nil
	}
	if id == n.identity.NodeID {
		lines, err = n.audit.Lines(ctx, q)
	} else {
		var request []byte
		if request, err = json.Marshal(q); err == nil {
			lines, err = n.request(ctx, members[id], methodLines, request)
		}
	}
	_ = n.troubleOf(id, err) // which logs it
	return lines, true, err
}
