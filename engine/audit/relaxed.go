package audit

import (
	"context"
	"errors"
	"sync/atomic"
	"time"
)

// A log with Relaxed durability can lose acknowledged records, and the remaining ones must show that. It therefore
// acknowledges a record that is not durable only if its second has a durable marker: a tally with CauseRelaxed that
// counts a record of that second and has the same time. Every exporter sees tallies, and cannot withhold them.

// relaxedMarkers is the state of Log.awaitMarker.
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

// awaitMarker returns once a queued record is durable or its second has a marker.
func (l *Log) awaitMarker(r *Record, at time.Time, sequence uint64) error {
	if !l.cfg.marksRelaxed() || r.tally || l.markers.cover(at) {
		return nil
	}

	l.markers.waiting.Add(1)
	defer l.markers.waiting.Add(-1)
	signal(l.wake)

	ctx := context.Background() // like a strict Append, it ends only with a sync or a disk error
	if l.writeMarker(ctx, at, sequence) == nil && l.markers.cover(at) {
		return nil
	}

	// A full disk has no room for a marker, but must still accept the records that have a Reserve.
	return l.waitSynced(ctx, sequence)
}

// writeMarker marks the second of a record, unless it has a marker or another tally has counted the record.
func (l *Log) writeMarker(ctx context.Context, at time.Time, sequence uint64) error {
	t := &l.tallier
	t.mu.Lock()
	defer t.mu.Unlock()

	counted := sequence < t.first
	if counted || l.markers.cover(at) {
		return nil
	}

	if err := t.run(ctx, l, at); err != nil {
		return errors.Join(err, t.reset())
	}
	if err := l.waitSynced(ctx, l.Status().Sequence); err != nil {
		return err
	}

	l.markers.add(at)
	return nil
}
