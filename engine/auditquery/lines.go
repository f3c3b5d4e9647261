package auditquery

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/usecase"
)

// NodeExtent is which records of one node a time covers.
type NodeExtent struct {
	Node    string // its id
	Problem string // why that is not known
	audit.Extent
}

// LinesRequest says which lines of one log somebody wants to have as they were written. Last is 0 for all that there
// will be.
type LinesRequest struct {
	Node        string
	After, Last uint64
}

var (
	errUnknownNode    = fault.BadField("node", "is no node of the cluster")
	errLogUnavailable = fault.New(fault.Unavailable, "engine.audit",
		"the node does not answer, or cannot read its audit log; its own log says why")
	errLinesRange = fault.BadField("last", "is not above after")
)

// AuditExtents says for the log of each node which records a time covers; a zero time is no limit.
func (s *Queries) AuditExtents(ctx context.Context, c *usecase.Call, from, to time.Time) ([]NodeExtent, error) {
	r := c.Begin(rbac.SearchAudit)
	r.Resource = "extents"
	parts, err := s.auditExtents(ctx, c, from, to)
	if err := s.base.Finish(c, &r, err); err != nil {
		return nil, err
	}
	return parts, nil
}

func (s *Queries) auditExtents(ctx context.Context, c *usecase.Call, from, to time.Time) ([]NodeExtent, error) {
	if _, err := s.base.AuthorizeUser(c, rbac.SearchAudit); err != nil {
		return nil, err
	}
	if s.config.Extents == nil {
		return nil, errSearchUnavailable
	}
	ctx, done, err := s.limiter.begin(ctx, c.Subject.ID)
	if err != nil {
		return nil, err
	}
	defer done()
	parts := s.config.Extents(ctx, from, to)
	if len(parts) > 0 && !slices.ContainsFunc(parts, func(p NodeExtent) bool { return p.Problem != ProblemBusy }) {
		return nil, errTooManySearches
	}
	return parts, s.base.RecheckUser(c, rbac.SearchAudit)
}

// AuditLines returns lines of one node's log, as audit.Log.Lines does, to whoever may search it. Who reads a log to its
// end asks some thousand times: the first call leaves a record that names all that is wanted, and those that follow
// within it leave none for an hour.
func (s *Queries) AuditLines(ctx context.Context, c *usecase.Call, req LinesRequest) ([]byte, error) {
	r := c.Begin(rbac.SearchAudit)
	r.Resource = req.resource()
	lines, err := s.auditLines(ctx, c, req)
	return s.finishRead(c, &r, req, lines, err)
}

// finishRead ends a call that reads a part of a log, with a record unless there is one already that names the part.
func (s *Queries) finishRead(
	c *usecase.Call, r *audit.Record, req LinesRequest, part []byte, err error,
) ([]byte, error) {
	if err == nil && s.reads.covers(c, req, s.base.Now()) {
		if err = s.base.ConfirmLease(c); err == nil {
			return part, nil
		}
	}
	if err := s.base.Finish(c, r, err); err != nil {
		return nil, err
	}
	s.reads.add(c, req, s.base.Now())
	return part, nil
}

func (w LinesRequest) resource() string {
	if w.Last == 0 {
		return fmt.Sprintf("lines of %s from %d on", w.Node, w.After+1)
	}
	return fmt.Sprintf("lines of %s from %d to %d", w.Node, w.After+1, w.Last)
}

func (s *Queries) auditLines(ctx context.Context, c *usecase.Call, req LinesRequest) ([]byte, error) {
	user, err := s.base.AuthorizeUser(c, rbac.SearchAudit)
	if err != nil {
		return nil, err
	}
	if s.config.Lines == nil {
		return nil, errSearchUnavailable
	}
	if req.Last > 0 && req.Last <= req.After {
		return nil, errLinesRange
	}
	ctx, done, err := s.limiter.begin(ctx, c.Subject.ID)
	if err != nil {
		return nil, err
	}
	defer done()
	q := audit.LinesQuery{
		After: req.After, Last: req.Last, Tenant: c.Subject.Tenant, Appliance: canSeeApplianceRecords(user),
	}
	lines, known, err := s.config.Lines(ctx, req.Node, q)
	if !known {
		return nil, errUnknownNode
	}
	if err != nil {
		return nil, errLogUnavailable
	}
	// As after a search.
	if user, err = s.base.ReauthorizeUser(c, rbac.SearchAudit); err != nil {
		return nil, err
	}
	if q.Appliance && !canSeeApplianceRecords(user) {
		return nil, usecase.ErrForbidden
	}
	return lines, nil
}

// readLog remembers the audit records of log exports in progress.
type readLog struct {
	mu      sync.Mutex
	entries map[readKey]readEntry
}

// readKey identifies a caller who exports the log of one node.
type readKey struct {
	subject, source, node string
	session               [32]byte
}

type readEntry struct {
	req     LinesRequest
	until   time.Time
	receipt audit.Receipt
}

const (
	// readRecordTTL is how long one audit record covers follow-up reads.
	readRecordTTL = time.Hour
	// maxReadEntries is how many are remembered. With more of them there are more records.
	maxReadEntries = 1000
)

func readKeyOf(c *usecase.Call, node string) readKey {
	return readKey{c.Subject.ID, c.Source, node, c.Subject.Session}
}

// covers reports whether a record names what is wanted, and then gives its receipt to the call.
func (m *readLog) covers(c *usecase.Call, req LinesRequest, now time.Time) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	had, ok := m.entries[readKeyOf(c, req.Node)]
	if !ok || !now.Before(had.until) || req.After < had.req.After ||
		had.req.Last > 0 && (req.Last == 0 || req.Last > had.req.Last) {
		return false
	}
	c.Receipt = had.receipt
	return true
}

// add remembers the record of a call.
func (m *readLog) add(c *usecase.Call, req LinesRequest, now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.entries == nil || len(m.entries) >= maxReadEntries {
		m.entries = map[readKey]readEntry{}
	}
	m.entries[readKeyOf(c, req.Node)] = readEntry{req, now.Add(readRecordTTL), c.Receipt}
}
