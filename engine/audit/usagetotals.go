package audit

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"maps"
	"slices"
)

// UsageKey identifies one subject's use of one operation in one month.
type UsageKey struct {
	Month   string `json:"month"` // such as 2026-12, in UTC
	Tenant  string `json:"tenant"`
	Subject string `json:"subject"`
	Action  string `json:"action"`
}

// Compare orders keys by month, tenant, subject and action.
func (w UsageKey) Compare(o UsageKey) int {
	return cmp.Or(cmp.Compare(w.Month, o.Month), cmp.Compare(w.Tenant, o.Tenant), cmp.Compare(w.Subject, o.Subject), cmp.Compare(w.Action, o.Action))
}

// UsageCounts holds the request counts for a UsageKey.
type UsageCounts struct {
	Calls   uint64 `json:"calls"`           // successful requests; a batch counts once
	Items   uint64 `json:"items,omitempty"` // items in successful batches, including items that failed
	Refused uint64 `json:"refused,omitempty"`
	// FailedItems is the number of Items that failed.
	FailedItems uint64 `json:"failed_items,omitempty"`
}

// Plus returns the sum of a and o.
func (a UsageCounts) Plus(o UsageCounts) UsageCounts {
	return UsageCounts{a.Calls + o.Calls, a.Items + o.Items, a.Refused + o.Refused, a.FailedItems + o.FailedItems}
}

// usageTotals are the operation counts of a set of records.
type usageTotals map[UsageKey]UsageCounts

// dataActionPrefix selects the actions that count as usage: the data operations.
const dataActionPrefix = "crypto."

// usageRun counts consecutive records with the same UsageKey, which saves building and hashing the key for each.
type usageRun struct {
	key    UsageKey
	counts UsageCounts
}

// flush moves the counts to the totals.
func (r *usageRun) flush(to usageTotals) {
	if r.counts != (UsageCounts{}) {
		to[r.key] = to[r.key].Plus(r.counts)
		r.counts = UsageCounts{}
	}
}

// add counts a record. The totals are complete only after flush.
func (r *usageRun) add(l *line, to usageTotals) {
	if len(l.subject) == 0 || len(l.time) < len("2026-12") || !bytes.HasPrefix(l.action, []byte(dataActionPrefix)) {
		return
	}
	var one UsageCounts
	switch string(l.result) {
	case Success.String():
		one = UsageCounts{Calls: 1, Items: uint64(l.items), FailedItems: uint64(l.failed)} // #nosec G115 -- non-negative counters
	case Started.String():
		return // the matching outcome record is counted instead
	default:
		one.Refused = 1
	}

	month := l.time[:len("2026-12")]
	sameCaller := r.key.Subject == string(l.subject) && r.key.Tenant == string(l.tenant)
	sameKey := sameCaller && r.key.Action == string(l.action) && r.key.Month == string(month)
	if !sameKey {
		r.flush(to)
		r.key = UsageKey{string(month), string(l.tenant), string(l.subject), string(l.action)}
	}
	r.counts = r.counts.Plus(one)
}

// encode serializes the totals, sorted by UsageKey. Each string is stored as the length of the prefix that it shares
// with the same field of the previous row, followed by the rest of the string. The rows are followed by FailedItems for
// each row that has batch items.
func (s usageTotals) encode() []byte {
	b := appendCount(nil, len(s))
	var failed []byte
	var last [4]string
	for _, w := range slices.SortedFunc(maps.Keys(s), UsageKey.Compare) {
		for i, text := range [...]string{w.Month, w.Tenant, w.Subject, w.Action} {
			same := 0
			for same < min(len(text), len(last[i])) && text[same] == last[i][same] {
				same++
			}
			b = appendText(appendCount(b, same), text[same:])
			last[i] = text
		}
		n := s[w]
		for _, count := range [...]uint64{n.Calls, n.Items, n.Refused} {
			b = binary.AppendUvarint(b, count)
		}
		if n.Items > 0 {
			failed = binary.AppendUvarint(failed, n.FailedItems)
		}
	}
	return append(b, failed...)
}

// errOutdatedTotals means that an index has to be rebuilt because an earlier release wrote it.
var errOutdatedTotals = errors.New("the usage totals do not count failed batch items")

// decodeUsageTotals is the inverse of usageTotals.encode.
func decodeUsageTotals(b []byte) (usageTotals, error) {
	r := fieldReader{b: b}
	n := r.count(len(b))
	all := make(usageTotals, min(n, 1<<16))
	var last [4]string
	var batches []UsageKey
	for ; n > 0 && !r.bad; n-- {
		for i := range last {
			same := r.count(len(last[i]))
			last[i] = last[i][:same] + string(r.take(r.count(maxString)))
		}
		key := UsageKey{last[0], last[1], last[2], last[3]}
		if all[key] = (UsageCounts{Calls: r.number(), Items: r.number(), Refused: r.number()}); all[key].Items > 0 {
			batches = append(batches, key)
		}
	}
	if len(batches) > 0 && len(r.b) == 0 && !r.bad {
		return nil, errOutdatedTotals
	}
	for _, key := range batches {
		all[key] = all[key].Plus(UsageCounts{FailedItems: r.number()})
	}
	if len(r.b) > 0 {
		r.bad = true
	}
	return all, r.err()
}
