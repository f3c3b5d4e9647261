package audit

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io/fs"
	"time"
)

// LinesBytes is about how long an answer of Log.Lines is. One long line more has room in a message between nodes.
const LinesBytes = 1 << 20

// LinesQuery says which lines of a log are wanted.
type LinesQuery struct {
	After uint64 `json:"after,omitempty"` // the record before the first
	Last  uint64 `json:"last,omitempty"`  // 0 is the newest
	// Tenant and Appliance are those of a Query.
	Tenant    string `json:"tenant,omitempty"`
	Appliance bool   `json:"appliance,omitempty"`
}

// Lines returns the lines of records as they were written, about LinesBytes of them and at least one, in their order. It is empty when no
// durable record follows. A record that may not be seen is a line
//
//	{"v":1,"seq":N,"hash":HASH}
//
// so that the chain and the tree can be checked without it.
func (l *Log) Lines(ctx context.Context, q LinesQuery) ([]byte, error) {
	now := l.Status()
	last := now.Durable
	if q.After >= last && l.waitSynced(ctx, now.Sequence) == nil { // the caller may know of a record that is not on the disk yet
		last = now.Sequence
	}
	if q.Last > 0 {
		last = min(last, q.Last)
	}
	if q.After >= last {
		return nil, nil
	}
	r := l.ReadFrom(q.After + 1)
	run, err := r.Next(ctx, LinesBytes)
	if errors.Is(err, fs.ErrNotExist) { // the segment was removed meanwhile
		run, err = r.Next(ctx, LinesBytes)
	}
	if err = errors.Join(err, r.Close()); err != nil {
		return nil, err
	}
	if run.First > last {
		return nil, nil
	}
	text := run.Text
	if run.Last > last {
		text = linesUpTo(text, last)
	}
	if q.Tenant != "" {
		text = withhold(text, newSearch(&Query{Tenant: q.Tenant, Appliance: q.Appliance}))
	}
	return text, nil
}

// linesUpTo returns the lines of records up to the last one that is wanted.
func linesUpTo(lines []byte, last uint64) []byte {
	end := 0
	for end < len(lines) {
		if sequence, _ := sequenceOf(lines[end:]); sequence > last {
			break
		}
		end += bytes.IndexByte(lines[end:], '\n') + 1
	}
	return lines[:end]
}

// withhold leaves of the records that may not be seen only number and hash.
func withhold(lines []byte, s *search) []byte {
	seen := make([]byte, 0, len(lines))
	for line := range bytes.Lines(lines) {
		if s.visible(line) {
			seen = append(seen, line...)
			continue
		}
		seen = append(seen, line[:bytes.Index(line, []byte(lineSynced))]...)
		seen = append(seen, line[bytes.LastIndex(line, []byte(lineHash)):]...)
	}
	return seen
}

// Extent is which records of a log a time covers: from the first one that is not older up to the last one before its end. After a step of
// the clock some between them are of another time. First is 0 when there is none.
type Extent struct {
	First uint64 `json:"first,omitempty"`
	Last  uint64 `json:"last,omitempty"`
}

// Extent finds the records from a time to before another; a zero time is no limit. When there is no time to look for the first one it may be
// some that are older, too.
func (l *Log) Extent(ctx context.Context, from, to time.Time) (Extent, error) {
	end := searchDeadline(ctx)
	done, err := l.acquireSearch(ctx, end)
	if err != nil {
		return Extent{}, err
	}
	defer done()
	e := Extent{Last: l.Status().Durable}
	if !to.IsZero() {
		found, err := searchUntil(ctx, end, l.cfg.Dir, &l.indexes, Query{To: to, Limit: 1})
		switch {
		case err != nil:
			return Extent{}, err
		case len(found.Records) > 0:
			e.Last = min(e.Last, found.Records[0].Sequence)
		default:
			e.Last = max(found.Next, 1) - 1 // there is none from there on, and no time to look before it
		}
	}
	e.First, err = l.firstSince(end, from)
	if e.First == 0 || e.First > e.Last {
		return Extent{}, err
	}
	return e, err
}

// firstSince returns the first record that is not older than a time, or 0. When the time to look is over it is the first that was not looked at.
func (l *Log) firstSince(end, from time.Time) (uint64, error) {
	refs, err := listSegments(l.cfg.Dir)
	if err != nil {
		return 0, err
	}
	s := newSearch(&Query{From: from})
	for _, ref := range refs {
		if from.IsZero() || !time.Now().Before(end) {
			return ref.first, nil
		}
		first, err := s.oldest(ref, l.indexes.lookup(ref, s))
		if first > 0 || err != nil && !errors.Is(err, fs.ErrNotExist) { // one that was removed meanwhile has none
			return first, err
		}
	}
	return 0, nil
}

// oldest returns the first record of a segment that is wanted, or 0.
func (s *search) oldest(ref segmentRef, index *candidates) (first uint64, err error) {
	index = cmp.Or(index, new(candidates))
	if index.end == wholeSegment && len(index.ranges) == 0 {
		return 0, nil
	}
	file, size, err := ref.openCurrent()
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	for _, part := range append(index.ranges, byteRange{min(index.end, size), size}) {
		err := forEachChunk(file, part, func(lines []byte) {
			for line := range bytes.Lines(lines) {
				if first == 0 && s.matches(line) {
					first, _ = sequenceOf(line)
				}
			}
		})
		if first > 0 || err != nil {
			return first, err
		}
	}
	return 0, nil
}
