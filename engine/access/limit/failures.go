package limit

import "time"

// How Failures counts.
const (
	// MinAttemptInterval is the least time between two tries of a key.
	MinAttemptInterval = time.Second
	// FreeFailures is how many failures in a row change nothing. The wait after the next one, and after each that follows,
	// is twice the one before: 2 s after failure 5, 4 s after 6, and so on to MaxWait after 13 and more.
	FreeFailures = 4
	// MaxWait is the longest wait. It keeps a stranger who fails on purpose from shutting somebody out for longer.
	MaxWait = 5 * time.Minute
	// FailureTTL is how long after a key's last try its failures are forgotten. It must be longer than MaxWait:
	// otherwise waiting would be the way round.
	FailureTTL = 15 * time.Minute
)

// Failures delays those who fail, such as to sign in. Make them with NewFailures. Goroutines may share them.
//
// A caller who always fails gets 14 tries in the first 14 minutes and 12 an hour from then on; the most they can get in the long
// run, by stopping before the waits grow and waiting to be forgotten, is about 42 an hour. Waits hit everybody who uses the
// same key, so a key should hold the address too and not the user's name alone.
type Failures[K comparable] struct {
	table table[K, attempts, *attempts]
}

// NewFailures returns a Failures that remembers at most maxKeys keys, at least one.
func NewFailures[K comparable](maxKeys int) *Failures[K] {
	return &Failures[K]{table: newTable[K, attempts](maxKeys)}
}

// Check reports whether a key may try now, and if so reserves the try: of any number of calls at once one passes, and the next
// passes after the wait. If it returns false, retry is how long that is. The caller reports the result with Failed or
// Succeeded; a try that ends in neither way, because something else broke, has cost its reservation and no more. A refused call
// does not lengthen the wait.
func (f *Failures[K]) Check(key K, now time.Time) (retry time.Duration, ok bool) {
	s := f.table.lock(key)
	defer s.mu.Unlock()
	t, behind := s.clock.at(now)
	r := s.findOrInsert(key, t)
	r.expire(t)
	if wait := r.next() - t; wait > 0 {
		return adjustWait(time.Duration(wait), behind), false
	}
	r.started, r.last = true, t
	return 0, true
}

// Failed counts a failure. The wait starts again, since the try may have taken long.
func (f *Failures[K]) Failed(key K, now time.Time) {
	s := f.table.lock(key)
	defer s.mu.Unlock()
	t, _ := s.clock.at(now)
	r := s.findOrInsert(key, t)
	r.expire(t)
	r.started, r.last = true, t
	r.failures = min(r.failures+1, maxFailures)
}

// Succeeded forgets the failures of a key; MinAttemptInterval holds on. Keys that share a record for want of a place do
// not share success: somebody who can sign in would clear the failures of all the others.
func (f *Failures[K]) Succeeded(key K) {
	s := f.table.lock(key)
	defer s.mu.Unlock()
	if e, ok := s.entries[key]; ok {
		e.value.failures = 0
		s.reschedule(e, s.clock.t)
	}
}

// maxFailures is as far as is counted: by then the wait is MaxWait.
const maxFailures = FreeFailures + 9

// attempts is what is known of a key: failures in a row, and when it last tried or failed.
type attempts struct {
	failures int
	last     int64
	started  bool
}

// next returns the time of the next try.
func (r *attempts) next() int64 {
	if !r.started {
		return r.last
	}
	return saturatingAdd(r.last, int64(waitAfter(r.failures)))
}

// waitAfter returns the wait after so many failures in a row.
func waitAfter(failures int) time.Duration {
	return min(MinAttemptInterval<<min(max(failures-FreeFailures, 0), 9), MaxWait)
}

func (r *attempts) expire(t int64) {
	if t-r.last >= int64(FailureTTL) {
		r.failures = 0
	}
}

func (r *attempts) due(t int64) int64 {
	switch {
	case !r.started:
		return t
	case r.failures > 0:
		return max(t, saturatingAdd(r.last, int64(FailureTTL)))
	default:
		return max(t, r.next())
	}
}

func (r *attempts) inherit(from *attempts, _ int64) { *r = *from }
