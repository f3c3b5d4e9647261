package auditquery

import (
	"context"
	"slices"
	"time"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/usecase"
)

// WalkAudit calls fn for each audit record in the caller's tenant that matches q, newest first. It writes no audit
// record, so the calling use case must write its own. It stops when fn returns false, after about searchTimeout, or at
// the deadline of ctx. The result contains no records, only a Next cursor that resumes the walk.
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
	deadline, _ := ctx.Deadline()
	end := time.Now().Add(time.Until(deadline) / 2) // leave half of the time for the last page
	walked := &SearchResult{next: from}
	for first := true; ; first = false {
		parts, inTime := s.searchPage(ctx, q, walked.next)
		if first && !inTime {
			return nil, fault.New(fault.Unavailable, "engine.audit", "the audit log could not be read in time; retry later")
		}
		if !inTime || slices.ContainsFunc(parts, func(p NodeResult) bool { return p.Problem == ProblemBusy }) {
			if first {
				return nil, errTooManySearches
			}
			break // the next walk resumes here
		}
		page := merge(parts, walked.next, q.Limit)
		for _, p := range page.Missing {
			page.next[p.Node] = endOfLog
		}
		more := page.visit(fn, deadline) && time.Now().Before(end)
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

// searchPage searches all nodes. It gives them three quarters of the time until the deadline of ctx, so that a silent node
// leaves time to process the others' records. It returns at the deadline even if the local disk is slow.
func (s *Service) searchPage(ctx context.Context, q audit.Query, from cursor) (parts []NodeResult, inTime bool) {
	deadline, _ := ctx.Deadline()
	searching, cancel := context.WithTimeout(ctx, time.Until(deadline)*3/4)
	defer cancel()

	found := make(chan []NodeResult, 1)
	panicked := make(chan any, 1)
	go func() {
		defer func() {
			if cause := recover(); cause != nil {
				panicked <- cause
			}
		}()
		found <- s.config.Search(searching, &q, "", from)
	}()

	select {
	case parts = <-found:
		return parts, true
	case cause := <-panicked:
		panic(cause) // in the request's goroutine, so that it fails the request and not the process
	case <-ctx.Done():
		return nil, false
	}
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
