package auditquery

import (
	"cmp"
	"context"
	"encoding/hex"
	"slices"
	"strings"
	"time"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/directory"
	"cryptoserve/engine/usecase"
)

// MaxLimit is how many audit records a search gives at once, and DefaultLimit how many when nothing is said.
const (
	MaxLimit     = 1000
	DefaultLimit = 50
)

const (
	// searchTimeout bounds the search of each node. What is older can be asked for next.
	searchTimeout = 4 * time.Second
	// searchWait bounds the wait for the search before, which ends in that time. Both fit into the time of a request.
	searchWait = searchTimeout + time.Second
	// maxSearches is how many searches this node has the others do at once. Each holds one of the calls that may be
	// under way to a node.
	maxSearches = 2
)

// ProblemBusy is the trouble of a node that searches its log for others.
const ProblemBusy = "its audit log is being searched for others; try again in some seconds"

// NodeResult is what one node found.
type NodeResult struct {
	Node    string // its id
	Problem string // why it found nothing: it does not answer, or cannot read its log
	audit.SearchResult
}

// SearchResult is what all nodes found.
type SearchResult struct {
	Records []audit.Entry // the newest first
	Next    string        // where the search goes on; empty at its end
	// Reached is the time from which on everything was searched, when a search ends before it found enough.
	Reached time.Time
	Missing []NodeResult // nodes that did not answer
	// Since is when the last session of whoever asked began, if they asked for what they missed and there was one.
	Since time.Time
	// Absent says that no log has the record of a receipt; empty when there is one, when its node did not answer, and
	// without a receipt.
	Absent string
	next   cursor // what Next is made of
}

// absentMessage is deliberately vague, because the record may belong to another tenant.
const absentMessage = "no log of the cluster has the record of this receipt: it was changed or removed, " +
	"its node was removed, or you may not see it"

// SearchRequest is what somebody looks for. Receipt, NODE/SEQUENCE/HASH, names one record.
type SearchRequest struct {
	audit.Query

	Receipt string
	After   string // Next of an answer
	// Changes are the acts that changed something, or with a result those that could have. Missed are the changes that
	// others made since the session of a person began that was before the one in which they ask.
	Changes, Missed bool
}

var (
	errBadLimit         = fault.New(fault.Malformed, "engine.audit", "limit is not 1 to 1000")
	errBadCursor        = fault.New(fault.Malformed, "engine.audit", "after is not what an answer had as next")
	errBadReceipt       = fault.New(fault.Malformed, "engine.audit", "a receipt has the form NODE/SEQUENCE/HASH")
	errSearchInProgress = &fault.Error{
		Kind: fault.RateLimited, Op: "engine.audit", RetryAfter: time.Second,
		Detail: "your last search of the audit log still runs: wait for its answer, then try again",
	}
	errTooManySearches = &fault.Error{
		Kind: fault.RateLimited, Op: "engine.audit", RetryAfter: time.Second,
		Detail: "others are searching the audit log: try again in some seconds, or on another node",
	}
	errSearchUnavailable = fault.New(fault.Unavailable, "engine.audit", "this node cannot search its audit log")
)

// SearchAudit looks through the audit logs of all nodes. People see the records of their tenant, operators and auditors
// of the appliance also those that are about the appliance.
func (s *Queries) SearchAudit(ctx context.Context, c *usecase.Call, req *SearchRequest) (*SearchResult, error) {
	r := c.Begin(rbac.SearchAudit)
	r.Resource = req.resource()
	result, err := s.searchAudit(ctx, c, req)
	if err := s.base.Finish(c, &r, err); err != nil {
		return nil, err
	}
	return result, nil
}

// resource says in the audit log what somebody looked for.
func (w *SearchRequest) resource() string {
	var terms []string
	for _, part := range [][2]string{
		{"receipt", w.Receipt}, {"request_id", w.RequestID}, {"subject", w.Subject}, {"action", w.Action},
		{"context", w.Context}, {"key_id", w.KeyID},
		{"result", w.Result}, {"code", w.Code},
	} {
		if part[1] != "" {
			terms = append(terms, part[0]+"="+part[1])
		}
	}
	if w.Missed {
		terms = append(terms, "missed")
	} else if w.Changes {
		terms = append(terms, "changes")
	}
	return strings.Join(terms, " ")
}

func (s *Queries) searchAudit(ctx context.Context, c *usecase.Call, req *SearchRequest) (*SearchResult, error) {
	user, err := s.base.AuthorizeUser(c, rbac.SearchAudit)
	if err != nil {
		return nil, err
	}
	if s.config.Search == nil {
		return nil, errSearchUnavailable
	}
	q := req.Query
	if q.Limit = cmp.Or(q.Limit, DefaultLimit); q.Limit < 1 || q.Limit > MaxLimit {
		return nil, errBadLimit
	}
	q.Tenant = c.Subject.Tenant
	q.Appliance = canSeeApplianceRecords(user)
	only := ""
	if req.Receipt != "" {
		place, err := audit.ParseReceipt(req.Receipt)
		if err != nil {
			return nil, errBadReceipt
		}
		only, q.Sequence, q.Hash = place.Node, place.Sequence, hex.EncodeToString(place.Hash[:])
	}
	from, err := parseCursor(req.After)
	if err != nil {
		return nil, err
	}
	ctx, done, err := s.limiter.begin(ctx, c.Subject.ID)
	if err != nil {
		return nil, err
	}
	defer done()
	if req.Changes || req.Missed {
		q.Actions, q.Result = rbac.MutatingNames(), cmp.Or(q.Result, audit.Success.String())
	}
	var since time.Time
	if req.Missed {
		if since = s.lastSession(ctx, c, &q); since.IsZero() {
			return &SearchResult{Records: []audit.Entry{}}, nil
		}
		q.Except = c.Subject.ID
		if since.After(q.From) {
			q.From = since
		}
	}
	parts := s.config.Search(ctx, &q, only, from)
	if len(parts) > 0 && !slices.ContainsFunc(parts, func(p NodeResult) bool { return p.Problem != ProblemBusy }) {
		return nil, errTooManySearches
	}
	// The wait and the search may take longer than a lease.
	if user, err = s.base.ReauthorizeUser(c, rbac.SearchAudit); err != nil {
		return nil, err
	}
	if q.Appliance && !canSeeApplianceRecords(user) {
		return nil, usecase.ErrForbidden
	}
	result := merge(parts, from, q.Limit)
	result.Since = since
	if req.Receipt != "" && len(result.Records) == 0 && len(result.Missing) == 0 {
		result.Absent = absentMessage
	}
	return result, nil
}

// lastSession returns when the session began that a person had before the one in which they ask, as far as the logs
// tell; zero when there was none.
func (s *Queries) lastSession(ctx context.Context, c *usecase.Call, q *audit.Query) (began time.Time) {
	session := s.base.Store.View().Session(c.Subject.Session)
	if session == nil {
		return began
	}
	own := audit.Query{
		Tenant: q.Tenant, Appliance: q.Appliance, Subject: c.Subject.ID,
		Actions: rbac.SignInNames(), Result: audit.Success.String(),
		To: time.UnixMilli(session.CreatedAt), Limit: 1,
	}
	var reached time.Time
	for _, p := range s.config.Search(ctx, &own, "", nil) {
		if p.Next > 0 && p.Reached.After(reached) { // there was no time for more
			reached = p.Reached
		}
		for i := range p.Records {
			if at, err := time.Parse(time.RFC3339Nano, p.Records[i].Time); err == nil && at.After(began) {
				began = at
			}
		}
	}
	if began.IsZero() {
		return reached
	}
	return began
}

// canSeeApplianceRecords reports whether a user, or the appliance itself, may see the records that are about the
// appliance.
func canSeeApplianceRecords(user *directory.User) bool {
	return user == nil || slices.ContainsFunc(user.Roles, func(r directory.Role) bool {
		return r == directory.Operator || r == directory.Auditor
	})
}

// RecentRecords returns the newest audit records of all nodes that a query wants, the newest first. Nodes that do not
// answer are left out. It takes the turn of a subject as any search does, and finds nothing if that does not come in
// time.
func (s *Queries) RecentRecords(ctx context.Context, subject string, q *audit.Query) []audit.Entry {
	if s.config.Search == nil {
		return nil
	}
	ctx, done, err := s.limiter.begin(ctx, subject)
	if err != nil {
		return nil
	}
	defer done()
	var all []audit.Entry
	for _, p := range s.config.Search(ctx, q, "", nil) {
		all = append(all, p.Records...)
	}
	slices.SortStableFunc(all, func(a, b audit.Entry) int { return cmp.Compare(b.Time, a.Time) })
	return all[:min(len(all), q.Limit)]
}
