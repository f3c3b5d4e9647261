package audit

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io/fs"
	"slices"
	"strings"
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
	// Subjects, if not empty, selects subjects by ID.
	Subjects []string `json:"subjects,omitempty"`
	// Budget, if not 0, is the time after which no older segment is read, once the result reaches back to AtLeastSince.
	Budget       time.Duration `json:"budget,omitempty"`
	AtLeastSince time.Time     `json:"at_least_since,omitzero"`
	// Uses, if not nil, asks for the uses of keys and secrets instead of each month's cryptographic requests.
	Uses *UseQuery `json:"uses,omitempty"`
}

// UseQuery selects and groups uses. An empty field selects all.
type UseQuery struct {
	FromDay string    `json:"from_day,omitempty"` // such as 2026-12-24
	Actions []string  `json:"actions,omitempty"`
	Object  *Identity `json:"object,omitempty"`
	KeyIDs  []string  `json:"key_ids,omitempty"`
	// Names selects contexts and resources, as Escape returns them. A node before 2.0 ignores it.
	Names []string `json:"names,omitempty"`
	// KeyContexts are the contexts of KeyIDs. A use of an Unknown version in one of them may have been a selected one.
	KeyContexts []string `json:"key_contexts,omitempty"`

	// There is a row for each subject and action, which these divide further.
	ByDay      bool `json:"by_day,omitempty"`
	ByResource bool `json:"by_resource,omitempty"` // and context
	ByKeyID    bool `json:"by_key_id,omitempty"`
}

// Escape returns a text as it appears in a UsageKey.
func Escape(text string) string { return string(unquoted(quote(text))) }

// Period returns the time range [from, to) of the query. A zero time means no bound.
func (q *UsageQuery) Period() (from, to time.Time, err error) {
	switch {
	case q.Month != "":
		from, err = time.Parse(monthLayout, q.Month)
		to = from.AddDate(0, 1, 0)
	case q.Uses != nil && q.Uses.FromDay != "":
		from, err = time.Parse(time.DateOnly, q.Uses.FromDay)
	}
	return from, to, err
}

// UsageKey identifies a row of a usage report. Its texts are escaped as in a JSON string. Dates are in UTC.
type UsageKey struct {
	Month    string `json:"month"`
	Day      string `json:"day,omitempty"`
	Tenant   string `json:"tenant"`
	Subject  string `json:"subject"`
	Action   string `json:"action"`
	Context  string `json:"context,omitempty"`
	Resource string `json:"resource,omitempty"`
	KeyID    string `json:"key_id,omitempty"`
}

func (k UsageKey) columns() []string {
	return []string{k.Month, k.Day, k.Tenant, k.Subject, k.Action, k.Context, k.Resource, k.KeyID}
}

// Compare orders keys by their fields.
func (k UsageKey) Compare(o UsageKey) int { return slices.Compare(k.columns(), o.columns()) }

func (k UsageKey) rowKey() string { return strings.Join(k.columns(), "\x00") + "\x00" }

func parseUsageKey(rowKey string) UsageKey {
	c := strings.Split(rowKey, "\x00")
	return UsageKey{c[0], c[1], c[2], c[3], c[4], c[5], c[6], c[7]}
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
	// not counted: they have expired or were lost, or OutOfTime is true.
	Since     time.Time `json:"since,omitzero"`
	Before    bool      `json:"before,omitempty"`
	OutOfTime bool      `json:"out_of_time,omitempty"`
	// Gaps reports that records are invalid, or that segments are missing between others. GapsUntil is the end of the
	// latest gap, or zero if that is unknown.
	Gaps      bool      `json:"gaps,omitempty"`
	GapsUntil time.Time `json:"gaps_until,omitzero"`
	// Retention is how long the node keeps its records, or 0 if it keeps all.
	Retention time.Duration `json:"retention,omitempty"`

	// CountsUses confirms that the node applied UsageQuery.Uses. The remaining fields belong to such a query.
	CountsUses bool              `json:"counts_uses,omitempty"`
	Days       map[string]uint64 `json:"days,omitempty"` // the uses on all pages, by day
	// Unindexed is the number of segments that were left out because their totals have yet to be built.
	Unindexed int `json:"unindexed,omitempty"`
	// Unattributed reports uses of an Unknown object, which may have been the selected one. UnattributedUntil is the
	// time of the latest, or zero if that is unknown.
	Unattributed      bool      `json:"unattributed,omitempty"`
	UnattributedUntil time.Time `json:"unattributed_until,omitzero"`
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

	refs, err := l.segments.current()
	if err != nil {
		return Usage{}, err
	}

	r := usageReading{indexes: &l.indexes, sum: newUsageSum(&q), began: time.Now(), end: end}
	if err := r.readAll(refs); err != nil {
		return Usage{}, err
	}

	r.sum.report(&r.out)
	r.out.Retention = time.Duration(l.retention.Load())
	return r.out, nil
}

// usageReading is the state of one call of Usage.
type usageReading struct {
	indexes    *indexCache
	sum        *usageSum
	began, end time.Time
	out        Usage

	// newer is the earliest known time after the segment that is being read, or zero if it is the newest.
	newer time.Time
}

func (r *usageReading) readAll(refs []segmentRef) error {
	from, to, err := r.sum.query.Period()
	if err != nil {
		return err
	}

	r.out.Before = len(refs) > 0 && refs[0].first > 1
	starts := make([]time.Time, len(refs)) // upper bounds, if the segment was not read
	for i, ref := range slices.Backward(refs) {
		if i > 0 && ref.times.outside(from, to) { // the oldest segment supplies Since
			r.newer = time.Unix(ref.times.from, 0)
			starts[i] = r.newer
			continue
		}
		if i < len(refs)-1 && r.outOfTime() {
			r.out.Before = true
			r.out.OutOfTime = true
			break
		}

		began, excluded := r.indexes.excludes(ref, from, to)
		if !excluded {
			began, err = r.read(ref)
			if errors.Is(err, fs.ErrNotExist) { // removed since it was listed; older segments may remain
				r.out.Before = true
				if i > 0 {
					r.noteGap(r.newer)
				}
			} else if err != nil {
				return err
			}
		}
		r.out.Since = cmp.Or(began, r.out.Since)
		r.newer = cmp.Or(began, r.newer)
		starts[i] = r.newer
	}

	for i := 1; i < len(refs); i++ {
		if r.indexes.precedesGap(refs[i-1], refs[i], from) {
			r.noteGap(starts[i])
		}
	}
	return nil
}

// noteGap reports that records before a time are missing. The time is zero if it is unknown.
func (r *usageReading) noteGap(until time.Time) {
	r.out.Gaps = true
	if until.After(r.out.GapsUntil) {
		r.out.GapsUntil = until
	}
}

func (r *usageReading) outOfTime() bool {
	if !time.Now().Before(r.end) {
		return true
	}

	q := r.sum.query
	reached := !r.out.Since.IsZero() && r.out.Since.Before(q.AtLeastSince)
	farEnough := reached || q.AtLeastSince.IsZero()
	budgetSpent := q.Budget > 0 && time.Since(r.began) >= q.Budget
	return budgetSpent && farEnough
}

// read adds a segment to the sum, and returns the time of its first record.
func (r *usageReading) read(ref segmentRef) (time.Time, error) {
	if open := r.indexes.active.Load(); open != nil && open.ref.first == ref.first {
		if began, indexed := open.readTotals(r.sum); indexed > 0 {
			_, err := r.scan(ref, indexed)
			return began, err
		}
	}

	if file, err := r.indexes.openFile(ref); err == nil {
		err := file.readTotals(r.sum)
		_ = file.file.Close() // opened read-only
		if err == nil {
			return file.began, nil
		}
		if !errors.Is(err, errOutdatedTotals) {
			r.indexes.invalidate(ref.first, err)
		}
	}

	// Scans must leave time for the older segments that have their totals.
	if r.sum.query.Uses != nil && time.Since(r.began) > time.Until(r.end) {
		from, _, _ := r.sum.query.Period() // validated by readAll
		if inPeriod := r.newer.IsZero() || !r.newer.Before(from); inPeriod {
			r.out.Unindexed++
		}
		return time.Time{}, nil
	}
	return r.scan(ref, 0)
}

// scan adds a segment's records from an offset on. If that is 0, it returns the time of the first one.
func (r *usageReading) scan(ref segmentRef, from int64) (began time.Time, err error) {
	file, size, err := ref.openCurrent()
	if err != nil {
		return began, err
	}

	var p parser
	var damaged bool // no valid record has followed the last invalid line
	uses := useReader{emit: r.sum.add}
	err = forEachChunk(file, byteRange{from, size}, func(lines []byte) {
		if began.IsZero() {
			began = firstTime(lines)
		}

		for text := range bytes.Lines(lines) {
			l, status := p.parse(text)
			if status != lineValid {
				damaged = true
				continue
			}

			uses.read(l)
			if damaged && len(l.time) > 0 {
				r.noteGap(timeOf(text))
				damaged = false
			}
		}
	})

	if damaged {
		r.noteGap(r.newer)
	}
	return began, errors.Join(err, file.Close())
}
