package audit

import (
	"context"
	"time"
)

const (
	// throttleFactor is the ratio of a background task's pauses to its CPU time. It limits the task to a quarter of one
	// CPU for as long as that keeps up with the log.
	throttleFactor = 3
	// minWork is the least CPU time between two pauses.
	minWork = time.Millisecond
	// readsPerByte is how many bytes a busy task must read for each byte that the log grows. Retention reads a byte
	// three times: to compress it, to check the result and to remove it. The surplus shrinks a backlog.
	readsPerByte = 4
	// passDuration is the time after which a task stops starting on segments, to update its plan and its backlog.
	passDuration = time.Second
)

// pacer spreads the work of one background task over time, but never lets the log outrun it.
type pacer struct {
	worker   *RetentionWorker
	appended int64         // Log.bytesAppended at the last call
	debt     int64         // bytes that the task has to read to match the log's growth
	worked   time.Duration // CPU time since the last pause
}

// reset is called when the task resumes after it had nothing left to do.
func (p *pacer) reset() {
	p.appended = p.worker.Log.appendedBytes()
	p.debt = 0
}

// behind accounts for bytes that the task has read, and reports whether the log has gained a segment on it.
func (p *pacer) behind(read int64) bool {
	limit := readsPerByte * p.worker.Log.cfg.SegmentBytes
	appended := p.worker.Log.appendedBytes()

	p.debt = max(0, p.debt+readsPerByte*(appended-p.appended)-read)
	p.appended = appended
	return p.debt > limit
}

// pause sleeps in proportion to the CPU time just used, unless the task is behind or the disk is nearly full.
func (p *pacer) pause(ctx context.Context, read int64, worked time.Duration) error {
	if p.behind(read) {
		return ctx.Err()
	}

	p.worked += max(worked, 0)
	if p.worked < minWork {
		return ctx.Err()
	}

	delay := min(p.worker.throttleFactor*p.worked, time.Second)
	p.worked = 0
	if delay > 0 && !p.worker.diskNearlyFull() {
		select {
		case <-ctx.Done():
		case <-time.After(delay):
		}
	}
	return ctx.Err()
}

func (l *Log) appendedBytes() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.bytesAppended
}

// throttledReader reads a segment for the retention worker and pauses after each read.
type throttledReader struct {
	segmentReader
	pacer  *pacer
	ctx    context.Context //nolint:containedctx // io.ReaderAt takes no context
	worked time.Duration   // thread CPU time at the start of the last pause
}

func (k *RetentionWorker) throttled(ctx context.Context, l segmentReader) *throttledReader {
	return &throttledReader{l, &k.pacer, ctx, threadTime()}
}

func (c *throttledReader) ReadAt(b []byte, off int64) (int, error) {
	n, err := c.segmentReader.ReadAt(b, off)
	if err != nil {
		return n, err
	}

	since := c.worked
	c.worked = threadTime() // CPU time spent pausing counts toward the next pause
	return n, c.pacer.pause(c.ctx, int64(n), c.worked-since)
}
