package api

import (
	"context"
	"net/url"
	"strconv"
	"time"

	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rights"
	"cryptoserve/engine/auditquery"
	"cryptoserve/engine/usecase"
)

// AuditEngine searches the audit logs.
type AuditEngine interface {
	SearchAudit(ctx context.Context, call *usecase.Call, wish *auditquery.SearchRequest) (*auditquery.SearchResult, error)
	AuditUsage(ctx context.Context, call *usecase.Call, wish *auditquery.UsageRequest) (*auditquery.UsageResult, error)
	AuditExtents(ctx context.Context, call *usecase.Call, from, to time.Time) ([]auditquery.NodeExtent, error)
	AuditLines(ctx context.Context, call *usecase.Call, wish auditquery.LinesRequest) ([]byte, error)
}

func auditRoutes(l Limits) []route {
	return []route{
		listRow(l, "/api/v1/audit", rights.SearchAudit, (*Server).searchAudit),
		listRow(l, "/api/v1/audit/usage", rights.SearchAudit, (*Server).auditUsage),
		listRow(l, "/api/v1/audit/logs", rights.SearchAudit, (*Server).auditLogs),
		listRow(l, "/api/v1/audit/lines", rights.SearchAudit, (*Server).auditLines),
	}
}

func (s *Server) searchAudit(x *exchange) error {
	wish, err := auditWish(x.r.URL.RawQuery)
	if err != nil {
		return err
	}
	found, err := s.config.Engine.SearchAudit(x.r.Context(), &x.call, wish)
	if err != nil {
		return err
	}
	answer := wire.AuditResponse{Records: make([]wire.AuditRecord, len(found.Records)), Missing: missingLogs(found.Missing)}
	for i := range found.Records {
		answer.Records[i] = wire.AuditRecord(found.Records[i])
	}
	if !found.Reached.IsZero() {
		answer.SearchedTo = milliseconds(found.Reached.UnixMilli())
	}
	if !found.Since.IsZero() {
		answer.Since = milliseconds(found.Since.UnixMilli())
	}
	answer.Next, answer.Absent = found.Next, found.Absent
	return x.answer(answer)
}

func missingLogs(parts []auditquery.NodeResult) []wire.AuditMissing {
	missing := make([]wire.AuditMissing, 0, len(parts))
	for i := range parts {
		missing = append(missing, wire.AuditMissing{Node: parts[i].Node, Reason: parts[i].Problem})
	}
	return missing
}

func (s *Server) auditUsage(x *exchange) error {
	wish := new(auditquery.UsageRequest)
	err := readQuery(x.r.URL.RawQuery, &auditQuery{limit: &wish.Limit, texts: map[string]*string{"month": &wish.Month, "after": &wish.After},
		flags: map[string]*bool{"tenants": &wish.Tenants}})
	if err != nil {
		return err
	}
	found, err := s.config.Engine.AuditUsage(x.r.Context(), &x.call, wish)
	if err != nil {
		return err
	}
	answer := wire.AuditUsageResponse{Usage: make([]wire.AuditUsage, 0, len(found.Rows)), Missing: missingLogs(found.Missing), More: wire.More{Next: found.Next}}
	for i := range found.Rows {
		row := &found.Rows[i]
		answer.Usage = append(answer.Usage, wire.AuditUsage{
			Month: row.Month, Tenant: row.Tenant, TenantName: row.TenantName, Subject: row.Subject, Name: row.Name, Action: row.Action,
			Calls: row.Calls, Items: row.Items, Refused: row.Refused,
		})
	}
	if !found.Since.IsZero() {
		answer.Since = milliseconds(found.Since.UnixMilli())
	}
	return x.answer(answer)
}

func (s *Server) auditLogs(x *exchange) error {
	var from, to time.Time
	if err := readQuery(x.r.URL.RawQuery, &auditQuery{times: map[string]*time.Time{"from": &from, "to": &to}}); err != nil {
		return err
	}
	parts, err := s.config.Engine.AuditExtents(x.r.Context(), &x.call, from, to)
	if err != nil {
		return err
	}
	answer := wire.AuditLogsResponse{Logs: []wire.AuditLog{}, Missing: []wire.AuditMissing{}}
	for i := range parts {
		if p := &parts[i]; p.Problem != "" {
			answer.Missing = append(answer.Missing, wire.AuditMissing{Node: p.Node, Reason: p.Problem})
		} else {
			answer.Logs = append(answer.Logs, wire.AuditLog{Node: p.Node, First: p.First, Last: p.Last})
		}
	}
	return x.answer(answer)
}

// ndjson is JSON with a value on each line, for which no media type is registered.
var ndjson = []string{"application/x-ndjson"}

func (s *Server) auditLines(x *exchange) error {
	var wish auditquery.LinesRequest
	err := readQuery(x.r.URL.RawQuery, &auditQuery{
		texts: map[string]*string{"node": &wish.Node}, numbers: map[string]*uint64{"after": &wish.After, "last": &wish.Last},
	})
	if err != nil {
		return err
	}
	lines, err := s.config.Engine.AuditLines(x.r.Context(), &x.call, wish)
	if err == nil {
		err = x.holdBody(int64(len(lines)))
	}
	if err != nil {
		return err
	}
	x.contentType, x.out = ndjson, lines
	return nil
}

// auditWish reads the query of a search.
func auditWish(raw string) (*auditquery.SearchRequest, error) {
	w := new(auditquery.SearchRequest)
	return w, readQuery(raw, &auditQuery{limit: &w.Limit, texts: map[string]*string{
		"receipt": &w.Receipt, "request_id": &w.RequestID, "subject": &w.Subject, "action": &w.Action, "context": &w.Context, "key_id": &w.KeyID,
		"result": &w.Result, "code": &w.Code, "after": &w.After,
	}, times: map[string]*time.Time{"from": &w.From, "to": &w.To}, flags: map[string]*bool{"changes": &w.Changes, "missed": &w.Missed}})
}

// auditQuery is where the parameters of a query go.
type auditQuery struct {
	limit   *int
	texts   map[string]*string
	numbers map[string]*uint64
	times   map[string]*time.Time
	flags   map[string]*bool
}

func readQuery(raw string, q *auditQuery) error {
	query, err := url.ParseQuery(raw)
	if err != nil {
		return malformedQuery("parameters that can be read")
	}
	for name, values := range query {
		switch {
		case len(values) != 1:
			return malformedField(printable([]byte(name)), "appears more than once")
		case q.texts[name] != nil:
			*q.texts[name] = values[0]
		case q.numbers[name] != nil:
			if *q.numbers[name], err = strconv.ParseUint(values[0], 10, 62); err != nil {
				return malformedField(name, "is no number of a record")
			}
		case q.times[name] != nil:
			if *q.times[name], err = time.Parse(time.RFC3339, values[0]); err != nil {
				return malformedField(name, "is no time such as 2026-12-24T18:00:00Z")
			}
		case q.flags[name] != nil:
			if *q.flags[name] = values[0] == "true"; !*q.flags[name] && values[0] != "false" {
				return malformedField(name, "is neither true nor false")
			}
		case name == "limit" && q.limit != nil:
			if *q.limit, err = strconv.Atoi(values[0]); err != nil || *q.limit < 1 {
				return malformedField(name, "is not 1 to "+strconv.Itoa(auditquery.MaxLimit))
			}
		default:
			return malformedField(printable([]byte(name)), "is not known")
		}
	}
	return nil
}
