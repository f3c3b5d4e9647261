package audit

import (
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"cryptoserve/engine/fault"
)

const (
	// groupCommitDelay is how long the writer collects records before writing them. In Relaxed mode it always waits,
	// because one write per record would dominate CPU time. In Strict mode it waits only if several callers appended
	// concurrently during the previous write.
	groupCommitDelay = time.Millisecond
	// relaxedSyncInterval is how long written records may wait for a sync in Relaxed mode. Including groupCommitDelay
	// and the sync itself, records are durable within 50 ms unless the disk is slow.
	relaxedSyncInterval = 25 * time.Millisecond
	// maxSpareBuffer is the size of the largest batch buffer that is reused.
	maxSpareBuffer = 1 << 20
)

// writeLoop is the only goroutine that writes to segments.
func (l *Log) writeLoop() {
	var dirty time.Time // write time of the oldest unsynced record; zero if none
	var last uint64
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		b, closing := l.dequeue()
		// Under load the queue is never empty, so sync based on elapsed time. Also sync before switching segments,
		// because a closed file cannot be synced.
		leavesSegment := b == nil && closing || b != nil && b.seg != l.writing
		awaited := b == nil && l.markers.waiting.Load() > 0 // the awaited record may be in b
		if !dirty.IsZero() && (leavesSegment || awaited || time.Since(dirty) >= relaxedSyncInterval) {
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
			l.gather(timer) // let records accumulate, so that Append need not wake the writer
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

// inFlight estimates the number of concurrent Append callers: the number of records in b plus the number that arrived
// while b was being written. It must be called before the callers that wait for b are released.
func (l *Log) inFlight(b *batch) uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.seq - b.synced
}

// awaitGroup delays the next write for up to groupCommitDelay so that more records can share its sync, which saves CPU
// time. The first argument is the number of concurrent callers during the last write; they are likely to append again
// soon. The wait ends as soon as that many records are pending. There is no wait if there was only one caller.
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
	case <-l.full: // discard a late signal
	default:
	}
}

func (l *Log) gather(timer *time.Timer) {
	if l.markers.waiting.Load() > 0 {
		return
	}

	timer.Reset(groupCommitDelay)
	select {
	case <-timer.C:
	case <-l.stop:
	}
}

// dequeue removes the first batch from the queue, after which no more lines are added to it.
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

// writeBatch writes a batch. If the batch starts a new segment, all earlier batches must already be synced. Nothing is
// written after a failure, because further results from a failed file descriptor cannot be trusted.
func (l *Log) writeBatch(b *batch) error {
	if err := l.failed(); err != nil {
		return err
	}

	l.diskWait.start()
	defer l.diskWait.stop()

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

// activateSegment renames the preallocated file of seg to its segment name and closes the previous segment.
func (l *Log) activateSegment(seg *segment) error {
	path := filepath.Join(l.cfg.Dir, segmentName(seg.first))
	if err := l.cfg.storage.rename(filepath.Join(l.cfg.Dir, spareName), path); err != nil {
		return err
	}
	l.segments.add(seg, l.writing.first)
	old := l.writing
	l.writing = seg
	signal(l.wantSpare)
	if err := old.file.Close(); err != nil {
		return fmt.Errorf("close: %w", err)
	}
	return nil
}

// sync makes all written records durable, up to and including the given sequence number.
func (l *Log) sync(last uint64) error {
	if err := l.failed(); err != nil {
		return err
	}

	l.diskWait.start()
	defer l.diskWait.stop()

	if err := l.writing.file.datasync(); err != nil {
		return fmt.Errorf("sync: %w", err)
	}
	l.mu.Lock()
	l.durable = last
	l.changed.Broadcast()
	l.mu.Unlock()
	return nil
}

// finish wakes the Append calls that wait for a batch and recycles the batch's buffer.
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

// latch records a fatal error, after which all appends fail.
func (l *Log) latch(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.failure != nil {
		return
	}
	l.failure = fault.Wrap(fault.AuditUnavailable, "audit.Append", "the audit log could not be written",
		errors.Join(err, errors.New("repair the disk or free up space in "+l.cfg.Dir+", then restart the node")))
	l.changed.Broadcast()
	l.cfg.Log.Error("audit log write failed; rejecting all operations until restart",
		"dir", l.cfg.Dir, "error", err)
}
