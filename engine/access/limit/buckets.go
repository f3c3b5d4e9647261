package limit

import (
	"math"
	"time"

	"golang.org/x/time/rate"
)

// Never is the retry delay for a request that can never be allowed. This happens if the requested amount is negative or
// exceeds the whole limit, or if the limit is invalid.
const Never = time.Duration(math.MaxInt64)

// Rate configures a token bucket that holds up to Burst tokens and gains PerSecond tokens per second. In any interval
// of d seconds, at most Burst + d*PerSecond tokens can be taken, with d rounded up to a whole nanosecond. The zero Rate
// means no limit.
type Rate struct {
	PerSecond float64
	Burst     int
}

// valid reports whether PerSecond and Burst are both positive and finite. It is false if PerSecond is NaN.
func (r Rate) valid() bool {
	return r.PerSecond > 0 && r.PerSecond <= math.MaxFloat64/2 && r.Burst > 0
}

// Buckets is a set of token buckets, one for each value of K, such as a client address. Create it with NewBuckets. It
// is safe for concurrent use.
type Buckets[K comparable] struct {
	table table[K, bucket, *bucket]
}

// NewBuckets returns a Buckets that tracks up to maxKeys keys. If maxKeys is less than 1, it is treated as 1.
func NewBuckets[K comparable](maxKeys int) *Buckets[K] {
	return &Buckets[K]{table: newTable[K, bucket](maxKeys)}
}

// Allow takes n tokens from the bucket for key if they are all available, and otherwise takes none. If ok is false,
// retry is the time until n tokens are available.
//
// A new bucket is full. When the rate changes, the bucket keeps its tokens up to the new burst and refills at the new
// rate; a larger burst does not add tokens. A zero rate or zero n is always allowed and is not recorded. An invalid
// rate or negative n is rejected with Never.
func (b *Buckets[K]) Allow(key K, r Rate, n int, now time.Time) (retry time.Duration, ok bool) {
	if n < 0 {
		return Never, false
	}
	if r == (Rate{}) || n == 0 {
		return 0, true
	}
	if !r.valid() || n > r.Burst {
		return Never, false
	}
	s := b.table.lock(key)
	defer s.mu.Unlock()
	t, behind := s.clock.at(now)
	wait, ok := s.findOrInsert(key, t).take(r, n, t)
	if ok {
		return 0, true
	}
	return adjustWait(wait, behind), false
}

// Reserve takes one token from the bucket for key, even if it has yet to arrive, and returns the time until it does. If
// that would exceed longest, it takes none and ok is false. The rate must be valid.
func (b *Buckets[K]) Reserve(key K, r Rate, longest time.Duration, now time.Time) (wait time.Duration, ok bool) {
	s := b.table.lock(key)
	defer s.mu.Unlock()

	t, _ := s.clock.at(now)
	found := s.findOrInsert(key, t)
	wait, available := found.take(r, 1, t)
	if available || wait > longest {
		return wait, available
	}

	found.limiter.ReserveN(instant(t), 1)
	return wait, true
}

// Return refunds n tokens taken by Allow or Reserve, up to the bucket's capacity.
func (b *Buckets[K]) Return(key K, n int, now time.Time) {
	s := b.table.lock(key)
	defer s.mu.Unlock()
	t, _ := s.clock.at(now)
	if r := s.findOrInsert(key, t); r.limiter != nil {
		r.limiter.ReserveN(instant(t), -n) // any excess over the burst is dropped on the next use
	}
}

// bucket is a limiter with its current rate.
type bucket struct {
	limiter *rate.Limiter
	rate    Rate
}

// instant converts a reading of the shard's clock, in nanoseconds, to the time.Time that rate.Limiter needs.
func instant(t int64) time.Time { return time.Unix(0, t) }

func (b *bucket) take(r Rate, n int, t int64) (time.Duration, bool) {
	now := instant(t)
	switch {
	case b.limiter == nil:
		b.limiter = rate.NewLimiter(rate.Limit(r.PerSecond), r.Burst)
	case b.rate != r:
		b.limiter.SetLimitAt(now, rate.Limit(r.PerSecond))
		b.limiter.SetBurstAt(now, r.Burst)
	}
	b.rate = r
	if b.limiter.AllowN(now, n) {
		return 0, true
	}
	return b.until(n, now), false
}

// until returns the time until n tokens are available, rounded up.
func (b *bucket) until(n int, now time.Time) time.Duration {
	missing := float64(n) - b.limiter.TokensAt(now)
	if missing <= 0 {
		return 0
	}
	wait := math.Ceil(missing / b.rate.PerSecond * float64(time.Second))
	if wait >= math.MaxInt64 {
		return Never
	}
	return time.Duration(wait)
}

func (b *bucket) due(t int64) int64 {
	if b.limiter == nil {
		return t
	}
	return saturatingAdd(t, int64(b.until(b.rate.Burst, instant(t))))
}

func (b *bucket) inherit(from *bucket, t int64) {
	if from.limiter == nil {
		return
	}
	now := instant(t)
	b.rate = from.rate
	b.limiter = rate.NewLimiter(rate.Limit(b.rate.PerSecond), b.rate.Burst)
	// Round down, because AllowN takes only whole tokens.
	left := min(max(int(math.Floor(from.limiter.TokensAt(now))), 0), b.rate.Burst)
	b.limiter.AllowN(now, b.rate.Burst-left)
}
