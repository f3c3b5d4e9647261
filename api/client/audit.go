package client

import (
	"cmp"
	"context"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"cryptoserve/api/wire"
)

// SearchAudit searches the audit logs of all nodes, newest record first. To continue, pass the response's Next as
// q.After.
func (c *Client) SearchAudit(ctx context.Context, q wire.AuditQuery) (wire.AuditResponse, error) {
	values := url.Values{}
	for _, part := range [][2]string{
		{"from", q.From}, {"to", q.To}, {"request_id", q.RequestID}, {"receipt", q.Receipt}, {"subject", q.Subject}, {"action", q.Action},
		{"context", q.Context}, {"key_id", q.KeyID}, {"result", q.Result}, {"code", q.Code}, {"after", q.After}, {"category", q.Category},
		{"object", q.Object}, {"group_by", q.GroupBy}, {"fingerprint", q.Fingerprint}, {"label", q.Label},
	} {
		if part[1] != "" {
			values.Set(part[0], part[1])
		}
	}
	for name, wanted := range map[string]bool{"changes": q.Changes, "missed": q.Missed, "exact_action": q.ExactAction} {
		if wanted {
			values.Set(name, "true")
		}
	}
	if q.Limit != 0 {
		values.Set("limit", strconv.Itoa(q.Limit))
	}
	from := apiPath("audit")
	if len(values) > 0 {
		from.path += "?" + values.Encode()
	}
	return get[wire.AuditResponse](ctx, c, from)
}

// AuditUsage returns the requests or uses of each caller from the audit logs of all nodes. It fetches pages until it has
// q.Limit rows, and sets the response's Next cursor if more rows remain.
func (c *Client) AuditUsage(ctx context.Context, q wire.AuditUsageQuery) (wire.AuditUsageResponse, error) {
	whole := wire.AuditUsageResponse{Usage: []wire.AuditUsage{}, Missing: []wire.AuditMissing{}, More: wire.More{Next: q.After}}
	for {
		size := pageSize
		if q.Limit > 0 {
			size = min(size, q.Limit-len(whole.Usage))
		}
		p := Page{After: whole.Next}
		from := apiPath("audit/usage")
		from.path += p.query(size)
		for _, filter := range [][2]string{
			{"month", q.Month}, {"subjects", q.Subjects}, {"object", q.Object}, {"key_id", q.KeyID}, {"group_by", q.GroupBy},
		} {
			if name, value := filter[0], filter[1]; value != "" {
				from.path += "&" + name + "=" + url.QueryEscape(value)
			}
		}
		if q.Days != 0 {
			from.path += "&days=" + strconv.Itoa(q.Days)
		}
		if q.Recent {
			from.path += "&recent=true"
		}
		if q.Tenants {
			from.path += "&tenants=true"
		}
		answer, err := get[wire.AuditUsageResponse](ctx, c, from)
		if err != nil {
			return wire.AuditUsageResponse{}, err
		}
		whole.Usage, whole.Next = append(whole.Usage, answer.Usage...), answer.Next
		whole.Since = max(whole.Since, answer.Since) // RFC 3339 UTC timestamps sort as text
		for _, m := range answer.Missing {
			if !slices.Contains(whole.Missing, m) {
				whole.Missing = append(whole.Missing, m)
			}
		}
		for _, warning := range answer.Warnings {
			if !slices.Contains(whole.Warnings, warning) {
				whole.Warnings = append(whole.Warnings, warning)
			}
		}
		whole.Days = answer.Days
		whole.OwnApplications = whole.OwnApplications || answer.OwnApplications

		if whole.Next == "" || q.Limit > 0 && len(whole.Usage) >= q.Limit {
			return whole, nil
		}
	}
}

// AuditLogs returns, for each node, the range of audit records written in the given period. A zero time leaves that end
// of the period open.
func (c *Client) AuditLogs(ctx context.Context, from, to time.Time) (wire.AuditLogsResponse, error) {
	return get[wire.AuditLogsResponse](ctx, c, periodPath("audit/logs", from, to))
}

// AuditAttestation is like AuditLogs, but returns a statement that can be verified offline.
func (c *Client) AuditAttestation(ctx context.Context, from, to time.Time) (wire.AuditAttestation, error) {
	return get[wire.AuditAttestation](ctx, c, periodPath("audit/attestation", from, to))
}

func periodPath(path string, from, to time.Time) endpoint {
	values := url.Values{}
	for name, limit := range map[string]time.Time{"from": from, "to": to} {
		if !limit.IsZero() {
			values.Set(name, limit.UTC().Format(time.RFC3339Nano))
		}
	}
	period := apiPath(path)
	if len(values) > 0 {
		period.path += "?" + values.Encode()
	}
	return period
}

// AuditLines returns about 1 MiB of raw lines from one node's audit log, in order. The result is empty at the end of
// the log. To continue, pass the sequence number (the "seq" field) of the last line as q.After.
func (c *Client) AuditLines(ctx context.Context, q wire.AuditLinesQuery) ([]byte, error) {
	values := url.Values{"node": {q.Node}}
	for name, n := range map[string]uint64{"after": q.After, "last": q.Last} {
		if n > 0 {
			values.Set(name, strconv.FormatUint(n, 10))
		}
	}
	lines := apiPath("audit/lines")
	lines.path += "?" + values.Encode()
	return call[[]byte](ctx, c, operation{method: http.MethodGet, endpoint: lines, authenticated: true, repeatable: true, mediaType: linesType})
}

// WriteAuditUsage writes usage as CSV with a header row.
func WriteAuditUsage(w io.Writer, usage []wire.AuditUsage) error {
	to := NewCSV(w)
	to.Write("month", "tenant", "tenant_id", "subject", "subject_id", "operation", "calls", "batch_items", "refused",
		"failed_items")
	for i := range usage {
		u := &usage[i]
		row := []string{u.Month, u.TenantName, u.Tenant, u.Name, u.Subject, u.Action}
		for _, n := range [...]uint64{u.Calls, u.Items, u.Refused, u.FailedItems} {
			row = append(row, strconv.FormatUint(n, 10))
		}
		to.Write(row...)
	}
	return to.Flush()
}

// ProveRecord returns an inclusion proof (c2sp.org/tlog-proof) for the audit record that receipt identifies. The
// receipt is the value of an Audit-Receipt header. The proof can be verified offline.
func (c *Client) ProveRecord(ctx context.Context, receipt string) ([]byte, error) {
	node, rest, _ := strings.Cut(receipt, "/")
	sequence, hash, _ := strings.Cut(rest, "/")
	// Substitute "-" for any missing part of the receipt. The request then still matches the route, and the server's
	// error explains the receipt format.
	to := apiPath("audit/proofs", node, cmp.Or(url.PathEscape(sequence), "-"), cmp.Or(url.PathEscape(hash), "-"))
	return call[[]byte](ctx, c, operation{method: http.MethodGet, endpoint: to, authenticated: true, repeatable: true, mediaType: "text/plain"})
}

// AuditPolicy returns the trust policy (c2sp.org/tlog-policy) for verifying audit checkpoints and proofs.
func (c *Client) AuditPolicy(ctx context.Context) ([]byte, error) {
	return call[[]byte](ctx, c, operation{method: http.MethodGet, endpoint: apiPath("audit/policy"), authenticated: true, repeatable: true, mediaType: "text/plain"})
}

// AuditFile returns a c2sp.org/tlog-tiles resource from a node's signed audit log: "checkpoint", or a tile such as
// "tile/0/000".
func (c *Client) AuditFile(ctx context.Context, node, path string) ([]byte, error) {
	file := apiPath("audit/files")
	file.path += "?" + url.Values{"node": {node}, "path": {path}}.Encode()
	return call[[]byte](ctx, c, operation{method: http.MethodGet, endpoint: file, authenticated: true, repeatable: true, mediaType: streamType})
}
