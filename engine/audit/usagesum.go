package audit

import (
	"bytes"
	"maps"
	"slices"
	"time"
)

const monthLayout = "2006-01"

// usageSum adds up the uses that match a query. It keeps only the first Limit rows, in memory proportional to that limit.
type usageSum struct {
	query *UsageQuery
	// An empty set selects everything.
	subjects, actions, keyIDs map[string]bool
	selectedNames             map[string]bool
	object                    *objectMatcher // or nil
	names                     []string       // sorted; every matching row has one of them, unless there are none

	rows  rowSums
	after string // only later rows are on the page
	last  string // if not empty, later rows cannot be on the page
	key   []byte // reused by add

	days         rowSums
	unattributed int64 // time of the latest use that may have matched, in Unix milliseconds, or 0
}

func newUsageSum(q *UsageQuery) *usageSum {
	s := &usageSum{query: q, subjects: setOf(q.Subjects), rows: rowSums{}, days: rowSums{}, after: q.After.rowKey()}
	if q.Uses == nil {
		return s
	}

	s.actions = setOf(q.Uses.Actions)
	s.keyIDs = setOf(q.Uses.KeyIDs)
	s.selectedNames = setOf(q.Uses.Names)
	s.names = slices.Concat(q.Uses.KeyIDs, q.Uses.Names)
	if q.Uses.Object != nil {
		s.object = newObjectMatcher(q.Uses.Object)
		s.names = s.object.names()
	}

	if len(s.names) > 0 {
		s.names = append(s.names, Unknown)
		slices.Sort(s.names)
	}
	return s
}

// needs reports whether a page of an index may have matching rows.
func (s *usageSum) needs(p *usagePage) bool {
	uses := s.query.Uses
	switch {
	case s.query.Tenant != "" && p.tenant != s.query.Tenant:
		return false
	case len(s.names) > 0:
		return p.mayName(s.names)
	case uses != nil && (uses.ByResource || uses.ByKeyID):
		return p.byObject
	default:
		return !p.byObject
	}
}

func selects(set map[string]bool, value []byte) bool { return len(set) == 0 || set[string(value)] }

func (s *usageSum) add(u *use) {
	q := s.query
	day := u.columns[colDay]
	inTenant := q.Tenant == "" || string(u.tenant) == q.Tenant
	if !inTenant || !selects(s.subjects, u.columns[colSubject]) || !bytes.HasPrefix(day, []byte(q.Month)) {
		return
	}

	if q.Uses == nil {
		s.addRequests(u)
	} else if s.matches(u) {
		s.addUses(u)
	}
}

func (s *usageSum) addRequests(u *use) {
	if !bytes.HasPrefix(u.columns[colAction], []byte(dataActionPrefix)) {
		return
	}

	subject := u.columns[colSubject]
	if s.query.Whole {
		subject = nil
	}

	month := u.columns[colDay][:len(monthLayout)]
	s.key = appendRowKey(s.key[:0], month, nil, u.tenant, subject, u.columns[colAction], nil, nil, nil)
	s.addRow(UsageCounts{Calls: u.counts.Calls, Items: u.counts.Items, Refused: u.counts.Refused, FailedItems: u.counts.FailedItems})
}

// matches applies UsageQuery.Uses. It also notes the uses for which that is impossible.
func (s *usageSum) matches(u *use) bool {
	q := s.query.Uses
	used := u.counts.Successes+u.counts.Rejections > 0
	if !used || string(u.columns[colDay]) < q.FromDay || !selects(s.actions, u.columns[colAction]) {
		return false
	}
	if len(s.names) == 0 {
		return true
	}

	keyID := u.columns[colKeyID]
	if len(s.keyIDs) > 0 && len(keyID) == 0 {
		return false
	}
	if string(u.columns[colContext]) == Unknown && string(u.columns[colResource]) == Unknown {
		if u.authorized() || s.object != nil {
			s.noteUnattributed(u)
		}
		return false
	}
	if !selects(s.selectedNames, u.columns[colContext]) && !selects(s.selectedNames, u.columns[colResource]) {
		return false
	}
	if s.object != nil && !s.object.owns(u) {
		return false
	}

	usedUnknownVersion := string(keyID) == Unknown && u.counts.Successes > 0
	if usedUnknownVersion && slices.Contains(q.KeyContexts, string(u.columns[colContext])) {
		s.noteUnattributed(u)
	}
	return selects(s.keyIDs, keyID)
}

func (s *usageSum) noteUnattributed(u *use) {
	s.unattributed = max(s.unattributed, u.counts.LastSuccess, u.counts.LastRejection, 1)
}

func (s *usageSum) addUses(u *use) {
	q := s.query.Uses
	c := u.columns
	counts := UsageCounts{
		Successes: u.counts.Successes, LastSuccess: u.counts.LastSuccess,
		Rejections: u.counts.Rejections, LastRejection: u.counts.LastRejection,
	}
	s.days.add(c[colDay], counts)

	month := c[colDay][:len(monthLayout)]
	if !q.ByDay {
		month = nil
		c[colDay] = nil
	}
	if !q.ByResource {
		c[colContext] = nil
		c[colResource] = nil
	}
	if !q.ByKeyID {
		c[colKeyID] = nil
	}

	s.key = appendRowKey(s.key[:0], month, c[colDay], u.tenant, c[colSubject], c[colAction], c[colContext], c[colResource], c[colKeyID])
	s.addRow(counts)
}

// addRow adds counts to the row s.key.
func (s *usageSum) addRow(counts UsageCounts) {
	beyondPage := s.last != "" && string(s.key) > s.last
	if string(s.key) <= s.after || beyondPage {
		return
	}

	s.rows.add(s.key, counts)
	if len(s.rows) > 4*s.query.Limit {
		s.trim()
	}
}

// trim drops the rows after the first Limit, and returns the keys of the others in order.
func (s *usageSum) trim() []string {
	keys := slices.Sorted(maps.Keys(s.rows))
	limit := max(s.query.Limit, 1)
	if len(keys) <= limit {
		return keys
	}

	for _, key := range keys[limit:] {
		delete(s.rows, key)
	}
	s.last = keys[limit-1]
	return keys[:limit]
}

// report adds the sums to a result.
func (s *usageSum) report(out *Usage) {
	out.Rows = []UsageRow{}
	for _, key := range s.trim() {
		out.Rows = append(out.Rows, UsageRow{parseUsageKey(key), *s.rows[key]})
	}

	out.CountsUses = s.query.Uses != nil
	if s.unattributed > 0 {
		out.Unattributed = true
		out.UnattributedUntil = time.UnixMilli(s.unattributed)
	}

	out.Days = map[string]uint64{}
	for day, counts := range s.days {
		out.Days[day] = counts.Successes + counts.Rejections
	}
}

// objectMatcher applies an Identity to the totals.
type objectMatcher struct {
	*Identity

	escaped      []string // the names
	own, foreign map[string]bool
}

func newObjectMatcher(id *Identity) *objectMatcher {
	m := &objectMatcher{Identity: id, own: setOf(id.Own), foreign: setOf(id.Foreign)}
	for _, t := range id.Names {
		m.escaped = append(m.escaped, Escape(t.Name))
	}
	return m
}

func (m *objectMatcher) names() []string { return slices.Concat(m.escaped, m.Own) }

// owns is like Identity.filter. A row without a known key version belongs to whatever had the name at its last use.
func (m *objectMatcher) owns(u *use) bool {
	keyID := u.columns[colKeyID]
	if m.own[string(keyID)] {
		return true
	}

	otherKind := func(prefix string) bool { return bytes.HasPrefix(u.columns[colAction], []byte(prefix)) }
	if m.foreign[string(keyID)] || slices.ContainsFunc(m.OtherKinds, otherKind) {
		return false
	}

	name := u.columns[colResource]
	if m.Context {
		name = u.columns[colContext]
	}
	last := time.UnixMilli(max(u.counts.LastSuccess, u.counts.LastRejection))
	for i := range m.Names {
		if m.escaped[i] == string(name) && m.Names[i].covers(last, keyID) {
			return true
		}
	}
	return false
}
