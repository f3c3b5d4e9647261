package auditquery

import (
	"context"
	"slices"
	"time"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/usecase"
)

// WalkAudit calls fn for each audit record in the caller's tenant that matches q, newest first. It writes no audit
// record, so the calling use case must write its own. It stops when fn returns false or after about searchTimeout. The
// result contains no records, only a Next cursor that resumes the walk.
//
// An unreachable node is skipped for the rest of the walk, so that it does not delay every page.
func (s *Service) WalkAudit(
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
	end := time.Now().Add(s.limiter.timeout / 2) // leave half of the time for the last page
	walked := &SearchResult{next: from}
	for first := true; ; first = false {
		parts := s.config.Search(ctx, &q, "", walked.next)
		if slices.ContainsFunc(parts, func(p NodeResult) bool { return p.Problem == ProblemBusy }) {
			if first {
				return nil, errTooManySearches
			}
			break // the next walk resumes here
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
	if err := s.base.RecheckUser(c, rbac.SearchAudit); err != nil { // permissions may have changed during the walk
		return nil, err
	}
	return walked, nil
}

// visit passes the records of a page to fn until fn returns false or the deadline passes. It then updates the page's
// cursor and Reached time to where it stopped. It always visits at least one record of a non-empty page.
func (r *SearchResult) visit(fn func(*audit.Entry) bool, end time.Time) (more bool) {
	shown := 0
	for more = true; more && shown < len(r.Records); shown++ {
		more = fn(&r.Records[shown]) && time.Now().Before(end)
	}
	for _, left := range slices.Backward(r.Records[shown:]) { // each node resumes at its newest unvisited record
		r.next[left.Node] = left.Sequence + 1
	}
	if shown > 0 && (shown < len(r.Records) || r.Reached.IsZero()) {
		r.Reached, _ = time.Parse(time.RFC3339Nano, r.Records[shown-1].Time) // the log writes only valid timestamps
	}
	return more && time.Now().Before(end)
}
