package sink

import "context"

// maxRejections is how many times a collector may reject a record before the sink sends a placeholder event in its
// place. The sink backs off between the attempts.
const maxRejections = 5

// rejection tracks how often the collector has rejected one particular record when it was sent on its own.
type rejection struct {
	sequence uint64
	times    int
	response string
	// placeholderSent reports that the collector accepted the placeholder event for the record. This shows that the
	// collector works and rejects only this record.
	placeholderSent bool
}

// needsPlaceholder reports whether a record has been rejected maxRejections times.
func (r *rejection) needsPlaceholder(sequence uint64) bool {
	return r.sequence == sequence && r.times >= maxRejections && !r.placeholderSent
}

// sendPlaceholder sends a placeholder event for the next record, which the collector keeps rejecting. The event holds
// the record's sequence number and hash and the rejection reason. The record itself is then tried once more, so a
// collector that was only temporarily rejecting everything receives both.
func (s *Sink) sendPlaceholder(ctx context.Context, to collector) error {
	r := s.batch[0]
	r.rejected = s.rejection.response
	if _, err := s.sendRecords(ctx, to, []record{r}); err != nil {
		s.rejection.times-- // retry the record itself next
		return err
	}
	s.rejection.placeholderSent, s.batchLimit = true, 1
	return nil
}

// noteRejection counts a rejection of record r. If the collector has already accepted a placeholder event for r, the
// sink gives up on r and moves on to the next record.
func (s *Sink) noteRejection(r *record, response string) {
	if s.rejection.sequence != r.sequence {
		s.rejection = rejection{sequence: r.sequence}
		if s.Status().Rejected.Records > 0 {
			s.rejection.times = maxRejections - 1 // the collector has permanently rejected records before, so give up sooner
		}
	}
	s.rejection.times++
	s.rejection.response = response
	if !s.rejection.placeholderSent {
		return
	}
	s.Logger.Error("collector rejected audit record; sent a placeholder instead", "record", r.sequence, "answer", response)
	s.noteDelivered(r)
	s.bisecting, s.batch = false, s.batch[1:]
	s.mu.Lock()
	defer s.mu.Unlock()
	s.rejected.add(r.sequence, r.sequence)
}
