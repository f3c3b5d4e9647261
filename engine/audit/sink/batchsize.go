package sink

import "time"

const (
	// maxBatchBytes allows 15,000 records/s if the collector takes 200 ms per batch.
	maxBatchBytes = 4 * batchBytes
	// growthRetry is how long batches stay at batchBytes after a larger one failed. The collector may have a size limit.
	growthRetry = 10 * time.Minute
)

// batchSize enlarges batches while the log grows faster than they are delivered. A sink sends one batch at a time to
// keep the records in order, so a fixed size would limit its rate.
type batchSize struct {
	bytes   int
	waiting uint64    // unsent records before the previous batch
	retryAt time.Time // when batches may grow again
}

// next returns the size of the next batch. backlog reports whether the previous batch left records behind.
func (b *batchSize) next(backlog bool, waiting uint64, now time.Time) int {
	switch {
	case !backlog || now.Before(b.retryAt):
		b.bytes = batchBytes
	case waiting > b.waiting:
		b.bytes = min(2*b.bytes, maxBatchBytes)
	}

	b.waiting = waiting
	return b.bytes
}

func (b *batchSize) noteFailure(now time.Time) {
	if b.bytes > batchBytes {
		b.retryAt = now.Add(growthRetry)
	}
}
