package auditquery

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"cryptoserve/engine/access/rights"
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

// LinesRequest says which lines of one log somebody wants to have as they were written. Last is 0 for all that there will be.
type LinesRequest struct {
	Node        string
	After, Last uint64
}

var (
	errNoLog    = fault.BadField("node", "is no node of the cluster")
	errLogAway  = fault.New(fault.Unavailable, "engine.audit", "the node does not answer, or cannot read its audit log; its own log says why")
	errLinesEnd = fault.BadField("last", "is not above after")
)

// AuditExtents says for the log of each node which records a time covers; a zero time is no limit.
func (s *Queries) AuditExtents(ctx context.Context, c *usecase.Call, from, to time.Time) ([]NodeExtent, error) {
	r := c.Begin(rights.SearchAudit)
	r.Resource = "extents"
	parts, err := s.auditExtents(ctx, c, from, to)
	if err := s.base.Finish(c, &r, err); err != nil {
		return nil, err
	}
	return parts, nil
}

func (s *Queries) auditExtents(ctx context.Context, c *usecase.Call, from, to time.Time) ([]NodeExtent, error) {
	if _, err := s.base.AuthorizeUser(c, rights.SearchAudit); err != nil {
		return nil, err
	}
	if s.config.Extents == nil {
		return nil, errNoTrail
	}
	ctx, done, err := s.searches.begin(ctx, c.Subject.ID)
	if err != nil {
		return nil, err
	}
	defer done()
	parts := s.config.Extents(ctx, from, to)
	if len(parts) > 0 && !slices.ContainsFunc(parts, func(p NodeExtent) bool { return p.Problem != ProblemBusy }) {
		return nil, errSearches
	}
	return parts, s.base.RecheckUser(c, rights.SearchAudit)
}

// AuditLines returns lines of one node's log, as audit.Log.Lines does, to whoever may search it. Who reads a log to its end asks some
// thousand times: the first call leaves a record that names all that is wanted, and those that follow within it leave none for an hour.
func (s *Queries) AuditLines(ctx context.Context, c *usecase.Call, wish LinesRequest) ([]byte, error) {
	r := c.Begin(rights.SearchAudit)
	r.Resource = wish.words()
	lines, err := s.auditLines(ctx, c, wish)
	return s.finishReading(c, &r, wish, lines, err)
}

// finishReading ends a call that reads a part of a log, with a record unless there is one already that names the part.
func (s *Queries) finishReading(c *usecase.Call, r *audit.Record, wish LinesRequest, part []byte, err error) ([]byte, error) {
	if err == nil && s.readings.covers(c, wish, s.base.Now()) {
		if err = s.base.ConfirmLease(c); err == nil {
			return part, nil
		}
	}
	if err := s.base.Finish(c, r, err); err != nil {
		return nil, err
	}
	s.readings.add(c, wish, s.base.Now())
	return part, nil
}

func (w LinesRequest) words() string {
	if w.Last == 0 {
		return fmt.Sprintf("lines of %s from %d on", w.Node, w.After+1)
	}
	return fmt.Sprintf("lines of %s from %d to %d", w.Node, w.After+1, w.Last)
}

func (s *Queries) auditLines(ctx context.Context, c *usecase.Call, wish LinesRequest) ([]byte, error) {
	user, err := s.base.AuthorizeUser(c, rights.SearchAudit)
	if err != nil {
		return nil, err
	}
	if s.config.Lines == nil {
		return nil, errNoTrail
	}
	if wish.Last > 0 && wish.Last <= wish.After {
		return nil, errLinesEnd
	}
	ctx, done, err := s.searches.begin(ctx, c.Subject.ID)
	if err != nil {
		return nil, err
	}
	defer done()
	q := audit.LinesQuery{After: wish.After, Last: wish.Last, Tenant: c.Subject.Tenant, Appliance: seesAppliance(user)}
	lines, known, err := s.config.Lines(ctx, wish.Node, q)
	if !known {
		return nil, errNoLog
	}
	if err != nil {
		return nil, errLogAway
	}
	// As after a search.
	if user, err = s.base.ReauthorizeUser(c, rights.SearchAudit); err != nil {
		return nil, err
	}
	if q.Appliance && !seesAppliance(user) {
		return nil, usecase.ErrForbidden
	}
	return lines, nil
}

// readings remembers which records say that somebody reads a log.
type readings struct {
	mu sync.Mutex
	of map[reader]reading
}

// reader is who reads which log, from where.
type reader struct {
	subject, source, node string
	session               [32]byte
}

type reading struct {
	wish    LinesRequest
	until   time.Time
	receipt audit.Receipt
}

const (
	// readingLasts is how long a record stands for calls that follow it.
	readingLasts = time.Hour
	// maxReadings is how many are remembered. With more of them there are more records.
	maxReadings = 1000
)

func readerOf(c *usecase.Call, node string) reader {
	return reader{c.Subject.ID, c.Source, node, c.Subject.Session}
}

// covers reports whether a record names what is wanted, and then gives its receipt to the call.
func (m *readings) covers(c *usecase.Call, wish LinesRequest, now time.Time) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	had, ok := m.of[readerOf(c, wish.Node)]
	if !ok || !now.Before(had.until) || wish.After < had.wish.After || had.wish.Last > 0 && (wish.Last == 0 || wish.Last > had.wish.Last) {
		return false
	}
	c.Receipt = had.receipt
	return true
}

// add remembers the record of a call.
func (m *readings) add(c *usecase.Call, wish LinesRequest, now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.of == nil || len(m.of) >= maxReadings {
		m.of = map[reader]reading{}
	}
	m.of[readerOf(c, wish.Node)] = reading{wish, now.Add(readingLasts), c.Receipt}
}
