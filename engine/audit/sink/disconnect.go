package sink

import (
	"context"
	"errors"
)

// maxDisconnects is how many consecutive connections may close while records are unacknowledged. A collector that
// acknowledges nothing may do that for a single record, and does not say for which; from then on the sink looks for it.
const maxDisconnects = 5

var errDisconnected = rejectedError{"the collector ended the connection"}

// noteDisconnect notes that a connection to a collector has ended that acknowledges nothing.
func (s *Sink) noteDisconnect() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.sent <= s.cursor.Taken.Sequence {
		return // nothing had been sent that could be why
	}
	if s.disconnects++; s.disconnects >= maxDisconnects {
		s.bisecting, s.suspect = true, s.sent
	}
}

// sendRecords gives records to the collector and returns how many of them it has. While the sink is careful these are the ones behind which the
// connection lives on, and a collector that ends it refuses them: so they become fewer until the one is found that it refuses alone.
func (s *Sink) sendRecords(ctx context.Context, to collector, records []record) (int, error) {
	n, err := to.send(ctx, records)
	if !s.bisecting {
		return n, err
	}
	if err == nil {
		pause(ctx, s.Target.ackDelay()) // ctx ends with the connection
	}
	switch cause := context.Cause(ctx); {
	case cause != nil && !errors.Is(cause, errClosedByCollector):
		return 0, cause
	case cause != nil || err != nil:
		return 0, errDisconnected
	}
	return n, nil
}
