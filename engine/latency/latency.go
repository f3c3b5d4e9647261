// Package latency provides a latency histogram for metrics. An observation costs two atomic additions.
package latency

import (
	"sync/atomic"
	"time"
)

// Bounds are the upper bounds of the buckets. An overflow bucket counts longer durations.
var Bounds = [...]time.Duration{
	100 * time.Microsecond, 250 * time.Microsecond, 500 * time.Microsecond,
	time.Millisecond, 2500 * time.Microsecond, 5 * time.Millisecond,
	10 * time.Millisecond, 25 * time.Millisecond, 50 * time.Millisecond,
	100 * time.Millisecond, 250 * time.Millisecond, 500 * time.Millisecond,
	time.Second, 2500 * time.Millisecond, 5 * time.Second, 10 * time.Second,
}

// Histogram counts durations. The zero value is ready to use, and it is safe for concurrent use.
type Histogram struct {
	buckets [len(Bounds) + 1]atomic.Uint64
	sum     atomic.Int64
}

// Observe records a duration.
func (h *Histogram) Observe(d time.Duration) {
	i := 0
	for i < len(Bounds) && d > Bounds[i] {
		i++
	}
	h.buckets[i].Add(1)
	h.sum.Add(int64(d))
}

// Counts is a snapshot of a Histogram.
type Counts struct {
	Buckets [len(Bounds) + 1]uint64 // not cumulative
	Sum     time.Duration
}

// Read returns a snapshot. Its Sum may omit concurrent observations.
func (h *Histogram) Read() (c Counts) {
	c.Sum = time.Duration(h.sum.Load())
	for i := range h.buckets {
		c.Buckets[i] = h.buckets[i].Load()
	}
	return c
}

// Total returns the number of observations.
func (c *Counts) Total() (n uint64) {
	for _, b := range c.Buckets {
		n += b
	}
	return n
}

// Quantile estimates a quantile, such as 0.99, as the upper bound of the bucket that contains it. If the quantile is in
// the overflow bucket, the result is the largest value in Bounds. It returns 0 if there are no observations.
func (c *Counts) Quantile(share float64) time.Duration {
	total, sum := c.Total(), uint64(0)
	if total == 0 {
		return 0
	}
	for i, bound := range Bounds {
		if sum += c.Buckets[i]; float64(sum) >= share*float64(total) {
			return bound
		}
	}
	return Bounds[len(Bounds)-1]
}

// Since returns the difference between c and an earlier snapshot.
func (c Counts) Since(before *Counts) Counts {
	for i := range c.Buckets {
		c.Buckets[i] -= before.Buckets[i]
	}
	c.Sum -= before.Sum
	return c
}

// Add adds other to c.
func (c *Counts) Add(other *Counts) {
	for i, b := range other.Buckets {
		c.Buckets[i] += b
	}
	c.Sum += other.Sum
}
