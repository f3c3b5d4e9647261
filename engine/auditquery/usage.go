package auditquery

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"maps"
	"slices"
	"time"

	"cryptoserve/engine/access/rights"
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
	audit.WorkDone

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
	audit.Worked
}

var errMonth = fault.BadField("month", "is no month such as 2026-12")

// needs is the right that the wish takes: who may make tenants may know how much each of them does, but not by whom.
func (w *UsageRequest) needs() rights.Action {
	if w.Tenants {
		return rights.CreateTenant
	}
	return rights.SearchAudit
}

// AuditUsage adds up the audit logs of all nodes. People see their own tenant, as in a search.
func (s *Queries) AuditUsage(ctx context.Context, c *usecase.Call, wish *UsageRequest) (*UsageResult, error) {
	r := c.Begin(rights.SearchAudit)
	r.Resource = "usage"
	if wish.Month != "" {
		r.Resource += " month=" + wish.Month
	}
	if wish.Tenants {
		r.Resource += " of all tenants"
	}
	answer, err := s.auditUsage(ctx, c, wish)
	if err := s.base.Finish(c, &r, err); err != nil {
		return nil, err
	}
	return answer, nil
}

func (s *Queries) auditUsage(ctx context.Context, c *usecase.Call, wish *UsageRequest) (*UsageResult, error) {
	if _, err := s.base.AuthorizeUser(c, wish.needs()); err != nil {
		return nil, err
	}
	if s.config.Usage == nil {
		return nil, errNoTrail
	}
	limit := cmp.Or(wish.Limit, MaxLimit)
	if limit < 1 || limit > MaxLimit {
		return nil, errAuditLimit
	}
	if _, err := time.Parse("2006-01", wish.Month); wish.Month != "" && err != nil {
		return nil, errMonth
	}
	q := audit.WorkQuery{Tenant: c.Subject.Tenant, Month: wish.Month, Limit: limit + 1} // one more tells whether there is more
	if wish.Tenants {
		q.Tenant, q.Whole = "", true
	}
	if wish.After != "" {
		text, err := base64.RawURLEncoding.DecodeString(wish.After)
		if err != nil || len(text) > longestAfter || json.Unmarshal(text, &q.After) != nil || q.After == (audit.Work{}) {
			return nil, errAuditAfter
		}
	}
	ctx, done, err := s.searches.begin(ctx, c.Subject.ID)
	if err != nil {
		return nil, err
	}
	defer done()
	parts := s.config.Usage(ctx, &q)
	if len(parts) > 0 && !slices.ContainsFunc(parts, func(p NodeUsage) bool { return p.Problem != ProblemBusy }) {
		return nil, errSearches
	}
	// As after a search.
	if _, err := s.base.ReauthorizeUser(c, wish.needs()); err != nil {
		return nil, err
	}
	answer := addUp(parts, limit)
	s.nameRows(answer.Rows)
	return answer, nil
}

// addUp returns the first rows of what the nodes have. Each has given as many as there can be in the answer, so none of them lacks a part.
func addUp(parts []NodeUsage, limit int) *UsageResult {
	answer, sums := &UsageResult{Rows: []UsageRow{}}, map[audit.Work]audit.Amount{}
	whole := true
	for i := range parts {
		p := &parts[i]
		if p.Problem != "" {
			answer.Missing = append(answer.Missing, NodeResult{Node: p.Node, Problem: p.Problem})
			continue
		}
		for _, row := range p.Rows {
			sums[row.Work] = sums[row.Work].Plus(row.Amount)
		}
		// A log that has lost records decides; otherwise the oldest one does.
		switch {
		case p.Before && (whole || p.Since.After(answer.Since)):
			answer.Since, whole = p.Since, false
		case whole && !p.Since.IsZero() && (answer.Since.IsZero() || p.Since.Before(answer.Since)):
			answer.Since = p.Since
		}
	}
	for _, work := range slices.SortedFunc(maps.Keys(sums), audit.Work.Compare) {
		if len(answer.Rows) == limit {
			text, _ := json.Marshal(answer.Rows[limit-1].Work) // texts alone
			answer.Next = base64.RawURLEncoding.EncodeToString(text)
			break
		}
		answer.Rows = append(answer.Rows, UsageRow{WorkDone: audit.WorkDone{Work: work, Amount: sums[work]}})
	}
	return answer
}

// nameRows says what tenants and subjects are called.
func (s *Queries) nameRows(rows []UsageRow) {
	view := s.base.Ledger.View()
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
