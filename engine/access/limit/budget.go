package limit

import (
	"time"
)

const (
	// windowSlices is the number of time slices into which a budget's sliding window is divided. All usage within one
	// slice expires together.
	windowSlices = 16
	// maxSpends is the maximum number of time slices that a Budget stores for one key. It is reached only if the window
	// has been lengthened.
	maxSpends = 2 * windowSlices
)

// Allowance is the number of records and bytes that may be spent per window. If Records or Bytes is zero, that quantity
// is unlimited. The zero Allowance means no limit.
type Allowance struct {
	Records int64
	Bytes   int64
	Window  time.Duration
}

// valid reports whether the allowance is well formed. No field may be negative, and a limit on Records or Bytes
// requires a Window.
func (a Allowance) valid() bool {
	return a.Records >= 0 && a.Bytes >= 0 && a.Window >= 0 && (a.Window > 0 || !a.limited())
}

func (a Allowance) limited() bool { return a.Records > 0 || a.Bytes > 0 }

// Budget limits the records and bytes spent in a sliding window, separately for each value of K. Create it with
// NewBudget. It is safe for concurrent use.
//
// Spend never allows more than the allowance in any interval of the window's length. Usage normally expires one window
// after it was spent. It can expire up to a sixteenth of a window later, because usage is grouped into time slices of
// that length and each slice expires as a whole.
type Budget[K comparable] struct {
	table table[K, spending, *spending]
}

// NewBudget returns a Budget that tracks up to maxKeys keys. If maxKeys is less than 1, it is treated as 1. Each key
// uses up to about 1 KiB.
func NewBudget[K comparable](maxKeys int) *Budget[K] {
	return &Budget[K]{table: newTable[K, spending](maxKeys)}
}

// Spend charges records and bytes to key if both fit in the allowance, and otherwise charges nothing. If ok is false,
// retry is the time until both fit, which is at most one window. It is Never if they exceed the whole allowance.
//
// If the allowance changes, earlier usage counts against the new allowance. Usage does not count if it has already
// expired under a shorter window, or if it occurred while there was no limit. If either records or bytes are limited,
// both are recorded.
//
// An invalid allowance or negative amount is rejected with Never. A zero amount is always allowed and is not recorded.
func (b *Budget[K]) Spend(key K, a Allowance, records, bytes int64, now time.Time) (retry time.Duration, ok bool) {
	if !a.valid() || records < 0 || bytes < 0 {
		return Never, false
	}
	if !a.limited() || records == 0 && bytes == 0 {
		return 0, true
	}
	if !fits(a.Records, 0, records) || !fits(a.Bytes, 0, bytes) {
		return Never, false
	}
	s := b.table.lock(key)
	defer s.mu.Unlock()
	t, behind := s.clock.at(now)
	r := s.findOrInsert(key, t)
	r.slide(a.Window, t)
	r.allowance = a
	if wait := r.wait(a, records, bytes, t); wait > 0 {
		return min(adjustWait(wait, behind), a.Window), false
	}
	r.add(records, bytes, t)
	return 0, true
}

// Charge records usage that was allowed elsewhere, such as on another node. It never fails. If the usage exceeds the
// allowance, Spend rejects calls until enough usage has expired. Negative amounts and a zero window are ignored.
func (b *Budget[K]) Charge(key K, window time.Duration, records, bytes int64, now time.Time) {
	if window <= 0 || records < 0 || bytes < 0 || records == 0 && bytes == 0 {
		return
	}
	s := b.table.lock(key)
	defer s.mu.Unlock()
	t, _ := s.clock.at(now)
	r := s.findOrInsert(key, t)
	r.slide(window, t)
	r.add(records, bytes, t)
}

// MaxUtilization returns the highest fraction of an allowance that is in use, across all keys of the Budget. When the
// Budget is full, additional keys share one overflow record and count as a single key. A key that has never been passed
// to Spend is ignored, because its allowance is unknown.
func (b *Budget[K]) MaxUtilization(now time.Time) float64 {
	most := 0.0
	for i := range b.table.shards {
		s := &b.table.shards[i]
		s.mu.Lock()
		t, _ := s.clock.at(now)
		for _, e := range s.entries {
			most = max(most, e.value.utilization(t))
		}
		if s.overflowing {
			most = max(most, s.overflow.utilization(t))
		}
		s.mu.Unlock()
	}
	return most
}

// fits reports whether used plus amount is within bound. A zero bound means no limit.
func fits(bound, used, amount int64) bool { return bound == 0 || amount <= bound-used }

// spending holds the usage recorded for one key of a Budget, oldest first, with the window and allowance from the most
// recent call.
type spending struct {
	spends     []spend
	sliceStart int64 // start time of the newest slice
	window     time.Duration
	allowance  Allowance
}

// spend is the usage within one time slice of the window. last is the time of the slice's latest charge.
type spend struct {
	last, records, bytes int64
}

// utilization returns the fraction of the allowance that is used.
func (r *spending) utilization(t int64) float64 {
	var records, bytes int64
	for _, p := range r.spends {
		if t-p.last < int64(r.allowance.Window) {
			records, bytes = saturatingAdd(records, p.records), saturatingAdd(bytes, p.bytes)
		}
	}
	part := 0.0
	if r.allowance.Records > 0 {
		part = float64(records) / float64(r.allowance.Records)
	}
	if r.allowance.Bytes > 0 {
		part = max(part, float64(bytes)/float64(r.allowance.Bytes))
	}
	return part
}

// slide discards usage that has left the window.
func (r *spending) slide(window time.Duration, t int64) {
	r.window = window
	expired := 0
	for expired < len(r.spends) && t-r.spends[expired].last >= int64(window) {
		expired++
	}
	if expired > 0 {
		r.spends = append(r.spends[:0], r.spends[expired:]...)
	}
}

// wait returns the time until records and bytes fit in the allowance, or zero if they fit now. The amounts must not
// exceed the whole allowance.
func (r *spending) wait(a Allowance, records, bytes, t int64) time.Duration {
	var usedRecords, usedBytes int64
	// Add up usage from the newest time slice to the oldest. At the first slice that leaves too little room for the
	// request, the caller must wait until that slice expires.
	for i := len(r.spends) - 1; i >= 0; i-- {
		p := &r.spends[i]
		usedRecords, usedBytes = saturatingAdd(usedRecords, p.records), saturatingAdd(usedBytes, p.bytes)
		if !fits(a.Records, usedRecords, records) || !fits(a.Bytes, usedBytes, bytes) {
			return a.Window - time.Duration(t-p.last)
		}
	}
	return 0
}

func (r *spending) add(records, bytes, t int64) {
	if n := len(r.spends); n > 0 && t-r.sliceStart < int64(r.window/windowSlices) {
		p := &r.spends[n-1]
		p.last, p.records, p.bytes = t, saturatingAdd(p.records, records), saturatingAdd(p.bytes, bytes)
		return
	}
	if len(r.spends) == maxSpends {
		// Merge the two oldest slices under the later timestamp.
		p := &r.spends[1]
		p.records, p.bytes = saturatingAdd(p.records, r.spends[0].records), saturatingAdd(p.bytes, r.spends[0].bytes)
		r.spends = append(r.spends[:0], r.spends[1:]...)
	}
	r.spends = append(r.spends, spend{last: t, records: records, bytes: bytes})
	r.sliceStart = t
}

func (r *spending) due(t int64) int64 {
	if len(r.spends) == 0 {
		return t
	}
	return max(t, saturatingAdd(r.spends[len(r.spends)-1].last, int64(r.window)))
}

func (r *spending) inherit(from *spending, _ int64) {
	*r = *from
	r.spends = append([]spend(nil), from.spends...)
}
