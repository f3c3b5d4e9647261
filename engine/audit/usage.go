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

// UsageQuery says which sums are wanted.
type UsageQuery struct {
	Tenant string `json:"tenant,omitempty"` // empty means all
	// Whole adds up the subjects of a tenant: the rows name none.
	Whole bool     `json:"whole,omitempty"`
	Month string   `json:"month,omitempty"` // 2026-12; empty means all
	After UsageKey `json:"after"`           // only what follows it
	Limit int      `json:"limit"`
}

// UsageRow is a row of an answer.
type UsageRow struct {
	UsageKey
	UsageCounts
}

// Usage are the sums of one log, in their order: the first that are wanted.
type Usage struct {
	Rows []UsageRow `json:"rows"`
	// Since is when the records begin that were counted. Before is false when these are all that there ever were.
	Since  time.Time `json:"since,omitzero"`
	Before bool      `json:"before,omitempty"`
}

// Usage returns what the records of the log add up to. The sums of closed segments stand in their indexes. It takes its turn as a search does.
func (l *Log) Usage(ctx context.Context, q UsageQuery) (Usage, error) {
	end := searchDeadline(ctx)
	done, err := l.acquireSearch(ctx, end)
	if err != nil {
		return Usage{}, err
	}
	defer done()
	refs, err := listSegments(l.cfg.Dir)
	if err != nil {
		return Usage{}, err
	}
	from, to, err := monthSpan(q.Month)
	if err != nil {
		return Usage{}, err
	}
	out, all := Usage{Before: len(refs) > 0 && refs[0].first > 1}, usagePage{q: &q, usageTotals: usageTotals{}}
	for i, ref := range slices.Backward(refs) {
		if i < len(refs)-1 && !time.Now().Before(end) {
			out.Before = true
			break
		}
		if began, ok := l.indexes.excludes(ref, from, to); ok {
			out.Since = began
			continue
		}
		part, began, err := l.indexes.totals(ref)
		if errors.Is(err, fs.ErrNotExist) { // removed meanwhile, and so is all before it
			out.Before = true
			break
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

// monthSpan returns the beginning of a month and that of the next.
func monthSpan(month string) (from, to time.Time, err error) {
	if month == "" {
		return from, to, nil
	}
	from, err = time.Parse("2006-01", month)
	return from, from.AddDate(0, 1, 0), err
}

// usagePage accumulates the first totals that match a query. It holds few times as many as that.
type usagePage struct {
	usageTotals

	q *UsageQuery
}

func (w *usagePage) add(part usageTotals) {
	for work, n := range part {
		if w.q.Whole {
			work.Subject = ""
		}
		if (w.q.Tenant == "" || work.Tenant == w.q.Tenant) && (w.q.Month == "" || work.Month == w.q.Month) && work.Compare(w.q.After) > 0 {
			w.usageTotals[work] = w.usageTotals[work].Plus(n)
		}
	}
	if len(w.usageTotals) > 4*w.q.Limit {
		// What comes after the first ones now does so at the end, too.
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

// totals returns what the records of a segment add up to, and when it began. Without an index that is right they are counted.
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

// tallySegment adds up the records of a segment from a place on, and returns the time of the first of them.
func tallySegment(ref segmentRef, from int64, all usageTotals) (began time.Time, err error) {
	file, size, err := ref.open()
	if errors.Is(err, fs.ErrNotExist) && !ref.compressed { // packed meanwhile
		ref.path, ref.compressed = ref.path+compressedSuffix, true
		file, size, err = ref.open()
	}
	if err != nil {
		return began, err
	}
	first := true
	err = forEachChunk(file, byteRange{from, size}, func(lines []byte) {
		if first {
			began, first = firstTime(lines), false
		}
		for len(lines) > 0 {
			n := bytes.IndexByte(lines, '\n') + 1
			if l, v := parseLine(lines[:n]); v == lineValid && !l.header {
				all.add(&l)
			}
			lines = lines[n:]
		}
	})
	return began, errors.Join(err, file.Close())
}
