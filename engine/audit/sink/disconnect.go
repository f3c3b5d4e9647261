package sink

import (
	"context"
	"errors"
)

// maxDisconnects is how many consecutive connections may close with unconfirmed records before the sink suspects that
// one of the records causes the disconnects. The sink then bisects the batch to find that record. This is necessary for
// collectors without acknowledgments, which have no other way to reject a record.
const maxDisconnects = 5

var errDisconnected = rejectedError{"the collector closed the connection"}

// noteDisconnect counts a closed connection to a collector that does not acknowledge records.
func (s *Sink) noteDisconnect() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.sent <= s.cursor.Taken.Sequence {
		return // no unconfirmed record could have caused the disconnect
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
