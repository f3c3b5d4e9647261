package auditquery

import (
	"context"
	"slices"
	"time"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/usecase"
)

// WalkAudit shows a use case that has an audit record of its own what a query finds in the caller's tenant, the newest
// records first. It ends after about the time of a search, or when see returns false. The answer has no records and
// says how far it got: Next goes on there.
//
// A node that does not answer is left out from then on, so that the others are not held up by it at each page.
func (s *Queries) WalkAudit(
	ctx context.Context, c *usecase.Call, q audit.Query, after string, fn func(*audit.Entry) bool,
) (*SearchResult, error) {
	if _, err := s.base.AuthorizeUser(c, rbac.SearchAudit); err != nil {
		return nil, err
	}
	if s.config.Search == nil {
		return nil, errSearchUnavailable
	}
	from, err := parseCursor(after)
	if err != nil {
		return nil, err
	}
	ctx, done, err := s.limiter.begin(ctx, c.Subject.ID)
	if err != nil {
		return nil, err
	}
	defer done()
	q.Tenant, q.Limit = c.Subject.Tenant, MaxLimit
	end := time.Now().Add(searchTimeout / 2) // which leaves the last page the other half
	walked := &SearchResult{next: from}
	for first := true; ; first = false {
		parts := s.config.Search(ctx, &q, "", walked.next)
		if slices.ContainsFunc(parts, func(p NodeResult) bool { return p.Problem == ProblemBusy }) {
			if first {
				return nil, errTooManySearches
			}
			break // the next walk goes on there
		}
		page := merge(parts, walked.next, q.Limit)
		for _, p := range page.Missing {
			page.next[p.Node] = endOfLog
		}
		more := page.visit(fn, end)
		walked.next, walked.Reached, walked.Missing = page.next, page.Reached, append(walked.Missing, page.Missing...)
		if walked.Next = walked.next.String(); walked.Next == "" {
			walked.Reached = time.Time{}
			break
		}
		if !more {
			break
		}
	}
	if err := s.base.RecheckUser(c, rbac.SearchAudit); err != nil { // it may have taken longer than a lease
		return nil, err
	}
	return walked, nil
}

// visit passes the records of a page to fn until time runs out, at least one, and updates next and Reached.
func (a *SearchResult) visit(fn func(*audit.Entry) bool, end time.Time) (more bool) {
	shown := 0
	for more = true; more && shown < len(a.Records); shown++ {
		more = fn(&a.Records[shown]) && time.Now().Before(end)
	}
	for _, left := range slices.Backward(a.Records[shown:]) { // the newest of each node says where to go on
		a.next[left.Node] = left.Sequence + 1
	}
	if shown > 0 && (shown < len(a.Records) || a.Reached.IsZero()) {
		a.Reached, _ = time.Parse(time.RFC3339Nano, a.Records[shown-1].Time) // the log wrote it
	}
	return more && time.Now().Before(end)
}
