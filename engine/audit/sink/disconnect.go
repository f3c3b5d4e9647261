package sink

import (
	"context"
	"errors"
)

// maxDisconnects is how many consecutive connections may close with unacknowledged records before the sink bisects the
// batch to find a record that causes the disconnects. A collector that sends no acknowledgments may drop the connection
// because of one record without identifying it.
const maxDisconnects = 5

var errDisconnected = rejectedError{"the collector closed the connection"}

// noteDisconnect counts a closed connection to a collector that does not acknowledge records.
func (s *Sink) noteDisconnect() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.sent <= s.cursor.Taken.Sequence {
		return // no pending record could have caused it
	}
	if s.disconnects++; s.disconnects >= maxDisconnects {
		s.bisecting, s.suspect = true, s.sent
	}
}

// sendRecords sends records and returns how many the collector accepted. While the sink is bisecting to find a record
// that causes disconnects, records count as accepted only if the connection stays open afterward. A disconnect then
// counts as a rejection, so the caller halves the batch until the offending record is isolated.
func (s *Sink) sendRecords(ctx context.Context, to collector, records []record) (int, error) {
	n, err := to.send(ctx, records)
	if !s.bisecting {
		return n, err
	}
	if err == nil {
		pause(ctx, s.Target.ackDelay()) // ctx is canceled when the connection closes
	}
	switch cause := context.Cause(ctx); {
	case cause != nil && !errors.Is(cause, errClosedByCollector):
		return 0, cause
	case cause != nil || err != nil:
		return 0, errDisconnected
	}
	return n, nil
}
