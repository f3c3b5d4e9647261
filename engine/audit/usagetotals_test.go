package audit

import (
	"errors"
	"maps"
	"testing"
	"time"
)

// Failed batch items are counted per item, in a scan and in an index. An index of an earlier release lacks that count,
// so it is used only if its segment has no batches.
func TestUsageCountsFailedItems(t *testing.T) {
	totals := usageTotals{}
	add := func(r Record) UsageKey {
		r.Subject, r.Result = "app_1", Success
		var w body
		w.write("node-1", time.Date(2026, 1, 2, 0, 0, 0, 0, time.UTC), &r)
		hash := hexOf(Hash{})
		text, _ := appendHash(append(appendRecordStart(nil, 1, 0, &hash), w.text...), 0, &hash)
		l, _ := parseLine(text)
		var run usageRun
		run.add(&l, totals)
		run.flush(totals)
		return UsageKey{Month: "2026-01", Subject: r.Subject, Action: r.Action}
	}
	add(Record{Action: "crypto.decrypt"})
	const released = "\x01" + "\x00\x072026-01" + "\x00\x00" + "\x00\x05app_1" + "\x00\x0ecrypto.decrypt" + "\x01\x00\x00"
	if got, err := decodeUsageTotals([]byte(released)); err != nil || !maps.Equal(got, totals) {
		t.Errorf("released totals without batches: got %v, %v, want %v", got, err, totals)
	}

	batch := add(Record{Action: "crypto.decrypt-batch", Items: []Item{
		{}, {KeyID: "key_1"}, {Code: "decrypt-failed"}, {Code: "key-state", Cause: "key", KeyID: "key_2"},
	}})
	if got, want := totals[batch], (UsageCounts{Calls: 1, Items: 4, FailedItems: 2}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	encoded := totals.encode()
	if got, err := decodeUsageTotals(encoded); err != nil || !maps.Equal(got, totals) {
		t.Errorf("decoded %v, %v, want %v", got, err, totals)
	}
	if _, err := decodeUsageTotals(encoded[:len(encoded)-1]); !errors.Is(err, errOutdatedTotals) {
		t.Errorf("released totals with batches: got %v", err)
	}
}
