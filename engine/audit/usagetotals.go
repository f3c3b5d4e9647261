package audit

import (
	"bytes"
	"encoding/binary"
)

// Limits on the rows of one tenant in one segment. Further uses still count for their caller, with an Unknown object.
const (
	maxObjectRows = 200_000
	// maxUnauthorizedRows applies to rejected requests without a key version, whose names the caller may have made up.
	maxUnauthorizedRows = 1000
)

// UsageCounts holds the counts for a UsageKey.
type UsageCounts struct {
	Calls   uint64 `json:"calls"`           // successful requests; a batch counts once
	Items   uint64 `json:"items,omitempty"` // items in successful batches, including items that failed
	Refused uint64 `json:"refused,omitempty"`
	// FailedItems is the number of Items that failed.
	FailedItems uint64 `json:"failed_items,omitempty"`

	// Successes and Rejections count uses instead of requests: each batch item, and both key versions of a rewrap.
	Successes     uint64 `json:"successes,omitempty"`
	Rejections    uint64 `json:"rejections,omitempty"`
	LastSuccess   int64  `json:"last_success,omitempty"` // Unix milliseconds
	LastRejection int64  `json:"last_rejection,omitempty"`
}

// Plus returns the sum of a and o.
func (a UsageCounts) Plus(o UsageCounts) UsageCounts {
	return UsageCounts{
		Calls: a.Calls + o.Calls, Items: a.Items + o.Items, Refused: a.Refused + o.Refused,
		FailedItems: a.FailedItems + o.FailedItems,
		Successes:   a.Successes + o.Successes, LastSuccess: max(a.LastSuccess, o.LastSuccess),
		Rejections: a.Rejections + o.Rejections, LastRejection: max(a.LastRejection, o.LastRejection),
	}
}

func appendUsageCounts(b []byte, n *UsageCounts) []byte {
	for _, count := range [...]uint64{n.Calls, n.Items, n.Refused, n.FailedItems, n.Successes, n.Rejections} {
		b = binary.AppendUvarint(b, count)
	}
	return appendCount(appendCount(b, n.LastSuccess), n.LastRejection)
}

func (r *fieldReader) usageCounts() UsageCounts {
	return UsageCounts{r.number(), r.number(), r.number(), r.number(), r.number(), r.number(), r.size(), r.size()}
}

// rowSums holds counts by row key; see appendRowKey.
type rowSums map[string]*UsageCounts

// add allocates only for a new row.
func (s rowSums) add(key []byte, counts UsageCounts) {
	sum := s[string(key)]
	if sum == nil {
		sum = new(UsageCounts)
		s[string(key)] = sum
	}
	*sum = sum.Plus(counts)
}

// appendRowKey ends each column with a zero byte, so that row keys sort as their columns do.
func appendRowKey(b []byte, columns ...[]byte) []byte {
	for _, text := range columns {
		b = append(append(b, text...), 0)
	}
	return b
}

func splitRowKey(key []byte, columns [][]byte) {
	for i := range columns {
		columns[i], key, _ = bytes.Cut(key, []byte{0})
	}
}

// usageTotals is the table of one segment while its index is being built. The zero value is empty.
type usageTotals struct {
	tenants map[string]*tenantTotals
	key     []byte // reused by add
}

type tenantTotals struct {
	rows         rowSums
	unauthorized int
}

func (t *usageTotals) add(u *use) {
	if t.tenants == nil {
		t.tenants = map[string]*tenantTotals{}
	}
	tenant := t.tenants[string(u.tenant)]
	if tenant == nil {
		tenant = &tenantTotals{rows: rowSums{}}
		t.tenants[string(u.tenant)] = tenant
	}

	t.key = appendRowKey(t.key[:0], u.columns[:]...)
	if sum := tenant.rows[string(t.key)]; sum != nil {
		*sum = sum.Plus(u.counts)
		return
	}

	if !tenant.admitRow(u) {
		unknown := []byte(Unknown)
		var version []byte
		if len(u.columns[colKeyID]) > 0 {
			version = unknown
		}

		t.key = appendRowKey(t.key[:0], unknown, unknown, version)
		t.key = appendRowKey(t.key, u.columns[objectColumns:]...)
	}
	tenant.rows.add(t.key, u.counts)
}

// admitRow reports whether a use may have a new row of its own.
func (t *tenantTotals) admitRow(u *use) bool {
	if u.authorized() {
		return len(t.rows) < maxObjectRows
	}

	t.unauthorized++
	return t.unauthorized <= maxUnauthorizedRows
}

// forEach passes the rows of a tenant, or of all tenants for "", to a function.
func (t *usageTotals) forEach(only string, emit func(*use)) {
	for name, tenant := range t.tenants {
		if only == "" || only == name {
			tenant.rows.forEach(name, emit)
		}
	}
}

func (s rowSums) forEach(tenant string, emit func(*use)) {
	u := use{tenant: []byte(tenant)}
	var buffer []byte
	for key, counts := range s {
		buffer = append(buffer[:0], key...)
		splitRowKey(buffer, u.columns[:])
		u.counts = *counts
		emit(&u)
	}
}

// byCaller returns the sums over all objects.
func (s rowSums) byCaller() rowSums {
	sums := rowSums{}
	var key []byte
	s.forEach("", func(u *use) {
		clear(u.columns[:objectColumns])
		key = appendRowKey(key[:0], u.columns[:]...)
		sums.add(key, u.counts)
	})
	return sums
}
