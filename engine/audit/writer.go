package audit

import (
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"cryptoserve/engine/fault"
)

const (
	// groupCommitDelay is how long a writer lets records come together before it writes them. A relaxed one always does: a write
	// each would cost more processor time than all the rest. A strict one does it when it has seen that many come.
	groupCommitDelay = time.Millisecond
	// relaxedSyncInterval is how long a relaxed writer lets written records wait for a sync. With the gathering before and the sync
	// itself after it they are on the disk within 50 ms, unless the disk takes longer for one sync.
	relaxedSyncInterval = 25 * time.Millisecond
	// maxSpareBuffer is how large a batch's buffer is kept for the next one.
	maxSpareBuffer = 1 << 20
)

// writeLoop is the only goroutine that writes to segments.
func (l *Log) writeLoop() {
	var dirty time.Time // when the oldest record was written that is not synced; zero when there is none
	var last uint64
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		b, closing := l.dequeue()
		// Under load there is always a batch, so time alone decides. The descriptor of a closed segment cannot be synced.
		if !dirty.IsZero() && (time.Since(dirty) >= relaxedSyncInterval || b == nil && closing || b != nil && b.seg != l.writing) {
			dirty = time.Time{}
			if err := l.sync(last); err != nil {
				l.latch(err)
			}
		}
		switch {
		case b != nil && l.cfg.Durability == Strict:
			err := l.writeBatch(b)
			if err == nil {
				err = l.sync(b.last)
			}
			callers := l.inFlight(b)
			l.finish(b, err)
			l.awaitGroup(callers, timer)
			continue
		case b != nil:
			err := l.writeBatch(b)
			last = b.last
			if dirty.IsZero() {
				dirty = time.Now()
			}
			l.finish(b, err)
			l.gather(timer) // under load the next records are there then, and none of them has to wake the writer
			continue
		case closing:
			return
		}
		var due <-chan time.Time
		if !dirty.IsZero() {
			timer.Reset(relaxedSyncInterval - time.Since(dirty))
			due = timer.C
		}
		select {
		case <-l.wake:
			if l.cfg.Durability == Relaxed {
				l.gather(timer)
			}
		case <-due:
		case <-l.stop:
		}
	}
}

// inFlight returns how many records were under way at once around a batch: those in it and those that came while it was
// written. It must be asked before the batch's callers are let go.
func (l *Log) inFlight(b *batch) uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.seq - b.synced
}

// awaitGroup lets the next group come together: as many records as there were callers, who are likely to come again soon. They
// then share one sync instead of two, which leaves the processor to them. A caller that is alone never waits.
func (l *Log) awaitGroup(callers uint64, timer *time.Timer) {
	l.mu.Lock()
	waiting := l.seq - l.durable
	if callers < 2 || waiting >= callers || l.failure != nil {
		l.mu.Unlock()
		return
	}
	l.want = callers
	l.mu.Unlock()
	if waiting == 0 {
		select {
		case <-l.wake:
		case <-l.stop:
		}
	}
	timer.Reset(groupCommitDelay)
	select {
	case <-l.full:
	case <-timer.C:
	case <-l.stop:
	}
	l.mu.Lock()
	l.want = 0
	l.mu.Unlock()
	select {
	case <-l.full: // it came too late
	default:
	}
}

func (l *Log) gather(timer *time.Timer) {
	timer.Reset(groupCommitDelay)
	select {
	case <-timer.C:
	case <-l.stop:
	}
}

// dequeue removes the first batch from the queue: from now on nobody adds to it.
func (l *Log) dequeue() (b *batch, closing bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.queue) == 0 {
		return nil, l.closing
	}
	b = l.queue[0]
	n := copy(l.queue, l.queue[1:])
	l.queue[n] = nil
	l.queue = l.queue[:n]
	return b, l.closing
}

// writeBatch writes a batch. All batches before it are synced if it opens a new segment. After a failure nothing is written any
// more: a descriptor that failed once may tell anything the second time.
func (l *Log) writeBatch(b *batch) error {
	if err := l.failed(); err != nil {
		return err
	}
	if b.seg != l.writing {
		if err := l.activateSegment(b.seg); err != nil {
			return err
		}
	}
	if _, err := b.seg.file.WriteAt(b.buf, b.off); err != nil {
		return fmt.Errorf("write: %w", err)
	}
	return nil
}

// activateSegment gives the spare its name as the next segment.
func (l *Log) activateSegment(seg *segment) error {
	path := filepath.Join(l.cfg.Dir, segmentName(seg.first))
	if err := l.cfg.storage.rename(filepath.Join(l.cfg.Dir, spareName), path); err != nil {
		return err
	}
	old := l.writing
	l.writing = seg
	signal(l.wantSpare)
	if err := old.file.Close(); err != nil {
		return fmt.Errorf("close: %w", err)
	}
	return nil
}

// sync makes durable all that was written, up to the sequence number last.
func (l *Log) sync(last uint64) error {
	if err := l.failed(); err != nil {
		return err
	}
	if err := l.writing.file.datasync(); err != nil {
		return fmt.Errorf("sync: %w", err)
	}
	l.mu.Lock()
	l.durable = last
	l.changed.Broadcast()
	l.mu.Unlock()
	return nil
}

// finish lets the batch's appenders go.
func (l *Log) finish(b *batch, err error) {
	if err != nil {
		l.latch(err)
	}
	l.mu.Lock()
	l.queued -= len(b.buf)
	if cap(b.buf) <= maxSpareBuffer && len(l.free) < 2 {
		l.free = append(l.free, b.buf[:0])
	}
	b.buf = nil
	b.err = l.failure
	l.changed.Broadcast()
	l.mu.Unlock()
	if b.done != nil {
		close(b.done)
	}
}

func (l *Log) failed() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.failure
}

// latch refuses everything from now on.
func (l *Log) latch(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.failure != nil {
		return
	}
	l.failure = fault.Wrap(fault.AuditUnavailable, "audit.Append", "the audit log could not be written",
		errors.Join(err, errors.New("repair or free the disk under "+l.cfg.Dir+", then start the node again")))
	l.changed.Broadcast()
	l.cfg.Log.Error("audit log failed: every operation is refused until the node starts again",
		"dir", l.cfg.Dir, "error", err)
}
