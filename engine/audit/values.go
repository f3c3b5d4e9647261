package audit

import (
	"slices"
	"strings"
)

// The stored format has two consecutive lines of one segment for a record with old and new values: a values line, and
// the record without its changes and commit index. Searches and tables join the two again.

// valuesSuffix is appended to the action in a values line. The line keeps the action's prefix, tenant and kind, so it
// has the same readers as its record.
const valuesSuffix = "/values"

// ValuesAction returns the action of the values line of a record with the given action.
func ValuesAction(action string) string { return action + valuesSuffix }

// IsValuesAction reports whether an action is that of a values line.
func IsValuesAction(action string) bool { return strings.HasSuffix(action, valuesSuffix) }

// needsValuesLine reports whether a record is written as two lines. A change.values record is not, because it holds
// nothing but values.
func needsValuesLine(r *Record) bool {
	return (r.CommitIndex != 0 || len(r.Changes) > 0) && r.Action != "change.values"
}

// splitValues returns the values line and the main line of a record.
func splitValues(r *Record) (values, main *Record) {
	rest := *r
	rest.Changes, rest.CommitIndex = nil, 0
	return &Record{
		RequestID: r.RequestID, Tenant: r.Tenant, Subject: r.Subject, Kind: r.Kind, Source: r.Source,
		Action: ValuesAction(r.Action), Resource: r.Resource, Result: Success, Cause: r.Action,
		CommitIndex: r.CommitIndex, Changes: r.Changes,
	}, &rest
}

// maxJoinedBytes is the approximate limit on the size of the values lines that are joined to one search result, in
// addition to maxResultBytes.
const maxJoinedBytes = 512 << 10

// joinValues adds their values to records, which are the matches in one segment, newest first. The segment starts
// at record first, and scan searches it. If the values do not fit, it ends the page and drops the oldest records.
func (s *search) joinValues(first uint64, records []Entry, scan func(*search, *SearchResult) error) ([]Entry, error) {
	q := Query{Mentions: valuesSuffix, Limit: len(records), From: earliest(records)}
	byValuesLine := map[uint64]*Entry{}
	for i := range records {
		if r := &records[i]; r.Result != Started.String() && len(r.Items) == 0 && r.Sequence > first {
			byValuesLine[r.Sequence-1] = r
			if action := ValuesAction(r.Action); !slices.Contains(q.Actions, action) {
				q.Actions = append(q.Actions, action)
			}
		}
	}
	if len(byValuesLine) == 0 {
		return records, nil
	}
	if s.Sequence > 0 {
		q = Query{Sequence: s.Sequence - 1, Limit: 1}
	}
	values := newSearch(&q)
	values.size = maxResultBytes - maxJoinedBytes + s.joined
	values.filters = append(values.filters, filter{test: func(line []byte) bool {
		sequence, _ := sequenceOf(line)
		return byValuesLine[sequence] != nil
	}})
	var found SearchResult
	if err := scan(values, &found); err != nil {
		return nil, err
	}
	s.joined = values.size - (maxResultBytes - maxJoinedBytes)
	for i := range found.Records {
		v := &found.Records[i]
		// A crash can leave a values line without its record.
		if r := byValuesLine[v.Sequence]; v.Action == ValuesAction(r.Action) && v.Time == r.Time {
			r.Changes, r.CommitIndex = v.Changes, v.CommitIndex
		}
	}
	if !values.full || len(found.Records) == 0 || values.remaining == 0 && values.size < maxResultBytes {
		return records, nil
	}
	s.full = true
	oldest := found.Records[len(found.Records)-1].Sequence
	return slices.DeleteFunc(records, func(r Entry) bool { return r.Sequence <= oldest }), nil
}
