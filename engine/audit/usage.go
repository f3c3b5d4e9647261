package audit

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"maps"
	"slices"
	"time"
)

// UsageQuery selects usage totals.
type UsageQuery struct {
	Tenant string `json:"tenant,omitempty"` // empty means all tenants
	// Whole requests one total for all subjects of each tenant. Subject is then empty in the returned rows.
	Whole bool     `json:"whole,omitempty"`
	Month string   `json:"month,omitempty"` // such as 2026-12; empty means all months
	After UsageKey `json:"after"`           // return only rows that sort after this UsageKey
	Limit int      `json:"limit"`
	// Subjects, if not empty, selects subjects by ID. Nodes of earlier versions ignore it and Budget.
	Subjects []string `json:"subjects,omitempty"`
	// Budget, if not 0, is the time after which no older segment is read.
	Budget time.Duration `json:"budget,omitempty"`
}

// Selects reports whether the query covers a subject.
func (q *UsageQuery) Selects(subject string) bool {
	return len(q.Subjects) == 0 || slices.Contains(q.Subjects, subject)
}

// UsageRow is one row of a usage report.
type UsageRow struct {
	UsageKey
	UsageCounts
}

// Usage is one page of a log's usage totals, sorted by UsageKey.
type Usage struct {
	Rows []UsageRow `json:"rows"`
	// Since is the time of the oldest counted record. The Before field is true if there were older records that were
	// not counted.
	Since  time.Time `json:"since,omitzero"`
	Before bool      `json:"before,omitempty"`
}

// Usage returns the log's usage totals. It reads the totals of closed segments from their indexes. A call counts toward
// the limit on concurrent searches.
func (l *Log) Usage(ctx context.Context, q UsageQuery) (Usage, error) {
	end := searchDeadline(ctx)
	done, err := l.acquireSearch(ctx, end)
	if err != nil {
		return Usage{}, err
	}
	defer done()
	if q.Budget > 0 && q.Budget < time.Until(end) {
		end = time.Now().Add(q.Budget)
	}
	refs, err := l.segments.current()
	if err != nil {
		return Usage{}, err
	}
	from, to, err := monthSpan(q.Month)
	if err != nil {
		return Usage{}, err
	}
	out, all := Usage{Before: len(refs) > 0 && refs[0].first > 1}, usagePage{q: &q, usageTotals: usageTotals{}}
	for i, ref := range slices.Backward(refs) {
		if i > 0 && ref.times.outside(from, to) { // the oldest segment supplies Since
			continue
		}
		if i < len(refs)-1 && !time.Now().Before(end) {
			out.Before = true
			break
		}
		if began, ok := l.indexes.excludes(ref, from, to); ok {
			out.Since = began
			continue
		}
		part, began, err := l.indexes.totals(ref)
		if errors.Is(err, fs.ErrNotExist) { // removed since it was listed; older segments may remain
			out.Before = true
			continue
		}
		if err != nil {
			return Usage{}, err
		}
		if !began.IsZero() {
			out.Since = began
		}
		all.add(part)
	}
	out.Rows = all.rows()
	return out, nil
}

// monthSpan returns the start of the given month and the start of the next.
func monthSpan(month string) (from, to time.Time, err error) {
	if month == "" {
		return from, to, nil
	}
	from, err = time.Parse("2006-01", month)
	return from, from.AddDate(0, 1, 0), err
}

// usagePage accumulates the first q.Limit totals that match a query, using memory proportional to that limit.
type usagePage struct {
	usageTotals

	q *UsageQuery
}

func (w *usagePage) add(part usageTotals) {
	for work, n := range part {
		if !w.q.Selects(work.Subject) {
			continue
		}
		if w.q.Whole {
			work.Subject = ""
		}
		if (w.q.Tenant == "" || work.Tenant == w.q.Tenant) && (w.q.Month == "" || work.Month == w.q.Month) && work.Compare(w.q.After) > 0 {
			w.usageTotals[work] = w.usageTotals[work].Plus(n)
		}
	}
	if len(w.usageTotals) > 4*w.q.Limit {
		// Drop the rows that sort after the first Limit rows. Adding more rows can never bring them back onto the page.
		for _, work := range w.order()[w.q.Limit:] {
			delete(w.usageTotals, work)
		}
	}
}

func (w *usagePage) order() []UsageKey {
	return slices.SortedFunc(maps.Keys(w.usageTotals), UsageKey.Compare)
}

func (w *usagePage) rows() []UsageRow {
	rows := []UsageRow{}
	for _, work := range w.order() {
		if len(rows) < w.q.Limit {
			rows = append(rows, UsageRow{work, w.usageTotals[work]})
		}
	}
	return rows
}

// totals returns a segment's usage totals and the time of its first record. Without a valid index, it scans the segment.
func (x *indexCache) totals(ref segmentRef) (usageTotals, time.Time, error) {
	if open := x.active.Load(); open != nil && open.ref.first == ref.first {
		if all, began, end := open.totals(); all != nil {
			_, err := tallySegment(ref, end, all)
			return all, began, err
		}
	}
	if file, err := x.openFile(ref); err == nil {
		all, err := file.totals()
		if err = errors.Join(err, file.file.Close()); err == nil {
			return all, file.began, nil
		}
		x.invalidate(ref.first, err)
	}
	all := usageTotals{}
	began, err := tallySegment(ref, 0, all)
	return all, began, err
}

// tallySegment adds a segment's records to the given totals, starting at the given offset. It returns the time of the
// first record added.
func tallySegment(ref segmentRef, from int64, all usageTotals) (began time.Time, err error) {
	file, size, err := ref.openCurrent()
	if err != nil {
		return began, err
	}

	var p parser
	var usage usageRun
	first := true
	err = forEachChunk(file, byteRange{from, size}, func(lines []byte) {
		if first {
			began, first = firstTime(lines), false
		}
		for len(lines) > 0 {
			n := bytes.IndexByte(lines, '\n') + 1
			if l, v := p.parse(lines[:n]); v == lineValid && !l.header {
				usage.add(l, all)
			}
			lines = lines[n:]
		}
	})
	usage.flush(all)
	return began, errors.Join(err, file.Close())
}
