package console

import (
	"cmp"
	"slices"
	"strconv"
	"testing"
	"time"

	"cryptoserve/api/wire"
)

// pageThrough returns the sequence numbers of the rows on all pages. A search returns at most batch records.
func pageThrough(t *testing.T, a auditView, log []wire.AuditRecord, batch int) (shown []uint64, hidden int) {
	t.Helper()
	search := func(q wire.AuditQuery) (found wire.AuditResponse, _ error) {
		from, err := strconv.Atoi(cmp.Or(q.After, "0"))
		to := min(from+q.Limit, from+batch, len(log))
		found.Records = log[from:to]
		if to < len(log) {
			found.Next = strconv.Itoa(to)
		}
		return found, err
	}

	var q wire.AuditQuery
	for {
		found, rows, err := a.searchPage(search, q)
		if err != nil || len(rows.shown) > pageSize {
			t.Fatalf("got %d rows and %v, want at most %d", len(rows.shown), err, pageSize)
		}

		hidden += rows.housekeeping
		for _, i := range rows.shown {
			shown = append(shown, found.Records[i].Sequence)
		}
		if found.Next == "" {
			return shown, hidden
		}

		q.After = found.Next
		a.carried = decodeOutcomes(rows.open.encode())
	}
}

func TestAuditLogHasOneRowPerAction(t *testing.T) {
	var log []wire.AuditRecord
	var want []uint64
	for _, c := range []struct {
		second, arrival                int64
		node, action, resource, result string
		shown                          bool
	}{
		{30, 1, "a", "backup.create", "new", "success", true},
		{29, 25, "a", "key.rotate", "k", "failed", true},
		{28, 25, "b", "key.rotate", "k", "started", true},     // another node
		{27, 25, "a", "key.rotate", "other", "started", true}, // a concurrent task
		{26, 25, "a", "key.rotate", "k", "started", false},
		{24, 23, "a", "key.destroy", "k", "denied", true},
		{22, 21, "a", "key.destroy", "k", "started", true}, // an earlier request with the same ID
		{20, 18, "a", "key.usage-merge", "", "success", false},
		{19, 18, "a", "key.usage-merge", "", "started", false},
		{17, 15, "a", "key.usage-merge", "", "failed", true},
		{16, 15, "a", "key.usage-merge", "", "started", false},
		{14, 13, "a", "key.usage-merge", "", "started", true},
		{12, 12, "a", "audit.remove", "s", "success", true},
		{11, 11, "a", "audit.remove", "s", "started", false},
		{10, 10, "a", "audit.remove", "s", "started", true}, // an interrupted attempt
		{2, 1, "a", "backup.create", "", "started", false},
	} {
		log = append(log, wire.AuditRecord{
			Sequence: uint64(c.second), Time: time.Unix(c.second, 0).UTC().Format(time.RFC3339),
			LatencyUS: (c.second - c.arrival) * 1e6, RequestID: "duty", Kind: "appliance",
			Node: c.node, Action: c.action, Resource: c.resource, Result: c.result,
		})
		if c.shown {
			want = append(want, uint64(c.second))
		}
	}

	for batch := 1; batch <= len(log); batch++ {
		got, hidden := pageThrough(t, auditView{viewer: "user_1", pair: true, hideHousekeeping: true}, log, batch)
		if !slices.Equal(got, want) || hidden != 1 {
			t.Errorf("pages of %d: got %v and %d hidden, want %v and 1", batch, got, hidden, want)
		}
	}
}

func TestFurtherValuesAreFoldedOnlyIntoAVisibleRow(t *testing.T) {
	rows := auditView{pair: true}.rows([]wire.AuditRecord{
		{RequestID: "1", Action: "backup.restore", Result: "success"},
		{RequestID: "1", Action: "change.values", Cause: "backup.restore", Result: "success"},
		{RequestID: "2", Action: "change.values", Cause: "backup.restore", Result: "success"},
	})
	if want := []int{0, 2}; !slices.Equal(rows.shown, want) {
		t.Errorf("got the records %v, want %v", rows.shown, want)
	}
}

func TestAnUpsertShowsNoDenial(t *testing.T) {
	rows := auditView{viewer: "user_1", hideHousekeeping: true}.rows([]wire.AuditRecord{
		{Time: "2031-01-01T00:00:03Z", LatencyUS: 1e6, Action: "transit.create", Result: "success"},
		{Time: "2031-01-01T00:00:02Z", Action: "crypto.encrypt", Result: "denied", Code: "not-found"},
		{Time: "2031-01-01T00:00:01Z", Action: "crypto.encrypt", Result: "denied", Code: "not-found"},
	})
	if !slices.Equal(rows.shown, []int{0, 2}) {
		t.Errorf("got rows %v, want the creation and the earlier request's denial", rows.shown)
	}
}
