package limit

import "time"

// Backoff parameters of Failures.
const (
	// MinAttemptInterval is the minimum time between two attempts for a key.
	MinAttemptInterval = time.Second
	// FreeFailures is the number of consecutive failures allowed before backoff starts. The delay then doubles with
	// each failure: 2 s after the fifth, 4 s after the sixth, and MaxWait from the thirteenth on.
	FreeFailures = 4
	// MaxWait caps the delay, and with it how long an attacker can lock out a user by failing on purpose.
	MaxWait = 5 * time.Minute
	// FailureTTL is the time after a key's last attempt at which its failures expire. It must exceed MaxWait, or
	// waiting out the delay would reset the count.
	FailureTTL = 15 * time.Minute
)

// Failures applies exponential backoff to failed attempts, such as logins. Create it with NewFailures. It is safe for
// concurrent use.
//
// A caller who always fails gets 14 attempts in the first 14 minutes and 12 per hour after that. The best sustained
// strategy, pausing until failures expire, yields about 42 per hour. Delays affect everyone who shares a key, so keys
// should include the address as well as the user name.
type Failures[K comparable] struct {
	table table[K, attempts, *attempts]
}

// NewFailures returns a Failures that tracks up to maxKeys keys, with a minimum of one.
func NewFailures[K comparable](maxKeys int) *Failures[K] {
	return &Failures[K]{table: newTable[K, attempts](maxKeys)}
}

// Check reports whether a key may make an attempt now, and if so reserves it, so that only one of several concurrent
// calls succeeds. If ok is false, retry is the remaining delay, which a rejected call does not extend. The caller
// reports the outcome with Failed or Succeeded; an attempt with no reported outcome costs only its reservation.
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

// Failed records a failure. The delay is measured from now, since the attempt may have been slow.
func (f *Failures[K]) Failed(key K, now time.Time) {
	s := f.table.lock(key)
	defer s.mu.Unlock()
	t, _ := s.clock.at(now)
	r := s.findOrInsert(key, t)
	r.expire(t)
	r.started, r.last = true, t
	r.failures = min(r.failures+1, maxFailures)
}

// Succeeded clears a key's failures; MinAttemptInterval still applies. It does not clear the shared overflow record, or
// one valid login would reset the failures of all keys that share it.
func (f *Failures[K]) Succeeded(key K) {
	s := f.table.lock(key)
	defer s.mu.Unlock()
	if e, ok := s.entries[key]; ok {
		e.value.failures = 0
		s.reschedule(e, s.clock.t)
	}
}

// maxFailures caps the failure count at the value where the delay reaches MaxWait.
const maxFailures = FreeFailures + 9

// attempts holds a key's consecutive failures and the time of its last attempt or failure.
type attempts struct {
	failures int
	last     int64
	started  bool
}

// next returns the earliest time of the next attempt.
func (r *attempts) next() int64 {
	if !r.started {
		return r.last
	}
	return saturatingAdd(r.last, int64(waitAfter(r.failures)))
}

// waitAfter returns the delay after a number of consecutive failures.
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
