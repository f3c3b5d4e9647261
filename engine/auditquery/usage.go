package auditquery

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"maps"
	"slices"
	"time"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/usecase"
)

// UsageRequest says whose operations with data are wanted, by month.
type UsageRequest struct {
	Month string // 2026-12; empty means all
	// Tenants adds up each tenant, for those who run the appliance for them.
	Tenants bool
	Limit   int    // how many rows at most; 0 is MaxLimit
	After   string // Next of an answer
}

// UsageRow is what an application, or a person, had the appliance do in a month by one operation.
type UsageRow struct {
	audit.UsageRow

	TenantName string // as it is called now; empty when it is gone
	Name       string // likewise of the subject
}

// UsageResult is what the logs of all nodes add up to.
type UsageResult struct {
	Rows []UsageRow // in order of month, tenant, subject and action
	Next string
	// Since is from when on every record was counted.
	Since   time.Time
	Missing []NodeResult // nodes that did not answer
}

// NodeUsage is what the log of one node adds up to.
type NodeUsage struct {
	Node    string // its id
	Problem string // why it is not known
	audit.Usage
}

var errBadMonth = fault.BadField("month", "is no month such as 2026-12")

// requiredAction is the right that the wish takes: who may make tenants may know how much each of them does, but not by
// whom.
func (w *UsageRequest) requiredAction() rbac.Action {
	if w.Tenants {
		return rbac.CreateTenant
	}
	return rbac.SearchAudit
}

// AuditUsage adds up the audit logs of all nodes. People see their own tenant, as in a search.
func (s *Queries) AuditUsage(ctx context.Context, c *usecase.Call, req *UsageRequest) (*UsageResult, error) {
	r := c.Begin(rbac.SearchAudit)
	r.Resource = "usage"
	if req.Month != "" {
		r.Resource += " month=" + req.Month
	}
	if req.Tenants {
		r.Resource += " of all tenants"
	}
	result, err := s.auditUsage(ctx, c, req)
	if err := s.base.Finish(c, &r, err); err != nil {
		return nil, err
	}
	return result, nil
}

func (s *Queries) auditUsage(ctx context.Context, c *usecase.Call, req *UsageRequest) (*UsageResult, error) {
	if _, err := s.base.AuthorizeUser(c, req.requiredAction()); err != nil {
		return nil, err
	}
	if s.config.Usage == nil {
		return nil, errSearchUnavailable
	}
	limit := cmp.Or(req.Limit, MaxLimit)
	if limit < 1 || limit > MaxLimit {
		return nil, errBadLimit
	}
	if _, err := time.Parse("2006-01", req.Month); req.Month != "" && err != nil {
		return nil, errBadMonth
	}
	// one more tells whether there is more
	q := audit.UsageQuery{Tenant: c.Subject.Tenant, Month: req.Month, Limit: limit + 1}
	if req.Tenants {
		q.Tenant, q.Whole = "", true
	}
	if req.After != "" {
		text, err := base64.RawURLEncoding.DecodeString(req.After)
		if err != nil || len(text) > maxCursorBytes ||
			json.Unmarshal(text, &q.After) != nil || q.After == (audit.UsageKey{}) {
			return nil, errBadCursor
		}
	}
	ctx, done, err := s.limiter.begin(ctx, c.Subject.ID)
	if err != nil {
		return nil, err
	}
	defer done()
	parts := s.config.Usage(ctx, &q)
	if len(parts) > 0 && !slices.ContainsFunc(parts, func(p NodeUsage) bool { return p.Problem != ProblemBusy }) {
		return nil, errTooManySearches
	}
	// As after a search.
	if _, err := s.base.ReauthorizeUser(c, req.requiredAction()); err != nil {
		return nil, err
	}
	result := mergeUsage(parts, limit)
	s.resolveNames(result.Rows)
	return result, nil
}

// mergeUsage returns the first rows of what the nodes have. Each has given as many as there can be in the answer, so
// none of them lacks a part.
func mergeUsage(parts []NodeUsage, limit int) *UsageResult {
	result, sums := &UsageResult{Rows: []UsageRow{}}, map[audit.UsageKey]audit.UsageCounts{}
	whole := true
	for i := range parts {
		p := &parts[i]
		if p.Problem != "" {
			result.Missing = append(result.Missing, NodeResult{Node: p.Node, Problem: p.Problem})
			continue
		}
		for _, row := range p.Rows {
			sums[row.UsageKey] = sums[row.UsageKey].Plus(row.UsageCounts)
		}
		// A log that has lost records decides; otherwise the oldest one does.
		switch {
		case p.Before && (whole || p.Since.After(result.Since)):
			result.Since, whole = p.Since, false
		case whole && !p.Since.IsZero() && (result.Since.IsZero() || p.Since.Before(result.Since)):
			result.Since = p.Since
		}
	}
	for _, work := range slices.SortedFunc(maps.Keys(sums), audit.UsageKey.Compare) {
		if len(result.Rows) == limit {
			text, _ := json.Marshal(result.Rows[limit-1].UsageKey) // texts alone
			result.Next = base64.RawURLEncoding.EncodeToString(text)
			break
		}
		result.Rows = append(result.Rows, UsageRow{UsageRow: audit.UsageRow{UsageKey: work, UsageCounts: sums[work]}})
	}
	return result
}

// resolveNames says what tenants and subjects are called.
func (s *Queries) resolveNames(rows []UsageRow) {
	view := s.base.Store.View()
	for i := range rows {
		row := &rows[i]
		tenant := view.Tenant(row.Tenant)
		if t := tenant.Record(); t != nil {
			row.TenantName = t.Name
		}
		if a := tenant.Application(row.Subject); a != nil {
			row.Name = a.Name
		} else if u := tenant.User(row.Subject); u != nil {
			row.Name = u.Name
		}
	}
}
