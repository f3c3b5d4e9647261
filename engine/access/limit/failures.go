package limit

import "time"

// Backoff parameters of Failures.
const (
	// MinAttemptInterval is the minimum time between two attempts with the same key, such as the same user name and
	// address. It also applies after a success, because it is the only rate limit on successful logins, each of which
	// costs a password hash and a Raft write.
	MinAttemptInterval = time.Second
	// FreeFailures is the number of consecutive failures allowed before backoff starts. The delay then doubles with
	// each failure: 2 s after the fifth, 4 s after the sixth, and MaxWait from the thirteenth on.
	FreeFailures = 4
	// MaxWait caps the delay, and with it how long an attacker can lock out a user by failing on purpose.
	MaxWait = 5 * time.Minute
	// FailureTTL is how long after the last attempt the failure count is reset. It must exceed MaxWait, or waiting out
	// the delay would reset the count.
	FailureTTL = 15 * time.Minute
)

// Failures applies exponential backoff to failed attempts, such as logins. Create it with NewFailures. It is safe for
// concurrent use.
//
// Failures are counted per key of type K. All callers with the same key share its delay, so the key should include the
// client address as well as the user name.
//
// A caller who always fails gets 14 attempts in the first 14 minutes and 12 per hour after that. An attacker who pauses
// for FailureTTL to reset the count can sustain at most about 42 attempts per hour.
type Failures[K comparable] struct {
	table table[K, attempts, *attempts]
}

// NewFailures returns a Failures that tracks up to maxKeys keys. If maxKeys is less than 1, it is treated as 1.
func NewFailures[K comparable](maxKeys int) *Failures[K] {
	return &Failures[K]{table: newTable[K, attempts](maxKeys)}
}

// Check reports whether the caller identified by key may make an attempt now. If so, it reserves the attempt, so that
// only one of several concurrent calls succeeds. If ok is false, retry is the remaining delay; a rejected call does not
// extend it.
//
// Report the outcome of the attempt with Failed or Succeeded. An attempt whose outcome is not reported delays the next
// attempt, but does not count as a failure.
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

// Failed records a failed attempt. The backoff delay is measured from the given time rather than from the call to
// Check, because the attempt may have been slow.
func (f *Failures[K]) Failed(key K, now time.Time) {
	s := f.table.lock(key)
	defer s.mu.Unlock()
	t, _ := s.clock.at(now)
	r := s.findOrInsert(key, t)
	r.expire(t)
	r.started, r.last = true, t
	r.failures = min(r.failures+1, maxFailures)
}

// Succeeded clears the failure count for key; MinAttemptInterval still applies. If the table is full and key shares the
// overflow record with other keys, nothing is cleared, so that one valid login cannot reset the failures of all those
// keys.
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

// attempts holds the number of consecutive failures for one key of a Failures, and the time of the last attempt or
// failure.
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
