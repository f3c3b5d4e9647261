package limit

import (
	"time"
)

const (
	// windowSlices is how many parts a window has: what was spent within one becomes free together.
	windowSlices = 16
	// maxSpends is how many groups of spends are kept. It takes windows that grew to reach it.
	maxSpends = 2 * windowSlices
)

// Allowance is how much may be spent in a window. Zero Records or Bytes means that one is not bounded; the zero Allowance is
// no limit.
type Allowance struct {
	Records int64
	Bytes   int64
	Window  time.Duration
}

// valid is false for a negative number and for a bound without a window.
func (a Allowance) valid() bool {
	return a.Records >= 0 && a.Bytes >= 0 && a.Window >= 0 && (a.Window > 0 || !a.limited())
}

func (a Allowance) limited() bool { return a.Records > 0 || a.Bytes > 0 }

// Budget bounds records and bytes by key in a sliding window. Make it with NewBudget. Goroutines may share it.
//
// In any time as long as the window no more passes than the allowance, wherever that time begins: there is no edge. What was
// spent becomes free a window later, or up to a sixteenth of a window after that, because spends within a sixteenth are kept as
// one, with the time of the last.
type Budget[K comparable] struct {
	table table[K, spending, *spending]
}

// NewBudget returns a budget that remembers at most maxKeys keys, at least one; each takes up to about 1 KiB.
func NewBudget[K comparable](maxKeys int) *Budget[K] {
	return &Budget[K]{table: newTable[K, spending](maxKeys)}
}

// Spend takes records and bytes from the allowance of a key: both or, when one of them does not fit, neither. If it returns
// false, retry is when both will fit: at most a window, or Never if they exceed the allowance by themselves.
//
// A changed allowance applies to what was spent before it, too. A longer window cannot count what a shorter one has already
// let go, and nothing is counted while there is no limit. What is not bounded is counted along with what is. An invalid
// allowance and negative amounts are refused with Never. Spending nothing passes and leaves no trace.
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

// Charge counts what was spent where this budget was not asked. It is never refused: what is too much holds up the next Spend. An amount
// that is negative, or has no window, counts nothing.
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

// MaxUtilization returns how much of its allowance the key has used that is nearest to it; 1 is all. Keys without a
// place of their own count as one, and a key that nothing was asked for here, but only charged, does not count.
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

// fits reports whether an amount fits into a bound beside what is used. A bound of zero is none.
func fits(bound, used, amount int64) bool { return bound == 0 || amount <= bound-used }

// spending is what a key has spent, oldest first, and the window and allowance that it was last held against.
type spending struct {
	spends     []spend
	sliceStart int64 // when the last of spends began
	window     time.Duration
	allowance  Allowance
}

// spend is what was spent within a part of a window; last is the time of the last of it.
type spend struct {
	last, records, bytes int64
}

// utilization returns which part of the allowance is used.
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

// slide forgets what the window has left behind.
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

// wait returns how long it takes until the amounts fit, each of which fits into an empty window. Zero if they do now.
func (r *spending) wait(a Allowance, records, bytes, t int64) time.Duration {
	var usedRecords, usedBytes int64
	// From the newest back: the first that does not fit beside those after it must have gone.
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
		// The two oldest become one that goes when the later of them would have gone.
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
