package peers

import (
	"context"
	"errors"
	"slices"
	"time"

	"cryptoserve/cluster/transport"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/service/auditquery"
)

// timeSpan is a time interval. A zero bound means no limit.
type timeSpan struct {
	From time.Time `json:"from,omitzero"`
	To   time.Time `json:"to,omitzero"`
}

// AuditLogs reads the audit logs of all members: the local one directly, the others by RPC.
type AuditLogs struct {
	peers *Service
	local *audit.Log
}

// ServeAuditLog lets other members read the local audit log, and returns the reader of all logs.
func (s *Service) ServeAuditLog(local *audit.Log) *AuditLogs {
	a := &AuditLogs{peers: s, local: local}
	methodAudit.Handle(s, reportBusy(local.Search))
	methodWork.Handle(s, reportBusy(local.Usage))
	methodExtent.Handle(s, reportBusy(a.localExtent))
	methodLines.Handle(s, func(ctx context.Context, _ string, q audit.LinesQuery) ([]byte, error) {
		return local.Lines(ctx, q)
	})
	return a
}

// reportBusy wraps the function read as a peer RPC handler. The handler translates audit.ErrBusy into an error code
// that the calling member can recognize.
func reportBusy[Q, R any](read func(context.Context, Q) (R, error)) func(context.Context, string, Q) (R, error) {
	return func(ctx context.Context, _ string, q Q) (R, error) {
		result, err := read(ctx, q)
		if errors.Is(err, audit.ErrBusy) {
			err = &transport.RemoteError{Code: transport.CodeBusy, Detail: audit.ErrBusy.Detail}
		}
		return result, err
	}
}

// localExtent also tallies the newest records, because an export of the extent needs their tally.
func (a *AuditLogs) localExtent(ctx context.Context, s timeSpan) (audit.Extent, error) {
	extent, err := a.local.Extent(ctx, s.From, s.To)
	if err == nil {
		_ = a.local.Tally(ctx, time.Now()) // RunTallies logs failures; without the tally, the export is incomplete
	}
	return extent, err
}

// Search searches the audit logs of all members, or of a single member if the "only" argument is a node ID. The
// "before" argument is the paging cursor. It maps each node ID to the sequence number at which the previous page ended.
func (a *AuditLogs) Search(
	ctx context.Context, q *audit.Query, only string, before map[string]uint64,
) []auditquery.NodeResult {
	nodes := slices.DeleteFunc(a.peers.nodes(), func(m Member) bool { return only != "" && m.ID != only })
	return fanOut(nodes, func(m Member) auditquery.NodeResult {
		page := *q
		if page.Before = before[m.ID]; page.Before == 1 { // no record precedes the first one
			return auditquery.NodeResult{Node: m.ID}
		}
		found, err := readLog(ctx, a.peers, m, methodAudit, page, a.local.Search)
		return auditquery.NodeResult{Node: m.ID, Problem: a.problem(m.ID, err), SearchResult: found}
	})
}

// Usage returns the request counts in the audit log of each member.
func (a *AuditLogs) Usage(ctx context.Context, q *audit.UsageQuery) []auditquery.NodeUsage {
	return fanOut(a.peers.nodes(), func(m Member) auditquery.NodeUsage {
		usage, err := readLog(ctx, a.peers, m, methodWork, *q, a.local.Usage)
		return auditquery.NodeUsage{Node: m.ID, Problem: a.problem(m.ID, err), Usage: usage}
	})
}

// Extents returns, for each member, the sequence numbers of the audit records that fall within a time span.
func (a *AuditLogs) Extents(ctx context.Context, from, to time.Time) []auditquery.NodeExtent {
	return fanOut(a.peers.nodes(), func(m Member) auditquery.NodeExtent {
		extent, err := readLog(ctx, a.peers, m, methodExtent, timeSpan{from, to}, a.localExtent)
		return auditquery.NodeExtent{Node: m.ID, Problem: a.problem(m.ID, err), Extent: extent}
	})
}

// Lines reads raw lines from one member's audit log. The "known" result is false if there is no such member.
func (a *AuditLogs) Lines(ctx context.Context, id string, q audit.LinesQuery) (lines []byte, known bool, err error) {
	m, known := a.peers.Node(id)
	if !known {
		return nil, false, nil
	}
	lines, err = readLog(ctx, a.peers, m, methodLines, q, a.local.Lines)
	_ = a.problem(id, err) // logs the error
	return lines, true, err
}

// LastRecords returns the number of the last record in each member's log, by node. It omits members that do not
// respond. An empty log counts as 0.
func (a *AuditLogs) LastRecords(ctx context.Context) map[string]uint64 {
	nodes := a.peers.nodes()
	extents := fanOut(nodes, func(m Member) *audit.Extent {
		if m.ID == a.peers.nodeID {
			return &audit.Extent{Last: a.local.Status().Durable}
		}
		remote, err := methodExtent.Call(ctx, a.peers, m, timeSpan{})
		if err != nil {
			return nil
		}
		return &remote
	})
	last := map[string]uint64{}
	for i, extent := range extents {
		if extent != nil {
			last[nodes[i].ID] = extent.Last
		}
	}
	return last
}

// readLog calls the RPC method on a member. If the member is this node, it calls the "local" function instead.
func readLog[Q, R any](
	ctx context.Context, s *Service, m Member, method Method[Q, R], q Q, local func(context.Context, Q) (R, error),
) (R, error) {
	if m.ID == s.nodeID {
		return local(ctx, q)
	}
	return method.Call(ctx, s, m, q)
}

// problem logs why a member's audit log could not be read, and returns a description to show to the caller. It returns
// "" if err is nil.
func (a *AuditLogs) problem(id string, err error) string {
	remote, ok := errors.AsType[*transport.RemoteError](err)
	if errors.Is(err, audit.ErrBusy) || ok && remote.Code == transport.CodeBusy {
		return auditquery.ProblemBusy
	}
	if err != nil {
		a.peers.log.Warn("failed to search audit log", "node", id, "error", err)
		return "the node is unreachable or cannot read its audit log; see its log for the cause"
	}
	return ""
}
