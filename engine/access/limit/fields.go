package limit

import "time"

// Services hold their limiters through these interfaces, for the reason that package memcache gives.

// RateLimiter is implemented by *Buckets.
type RateLimiter[K comparable] interface {
	Allow(key K, r Rate, n int, now time.Time) (retry time.Duration, ok bool)
	Reserve(key K, r Rate, longest time.Duration, now time.Time) (wait time.Duration, ok bool)
	Return(key K, n int, now time.Time)
}

// BudgetLimiter is implemented by *Budget.
type BudgetLimiter[K comparable] interface {
	Spend(key K, a Allowance, records, bytes int64, now time.Time) (retry time.Duration, ok bool)
	Charge(key K, window time.Duration, records, bytes int64, now time.Time)
	MaxUtilization(now time.Time) float64
}

// FailureLimiter is implemented by *Failures.
type FailureLimiter[K comparable] interface {
	Check(key K, now time.Time) (retry time.Duration, ok bool)
	Failed(key K, now time.Time)
	Succeeded(key K)
}
