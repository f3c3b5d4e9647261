package audit

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"cryptoserve/tools/dev/testenv"
)

func randomUseRecord(random *rand.Rand, at time.Time) *Record {
	pick := func(values ...string) string { return values[random.IntN(len(values))] }
	r := &Record{
		Time: at, Tenant: pick("a", "b"), Subject: pick("app_1", "app_2", "app_10", ""), Context: pick("cards", "mail"),
		Action: pick("crypto.decrypt", "crypto.decrypt-batch", "crypto.rewrap", "crypto.rewrap-batch", "crypto.message-key",
			"secret.read", "key.rotate"),
		Result: []Result{Success, Success, Success, Denied, Started}[random.IntN(5)],
	}
	version := func() string { return "key_" + r.Context + pick("_1", "_2", "_3") }
	r.KeyID = version()

	switch {
	case r.Action == "secret.read":
		r.Context, r.Resource, r.KeyID = "", pick("kv/db", "kv/web"), pick("v1", "v2")
	case r.Result != Success:
	case r.Action == "crypto.rewrap":
		r.Resource = version()
	case r.Action == "crypto.message-key":
		r.Resource = "1000 messages in 300 seconds"
	case strings.HasSuffix(r.Action, "-batch"):
		for range 1 + random.IntN(5) {
			r.Items = append(r.Items, Item{KeyID: version(), Code: pick("", "", "decrypt-failed")})
		}
		if r.Action == "crypto.rewrap-batch" {
			r.Cause = pick(CausePreviousVersions, "")
		}
	}
	return r
}

// scannedUsage is the model of the totals. It works on decoded records.
type scannedUsage struct{ monthly, uses map[UsageKey]UsageCounts }

func (s *scannedUsage) add(e *Entry) {
	if e.Subject == "" || e.Result == "started" || e.Action == "key.rotate" {
		return
	}

	succeeded := e.Result == "success"
	request := UsageCounts{Refused: 1}
	if succeeded {
		request = UsageCounts{Calls: 1, Items: uint64(len(e.Items))}
	}

	if len(e.Items) == 0 {
		s.addUse(e, e.KeyID, succeeded)
	}
	if e.Action == "crypto.rewrap" && succeeded {
		s.addUse(e, e.Resource, true)
	}
	for _, item := range e.Items {
		passed := decodedText(item, itemCode) == ""
		if !passed {
			request.FailedItems++
		}
		s.addItem(e, decodedText(item, itemKeyID), passed)
	}

	if key := (UsageKey{Month: e.Time[:7], Tenant: e.Tenant, Subject: e.Subject, Action: e.Action}); e.Action != "secret.read" {
		s.monthly[key] = s.monthly[key].Plus(request)
	}
}

func (s *scannedUsage) addItem(e *Entry, keyID string, passed bool) {
	s.addUse(e, cmp.Or(keyID, e.KeyID), passed)
	if e.Cause == CausePreviousVersions && passed {
		s.addUse(e, e.KeyID, true)
	} else if e.Action == "crypto.rewrap-batch" && passed {
		s.addUse(e, Unknown, true)
	}
}

func (s *scannedUsage) addUse(e *Entry, keyID string, succeeded bool) {
	key := UsageKey{e.Time[:7], e.Time[:10], e.Tenant, e.Subject, e.Action, e.Context, "", keyID}
	if e.Action == "secret.read" {
		key.Resource = e.Resource
	}

	at, _ := time.Parse(time.RFC3339Nano, e.Time)
	one := UsageCounts{Rejections: 1, LastRejection: at.UnixMilli()}
	if succeeded {
		one = UsageCounts{Successes: 1, LastSuccess: at.UnixMilli()}
	}
	s.uses[key] = s.uses[key].Plus(one)
}

// where sums the uses that pass a test, which may also clear columns.
func (s *scannedUsage) where(keep func(*UsageKey) bool) map[UsageKey]UsageCounts {
	sums := map[UsageKey]UsageCounts{}
	for key, counts := range s.uses {
		if keep(&key) {
			sums[key] = sums[key].Plus(counts)
		}
	}
	return sums
}

func requireUsage(ctx context.Context, t *testing.T, l *Log, q UsageQuery, want map[UsageKey]UsageCounts) {
	t.Helper()
	got := map[UsageKey]UsageCounts{}
	for q.Limit = 40; ; {
		page, err := l.Usage(ctx, q)
		check(t, err)
		if expired := l.segments.snapshot()[0].first > 1; page.Before != expired || page.Gaps {
			t.Fatalf("got %+v, want no gap and Before = %v", page, expired)
		}

		for _, row := range page.Rows {
			got[row.UsageKey] = got[row.UsageKey].Plus(row.UsageCounts)
			q.After = row.UsageKey
		}
		if len(page.Rows) < q.Limit {
			break
		}
	}

	if !maps.Equal(got, want) {
		t.Fatalf("%+v:\ngot  %v\nwant %v", q.Uses, got, want)
	}
}

func compareUsageWithScan(t *testing.T, l *Log, fromDay string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Hour) // so that a slow host counts everything
	defer cancel()

	scanned := scannedUsage{map[UsageKey]UsageCounts{}, map[UsageKey]UsageCounts{}}
	all, err := l.Search(ctx, Query{Limit: 1000})
	check(t, err)
	for i := range all.Records {
		scanned.add(&all.Records[i])
	}

	requireUsage(ctx, t, l, UsageQuery{}, scanned.monthly)
	requireUsage(ctx, t, l, UsageQuery{Uses: &UseQuery{ByDay: true, ByResource: true, ByKeyID: true}}, scanned.uses)

	for q, selected := range map[*UseQuery]func(*UsageKey) bool{
		{FromDay: fromDay}:                                                   func(k *UsageKey) bool { return k.Day >= fromDay },
		{KeyIDs: []string{"key_mail_2"}}:                                     func(k *UsageKey) bool { return k.KeyID == "key_mail_2" },
		{Object: &Identity{Names: []Tenure{{Name: "kv/db"}}}}:                func(k *UsageKey) bool { return k.Resource == "kv/db" },
		{Object: &Identity{Context: true, Names: []Tenure{{Name: "cards"}}}}: func(k *UsageKey) bool { return k.Context == "cards" },
	} {
		requireUsage(ctx, t, l, UsageQuery{Tenant: "a", Uses: q}, scanned.where(func(k *UsageKey) bool {
			keep := k.Tenant == "a" && selected(k)
			*k = UsageKey{Tenant: k.Tenant, Subject: k.Subject, Action: k.Action}
			return keep
		}))
	}
}

// TestUsageMatchesAFullScan writes random records, and restarts, indexes, compresses and expires the log in between.
func TestUsageMatchesAFullScan(t *testing.T) {
	testenv.HeavyUnderRace(t)
	for seed := range uint64(3) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			random, key, cfg := rand.New(rand.NewPCG(seed, 0)), newKey(t), smallConfig(t)
			cfg.blockBytes = 1500
			x := &indexedLog{Log: mustOpen(t, cfg)}

			for days := 22; days <= 40; days += 3 {
				now := testStart.AddDate(0, 0, days)
				for range 60 {
					_, err := x.Append(randomUseRecord(random, now.Add(-time.Duration(random.Int64N(int64(3*day))))))
					check(t, err)
				}
				if random.IntN(2) == 0 {
					mustClose(t, x.Log)
					x.Log = mustOpen(t, cfg)
				}

				x.keeper = workerAt(t, x.Log, key, days, nil)
				check(t, x.keeper.runOnce(t.Context()))
				if random.IntN(4) > 0 {
					x.index(t)
				}
				compareUsageWithScan(t, x.Log, now.AddDate(0, 0, -4).Format(time.DateOnly))
			}

			refs := x.segments.snapshot()
			if refs[0].first == 1 || !slices.ContainsFunc(refs, func(r segmentRef) bool { return r.compressed }) {
				t.Error("no segment has expired, or none was compressed")
			}
		})
	}
}

func TestUsageReportsAMissingSegment(t *testing.T) {
	x := newIndexedLog(t, 150, nil)
	check(t, os.Remove(x.segments.snapshot()[1].path))

	if got, err := x.Usage(t.Context(), UsageQuery{Limit: 1, Uses: &UseQuery{}}); err != nil || !got.Gaps || got.GapsUntil.IsZero() {
		t.Errorf("got %+v, %v, want a gap", got, err)
	}
}

// Positions in an element of Entry.Items.
const (
	itemCode  = 2
	itemKeyID = 4
)

// decodedText returns a string of an element of Entry.Items, or "" if it was omitted.
func decodedText(item []any, position int) (text string) {
	if position < len(item) {
		text, _ = item[position].(string)
	}
	return text
}
