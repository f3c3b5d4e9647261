package audit

import (
	"context"
	"sync/atomic"
	"time"
)

// A log with Relaxed durability can lose acknowledged records, and the remaining ones must show that. It therefore
// acknowledges a record that is not durable only if its second has a durable marker: a tally with CauseRelaxed and a
// time in that second. Every exporter sees tallies, and cannot withhold them.
//
// The first record of a second waits for one sync: that of a marker, or its own if no marker can precede it.

// relaxedMarkers tracks the seconds that have a marker.
type relaxedMarkers struct {
	// seconds holds the last even and odd marked second, because records near the turn of a second arrive out of order.
	seconds [2]atomic.Pointer[int64]
	// waiting counts the callers that wait for a sync, which the writer then does not postpone.
	waiting atomic.Int32
}

func (m *relaxedMarkers) cover(at time.Time) bool {
	marked := m.seconds[at.Unix()&1].Load()
	return marked != nil && *marked == at.Unix()
}

func (m *relaxedMarkers) add(at time.Time) { m.seconds[at.Unix()&1].Store(new(at.Unix())) }

func (c *Config) marksRelaxed() bool { return c.Durability == Relaxed && c.Tallies && !c.Unmarked }

// needsMarker reports whether a record with the given time must not be acknowledged before it is durable.
func (l *Log) needsMarker(r *Record, at time.Time) bool {
	return l.cfg.marksRelaxed() && !r.tally && !l.markers.cover(at)
}

// markBefore makes a marker durable for a record that is not queued yet, if it can.
func (l *Log) markBefore(at time.Time) {
	marker, queued := l.queueMarker(at)
	if queued && l.syncNow(marker) == nil {
		l.markers.add(at)
	}
}

// markAfter makes a record durable that no marker precedes. Its marker, which only shows the log's durability, is not
// awaited.
func (l *Log) markAfter(at time.Time, sequence uint64) error {
	if err := l.syncNow(sequence); err != nil {
		return err
	}

	l.queueMarker(at)
	return nil
}

// queueMarker returns a marker for a second, which may not be durable yet. A new one counts only durable records, because
// reading others would take a second sync. There is none if all of those are counted.
func (l *Log) queueMarker(at time.Time) (sequence uint64, queued bool) {
	t := &l.tallier
	if !t.mu.TryLock() { // the holder may be waiting for a sync
		done := l.expediteSyncs()
		t.mu.Lock()
		done()
	}
	defer t.mu.Unlock()

	exists := func() bool { return t.newest > 0 && t.newestAt.Unix() == at.Unix() }
	if !exists() && l.hasRoomForMarker() {
		if err := t.run(context.Background(), l, at, l.Status().Durable); err != nil {
			_ = t.reset() // RunTallies reports an error that lasts
		}
	}
	return t.newest, exists()
}

// hasRoomForMarker reports whether a marker is likely to be accepted. After a rejected one, the next attempt must read all
// uncounted records again.
func (l *Log) hasRoomForMarker() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return !l.spareMissing && !l.closing && l.failure == nil
}

// syncNow makes a queued record durable. Like a strict Append, it ends only with a sync or a disk error.
func (l *Log) syncNow(sequence uint64) error {
	done := l.expediteSyncs()
	defer done()
	return l.waitSynced(context.Background(), sequence)
}

// expediteSyncs makes the writer skip its delays until done is called.
func (l *Log) expediteSyncs() (done func()) {
	l.markers.waiting.Add(1)
	signal(l.wake)
	return func() { l.markers.waiting.Add(-1) }
}
