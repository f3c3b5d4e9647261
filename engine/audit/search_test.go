package audit

import (
	"bytes"
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"cryptoserve/tools/dev/testenv"
)

// searchFixture writes a log of several segments, some compressed, and returns its directory. Record n is from hour n.
func searchFixture(t *testing.T, n int) string {
	t.Helper()
	cfg := smallConfig(t)
	l := mustOpen(t, cfg)
	for i := 1; i <= n; i++ {
		r := Record{
			Time: testStart.Add(time.Duration(i) * time.Hour), RequestID: fmt.Sprint("r-", i), Tenant: fmt.Sprint("tenant-", i%2), Subject: `app "x"`,
			Action: "crypto.encrypt", Context: fmt.Sprint("context-", i%3), Result: Success,
		}
		if i%10 == 0 {
			r.Tenant, r.Action, r.Subject = "", "cluster.remove", "appliance"
		}
		if _, err := l.Append(&r); err != nil {
			t.Fatal(err)
		}
	}
	check(t, workerAt(t, l, newKey(t), 14, func(c *RetentionConfig) { c.Retention = 0 }).runOnce(t.Context()))
	mustClose(t, l)
	refs, err := listSegments(cfg.Dir)
	if err != nil || len(refs) < 4 || !refs[0].compressed || refs[len(refs)-1].compressed {
		t.Fatalf("the log does not have packed and plain segments: %v, %v", refs, err)
	}
	return cfg.Dir
}

// sequences returns the sequence numbers from all result pages of a query.
func sequences(t *testing.T, dir string, q Query) (all []uint64) {
	t.Helper()
	for {
		found, err := Search(t.Context(), dir, q)
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range found.Records {
			all = append(all, e.Sequence)
		}
		if found.Next == 0 {
			return all
		}
		q.Before = found.Next
	}
}

// want returns the numbers up to n that satisfy wanted, in descending order.
func want(n uint64, wanted func(uint64) bool) (all []uint64) {
	for i := n; i > 0; i-- {
		if wanted(i) {
			all = append(all, i)
		}
	}
	return all
}

func TestSearch(t *testing.T) {
	const n = 400
	dir := searchFixture(t, n)
	at := func(hour int) time.Time { return testStart.Add(time.Duration(hour) * time.Hour) }
	own := func(i uint64) bool { return i <= n && i%2 == 1 }
	tests := map[string]struct {
		q    Query
		want []uint64
	}{
		"a request":       {Query{RequestID: "r-17"}, []uint64{17}},
		"no request":      {Query{RequestID: "r-1700"}, nil},
		"a sequence":      {Query{Sequence: 33}, []uint64{33}},
		"an hour":         {Query{From: at(40), To: at(42)}, []uint64{41, 40}},
		"a context":       {Query{Context: "context-1", Subject: `app "x"`}, want(n, func(i uint64) bool { return i%3 == 1 && i%10 != 0 })},
		"a tenant":        {Query{Tenant: "tenant-1"}, want(n, own)},
		"and appliance":   {Query{Tenant: "tenant-1", Appliance: true, To: at(n + 1)}, want(n, func(i uint64) bool { return own(i) || i%10 == 0 })},
		"half of a value": {Query{Context: "context-"}, nil},
	}
	for name, test := range tests {
		for _, limit := range []int{1, 7, 1000} {
			test.q.Limit = limit
			if got := sequences(t, dir, test.q); !slices.Equal(got, test.want) {
				t.Errorf("%s, %d at a time: got %v, want %v", name, limit, got, test.want)
			}
		}
	}
}

// Pages of 300 KB batch records are bounded in size, and the search resumes without skipping the short records between
// them.
func TestSearchOfLongRecordsEndsSooner(t *testing.T) {
	testenv.Slow(t)
	l := mustOpen(t, longConfig(t))
	const n = 40
	for i := range n {
		r := longest()
		if i%4 == 0 {
			r = sample()
		}
		r.Time = testStart.Add(time.Duration(i) * time.Minute)
		if _, err := l.Append(r); err != nil {
			t.Fatal(err)
		}
	}
	mustClose(t, l)
	var all []uint64
	for q := (Query{Limit: 1000}); ; {
		found, err := Search(t.Context(), l.cfg.Dir, q)
		if err != nil || len(found.Records) == 0 {
			t.Fatalf("%d records, %v", len(found.Records), err)
		}
		size := 0
		for _, e := range found.Records {
			text, err := json.Marshal(e)
			check(t, err)
			size += len(text)
			all = append(all, e.Sequence)
		}
		if size > 3<<20 { // the message limit is 4 MiB
			t.Errorf("%d bytes at once", size)
		}
		if q.Before = found.Next; q.Before == 0 {
			break
		}
		if last := found.Records[len(found.Records)-1]; found.Reached.Format(time.RFC3339Nano) != last.Time {
			t.Errorf("searched to %s, want %s, so that other logs are searched no further", found.Reached, last.Time)
		}
	}
	if want := want(n, func(uint64) bool { return true }); !slices.Equal(all, want) {
		t.Errorf("found %v", all)
	}
}

// Operators see appliance operations performed under another tenant, but not the searches of that tenant's users.
func TestSearchOfTheApplianceLeavesOutWhatTenantsLookFor(t *testing.T) {
	l := mustOpen(t, smallConfig(t))
	for _, r := range []Record{
		{Tenant: "tenant-2", Action: "audit.search", Resource: "subject=user_1"},
		{Tenant: "tenant-1", Action: "audit.search"},
		{Tenant: "tenant-2", Action: "audit.remove"},
		{Tenant: "tenant-2", Action: "backup.create"},
		{Tenant: "tenant-2", Action: "crypto.encrypt"},
	} {
		r.Result = Success
		if _, err := l.Append(&r); err != nil {
			t.Fatal(err)
		}
	}
	mustClose(t, l)
	if got := sequences(t, l.cfg.Dir, Query{Tenant: "tenant-1", Appliance: true, Limit: 10}); !slices.Equal(got, []uint64{4, 3, 2}) {
		t.Errorf("found %v", got)
	}
}

// TestSearchEndsInTime checks that a search that runs out of time reports its position and can resume from there.
func TestSearchEndsInTime(t *testing.T) {
	dir := searchFixture(t, 400)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	found, err := Search(ctx, dir, Query{RequestID: "r-3", Limit: 5})
	if err != nil || found.Next == 0 || found.Reached.IsZero() || len(found.Records) != 0 {
		t.Fatalf("%+v, %v: want the place that it reached", found, err)
	}
	if got := sequences(t, dir, Query{RequestID: "r-3", Limit: 5, Before: found.Next}); !slices.Equal(got, []uint64{3}) {
		t.Errorf("going on found %v", got)
	}
}

// slowContext lets more than a second pass on each cancellation check.
type slowContext struct{ context.Context }

func (c slowContext) Err() error {
	time.Sleep(1300 * time.Millisecond)
	return c.Context.Err()
}

// A search must return partial results before its deadline, or a remote caller would never see any part of a long log.
func TestSearchAnswersBeforeItsDeadline(t *testing.T) {
	dir := searchFixture(t, 400)
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 4*time.Second)
		defer cancel()
		found, err := Search(slowContext{ctx}, dir, Query{RequestID: "r-3", Limit: 5})
		if err != nil || found.Next == 0 || found.Reached.IsZero() || ctx.Err() != nil {
			t.Errorf("%+v, %v, %v: want the place that it reached, in time", found, err, ctx.Err())
		}
	})
}

// TestSearchByHash checks that a search by hash does not match a modified record, whatever hash the record claims.
func TestSearchByHash(t *testing.T) {
	cfg := smallConfig(t)
	l := mustOpen(t, cfg)
	receipt := mustAppend(t, l, 3)
	mustClose(t, l)
	hash := hex.EncodeToString(receipt.Hash[:])
	find := func(hash string) int {
		return len(sequences(t, cfg.Dir, Query{Sequence: receipt.Sequence, Hash: hash, Limit: 1}))
	}
	if find(hash) != 1 || find(strings.Repeat("0", len(hash))) != 0 {
		t.Errorf("found %d by its hash, %d by another", find(hash), find(strings.Repeat("0", len(hash))))
	}
	path := filepath.Join(cfg.Dir, segmentName(1))
	text, err := os.ReadFile(path)
	check(t, err)
	for _, change := range [][2]string{{`"result":"success"`, `"result":"SUCCESS"`}, {`"hash":"` + hash, `"hash":"` + strings.Repeat("0", len(hash))}} {
		changed := bytes.ReplaceAll(text, []byte(change[0]), []byte(change[1]))
		if bytes.Equal(changed, text) {
			t.Fatalf("no %s", change[0])
		}
		check(t, os.WriteFile(path, changed, 0o600))
		if find(hash) != 0 {
			t.Errorf("%s counts as the record", change[1])
		}
	}
}

// Two searches run concurrently. A third waits, and fails before its deadline if it gets no slot.
func TestSearchesWaitForTheirTurn(t *testing.T) {
	l := mustOpen(t, smallConfig(t))
	defer mustClose(t, l)
	receipt := mustAppend(t, l, 1)
	synctest.Test(t, func(t *testing.T) {
		l.searches = make(chan struct{}, maxSearches) // recreate inside the synctest bubble
		for range maxSearches {
			l.searches <- struct{}{}
		}
		ctx, cancel := context.WithTimeout(t.Context(), 4*time.Second)
		defer cancel()
		if found, err := l.Search(ctx, Query{Limit: 1}); !errors.Is(err, ErrBusy) || ctx.Err() != nil {
			t.Errorf("%+v, %v, %v: want a refusal in time", found, err, ctx.Err())
		}
		go func() {
			time.Sleep(time.Second)
			<-l.searches
		}()
		for range 2 { // the first search releases its slot for the second
			found, err := l.Search(t.Context(), Query{Limit: 1})
			if err != nil || len(found.Records) != 1 || found.Records[0].Sequence != receipt.Sequence {
				t.Errorf("got %+v, %v, want only record %d", found, err, receipt.Sequence)
			}
		}
	})
}

// TestSearchFindsWhatWasJustWritten uses relaxed durability, where records reach the disk shortly after Append returns.
func TestSearchFindsWhatWasJustWritten(t *testing.T) {
	cfg := smallConfig(t)
	cfg.Durability = Relaxed
	l := mustOpen(t, cfg)
	defer mustClose(t, l)
	for range 20 {
		receipt, err := l.Append(&Record{Action: "crypto.encrypt", Result: Success})
		if err != nil {
			t.Fatal(err)
		}
		found, err := l.Search(t.Context(), Query{Sequence: receipt.Sequence, Limit: 1})
		if err != nil || len(found.Records) != 1 || found.Records[0].Sequence != receipt.Sequence {
			t.Fatalf("record %d: %+v, %v", receipt.Sequence, found, err)
		}
	}
}

// Segments that were written while the clock was behind do not hide the segments before them.
func TestSearchContinuesPastBackdatedSegments(t *testing.T) {
	l := mustOpen(t, smallConfig(t))
	const n = 200
	onTime := func(i uint64) bool { return i <= 10 || i > n-10 }
	for i := range uint64(n) {
		r := sample()
		if r.Time = testStart; !onTime(i + 1) {
			r.Time = testStart.Add(-48 * time.Hour)
		}
		_, err := l.Append(r)
		check(t, err)
	}
	mustClose(t, l)
	got := sequences(t, l.cfg.Dir, Query{From: testStart.Add(-24 * time.Hour), Limit: 1000})
	if !slices.Equal(got, want(n, onTime)) {
		t.Errorf("got %v, want sequences %v", got, want(n, onTime))
	}
}

func TestSearchFindsContextCreationOfOlderReleases(t *testing.T) {
	l := mustOpen(t, smallConfig(t))
	for _, r := range []Record{
		{Action: "context.create", Resource: "cards"}, {Action: "policy.create", Resource: "cards"},
		{Action: "context.rotate", Context: "cards"},
	} {
		r.Result = Success
		_, err := l.Append(&r)
		check(t, err)
	}
	mustClose(t, l)
	if got := sequences(t, l.cfg.Dir, Query{Context: "cards", Limit: 10}); !slices.Equal(got, []uint64{3, 1}) {
		t.Errorf("got %v, want sequences [3 1]", got)
	}
}
