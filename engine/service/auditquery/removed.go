package auditquery

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"sync"
	"time"

	"cryptoserve/engine/audit"
	"cryptoserve/engine/audit/archive"
	"cryptoserve/engine/audit/checkpoint"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
)

// This file reads the logs of removed members from the audit archive.

const (
	problemArchive = "the node was removed, and its audit archive is slow or cannot be read; retry, and see this " +
		"node's log for the cause"
	// maxGapWarnings limits the gaps that one search reports for one log.
	maxGapWarnings = 3
	// startOfSearch is the cursor position of a log whose search has not begun.
	startOfSearch = math.MaxInt64
)

// removedLog is the last log of a removed member, as the cluster recorded it.
type removedLog struct {
	*entity.AuditLog

	store     archive.Store
	removedAt time.Time
	// forced means that a node has forced a new cluster. It may have missed a restart of this member, so an archived
	// shutdown need not be the last.
	forced bool
}

// archiveReaders keeps the readers of the current archive, which cache listings and hashes.
type archiveReaders struct {
	mu       sync.Mutex
	store    archive.Store
	byOrigin map[string]*archive.Reader
}

// removedLogs returns the logs of the members that were removed at or after a time, or only that of the given node. It
// returns none if there is no archive.
func (s *Service) removedLogs(since time.Time, only string) (logs []removedLog) {
	if s.config.Archive == nil {
		return nil
	}
	store, view := s.config.Archive(), s.base.Store.View()
	if store == nil {
		return nil
	}
	active := ActiveLogs(view.AuditLogs())
	for _, m := range view.Members() {
		if m.Status == entity.MemberRemoved && active[m.ID] != nil && m.RemovedAt >= since.UnixMilli() &&
			(only == "" || only == m.ID) {
			logs = append(logs, removedLog{active[m.ID], store, time.UnixMilli(m.RemovedAt), view.Cluster().TimesForced > 0})
		}
	}
	return logs
}

func (s *Service) readerOf(l removedLog) (*archive.Reader, error) {
	a := &s.archives
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.store != l.store {
		a.store, a.byOrigin = l.store, map[string]*archive.Reader{}
	}
	if r := a.byOrigin[l.Origin]; r != nil {
		return r, nil
	}
	text, err := TrustPolicy(s.base.Store.View(), nil)
	if err != nil {
		return nil, err
	}
	policy, err := checkpoint.ParsePolicy(text)
	if err != nil {
		return nil, err
	}
	a.byOrigin[l.Origin], err = archive.NewReader(l.store, l.Origin, policy)
	return a.byOrigin[l.Origin], err
}

// readRemoved calls read with a log's reader. It returns an error that any caller may see, and logs the cause.
func readRemoved[T any](s *Service, l removedLog, read func(*archive.Reader) (T, error)) (result T, _ *fault.Error) {
	r, err := s.readerOf(l)
	if err == nil {
		result, err = read(r)
	}
	switch {
	case err == nil:
		return result, nil
	case errors.As(err, new(archive.GapError)):
		return result, &fault.Error{Kind: fault.Unavailable, Op: "engine.audit", Detail: err.Error()}
	case errors.Is(err, fs.ErrNotExist):
		return result, &fault.Error{Kind: fault.NotFound, Op: "engine.audit", Detail: "not found in the audit archive"}
	case !errors.Is(err, context.Canceled):
		s.base.Log.Warn("failed to read the archived audit log of a removed node", "node", l.Node, "error", err)
	}
	return result, &fault.Error{Kind: fault.Unavailable, Op: "engine.audit", Detail: problemArchive}
}

// tail describes what may follow the end of a log's archive in the period [from, to), or returns "". It also reports
// whether records are known to be missing.
func (l removedLog) tail(end archive.End, from, to time.Time) (text string, known bool) {
	_, _, first, _ := checkpoint.ParseOrigin(l.Origin) // validated by the state machine
	signed := first + uint64(l.Size) - 1               // #nosec G115 -- a size
	signedAt, behind := time.UnixMilli(l.At).UTC(), signed > max(end.Last, first-1)
	switch at := end.Time.UTC().Format(time.RFC3339); {
	case !to.IsZero() && !end.Time.Before(to):
		return "", false
	case behind && (end.Last == 0 || !signedAt.Before(from)): // an absent log proves nothing about any period
		return fmt.Sprintf("the node was removed, and its records %d to %d, signed up to %s, are not in the audit "+
			"archive", max(end.Last+1, first), signed, signedAt.Format(time.RFC3339)), true
	case end.Unproven:
		return fmt.Sprintf("the node was removed, and its archived records after record %d cannot be verified",
			end.Last), true
	case end.Last == 0:
		return "the node was removed, and has no records in the audit archive", false
	case !end.Stopped || behind || l.forced:
		return "the node was removed, and its archive ends at " + at + " without a record of its last shutdown; " +
			"any records that it had not signed yet are not in the archive", false
	}
	return "", false
}

// searchAll is like Config.Search, but also searches the archives of removed members. It returns warnings about the
// records that those lack.
func (s *Service) searchAll(
	ctx context.Context, q *audit.Query, only string, from cursor,
) (parts []NodeResult, warnings []string) {
	logs := s.removedLogs(q.From, only)
	if len(logs) == 0 {
		return s.config.Search(ctx, q, only, from), nil
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	searches := make([]chan removedResult, len(logs))
	for i, l := range logs {
		page := *q
		page.Before = from[l.Node]
		searches[i] = make(chan removedResult, 1)
		go func() { searches[i] <- s.searchRemoved(ctx, l, &page) }()
	}
	parts = s.config.Search(ctx, q, only, from)
	if allSearchesBusy(parts) {
		return parts, nil
	}
	var oldest time.Time // of a page that the members fill by themselves
	if records := merge(parts, from, q.Limit).Records; len(records) == q.Limit {
		oldest, _ = time.Parse(time.RFC3339Nano, records[q.Limit-1].Time) // the log writes only valid timestamps
	}
	for i, l := range logs {
		found := removedResult{NodeResult: NodeResult{Node: l.Node}}
		if oldest.Before(l.removedAt) {
			found = <-searches[i]
		} else if found.Next = from[l.Node]; found.Next == 0 { // this page need not wait for the archive
			found.Next = startOfSearch
		}
		parts, warnings = append(parts, found.NodeResult), append(warnings, found.warnings...)
	}
	return parts, warnings
}

type removedResult struct {
	NodeResult

	warnings []string
}

func (s *Service) searchRemoved(ctx context.Context, l removedLog, q *audit.Query) removedResult {
	result := removedResult{NodeResult: NodeResult{Node: l.Node}}
	found, failed := readRemoved(s, l, func(r *archive.Reader) (*archive.Found, error) { return r.Search(ctx, *q) })
	if failed != nil {
		result.Problem = failed.Detail
		return result
	}
	result.SearchResult = found.SearchResult
	for _, gap := range found.Gaps[:min(len(found.Gaps), maxGapWarnings)] {
		result.warnings = append(result.warnings, l.Node+": "+gap.Error())
	}
	if text, _ := l.tail(found.End, q.From, q.To); text != "" && (q.Sequence == 0 || q.Sequence > found.End.Last) {
		result.warnings = append(result.warnings, l.Node+": "+text)
	}
	return result
}

// attestRemoved starts to determine the removed members' records in a period. The returned function adds them to the
// attestation.
func (s *Service) attestRemoved(ctx context.Context, from, to time.Time) func(*audit.Attestation) {
	logs := s.removedLogs(from, "")
	ranges, failures := make([]archive.Range, len(logs)), make([]*fault.Error, len(logs))
	var reads sync.WaitGroup
	for i, l := range logs {
		reads.Go(func() {
			ranges[i], failures[i] = readRemoved(s, l, func(r *archive.Reader) (archive.Range, error) {
				return r.Extent(ctx, from, to)
			})
		})
	}
	return func(p *audit.Attestation) {
		reads.Wait()
		for i, l := range logs {
			attested := audit.AttestedLog{Node: l.Node, Extent: ranges[i].Extent}
			if failures[i] != nil {
				attested.Problem = failures[i].Detail
			} else if text, known := l.tail(ranges[i].End, from, to); known {
				p.Gaps = append(p.Gaps, audit.AttestedGap{Node: l.Node, Reason: text})
			} else {
				attested.Note = text
			}
			p.Logs = append(p.Logs, attested)
		}
	}
}

// readIfRemoved calls read if a node is a removed member whose log can be archived, and reports whether it is.
func (s *Service) readIfRemoved(
	node string, read func(*archive.Reader) ([]byte, error),
) (data []byte, removed bool, _ error) {
	logs := s.removedLogs(time.Time{}, node)
	if node == "" || len(logs) == 0 {
		return nil, false, nil
	}
	data, failed := readRemoved(s, logs[0], read)
	if failed != nil {
		return nil, true, failed
	}
	return data, true, nil
}
