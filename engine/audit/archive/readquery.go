package archive

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"sort"
	"time"

	"cryptoserve/engine/audit"
)

// Found is a page of search results.
type Found struct {
	audit.SearchResult

	Gaps []GapError // the records that were skipped, newest first
	End  End
}

// Search is like audit.Log.Search. It assumes that the node's clock was not set back across the bounds of the period.
func (r *Reader) Search(ctx context.Context, q audit.Query) (*Found, error) {
	return call(ctx, r, func(context.Context) (*Found, error) {
		r.recent = nil // notice files that have changed
		late := halfway(ctx)
		found, scanner := &Found{End: r.end}, audit.NewScanner(q)
		for next, started := r.searchStart(ctx, &q), false; next >= max(r.start, q.Sequence); started = true {
			if started && late() {
				scanner.Next = next + 1
				found.SearchResult = scanner.SearchResult
				return found, nil
			}
			p, err := r.loadRecord(ctx, next)
			if gap, ok := errors.AsType[GapError](err); ok {
				found.Gaps, next = append(found.Gaps, gap), gap.First-1
				continue
			} else if err != nil {
				return nil, err
			}
			full, err := scanner.Add(r.lineBefore(ctx, p), p.lines)
			if full || err != nil {
				found.SearchResult = scanner.SearchResult
				return found, err
			}
			if p.began.Before(q.From) {
				break
			}
			scanner.Reached, next = p.began, p.first-1
		}
		found.Records, found.Summary = scanner.Records, scanner.Summary
		return found, nil
	})
}

// searchStart returns the newest record that can match a query.
func (r *Reader) searchStart(ctx context.Context, q *audit.Query) uint64 {
	last := r.end.Last
	switch {
	case q.Sequence > last:
		return 0
	case q.Sequence > 0:
		return q.Sequence
	case q.Before > 0 && q.Before <= last:
		return q.Before - 1
	case !q.To.IsZero():
		if next, err := r.seek(ctx, q.To); err == nil { // otherwise the search meets the error itself
			return next - 1
		}
	}
	return last
}

// lineBefore returns the line before a part, which may hold the values of its first record, or nil.
func (r *Reader) lineBefore(ctx context.Context, p *verifiedPart) []byte {
	before, err := r.loadRecord(ctx, p.first-1)
	if err != nil {
		return nil
	}
	return before.lastLine()
}

// seek returns the sequence number of the first record at or after a time, or the one that follows the log.
func (r *Reader) seek(ctx context.Context, at time.Time) (uint64, error) {
	var failed error
	i := sort.Search(len(r.parts), func(i int) bool {
		p, err := r.load(ctx, i)
		if err != nil {
			failed = err
		}
		return err != nil || !p.ended.Before(at)
	})
	if failed != nil || i == len(r.parts) {
		return r.end.Last + 1, failed
	}
	p, err := r.load(ctx, i)
	if err != nil {
		return 0, err
	}
	return audit.ExtentOf(p.lines, at, time.Time{}).First, nil
}

// Range is the part of a log that falls within a period.
type Range struct {
	audit.Extent

	End End
}

// Extent is like audit.Log.Extent. An export needs hashes from the whole log, so Extent also reads as much of it as
// time allows, and returns a GapError for any gap.
func (r *Reader) Extent(ctx context.Context, from, to time.Time) (Range, error) {
	return call(ctx, r, func(context.Context) (Range, error) {
		r.recent = nil // notice files that have changed
		late := halfway(ctx)
		first, err := r.seek(ctx, from)
		after := r.end.Last + 1
		if err == nil && !to.IsZero() {
			after, err = r.seek(ctx, to)
		}
		if err != nil {
			return Range{}, err
		}
		for next := r.start; next <= r.end.Last && (next == r.start || !late()); {
			p, err := r.loadRecord(ctx, next)
			if err != nil {
				return Range{}, err
			}
			if e := audit.ExtentOf(p.lines, from, to); e.First > 0 { // differs if the clock was set back
				first, after = min(first, e.First), max(after, e.Last+1)
			}
			next = p.last + 1
		}
		if first >= after {
			return Range{End: r.end}, nil
		}
		return Range{audit.Extent{First: first, Last: after - 1}, r.end}, nil
	})
}

// Lines is like audit.Log.Lines, but returns a GapError instead of skipping records.
func (r *Reader) Lines(ctx context.Context, q audit.LinesQuery) ([]byte, error) {
	return call(ctx, r, func(context.Context) (lines []byte, _ error) {
		late, last := halfway(ctx), r.end.Last
		if q.Last > 0 {
			last = min(last, q.Last)
		}
		next := max(min(q.After, last)+1, r.start)
		for next <= last && len(lines) < audit.LinesBytes && (lines == nil || !late()) {
			p, err := r.loadRecord(ctx, next)
			if err != nil {
				return nil, err
			}
			for _, line := range slices.Collect(bytes.Lines(p.lines))[next-p.first:] {
				if next <= last && len(lines) < audit.LinesBytes {
					lines, next = append(lines, line...), next+1
				}
			}
		}
		return q.Withhold(lines), nil
	})
}
