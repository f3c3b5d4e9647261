package sink

import "context"

// mostRefusals is how often a collector refuses a record, with growing waits in between, until it gets a stand-in.
const mostRefusals = 5

// refusal is what the collector says to one record, sent alone.
type refusal struct {
	sequence uint64
	times    int
	answer   string
	// stoodIn: the collector took the stand-in. So it is the record that it does not want, and not everything.
	stoodIn bool
}

// needsStandIn reports whether a record was refused often enough.
func (r *refusal) needsStandIn(sequence uint64) bool {
	return r.sequence == sequence && r.times >= mostRefusals && !r.stoodIn
}

// standIn sends number, hash and reason in place of the next record. The record itself is tried once more behind it: a collector that refused
// everything for a while takes both.
func (s *Sink) standIn(ctx context.Context, to collector) error {
	r := s.batch[0]
	r.refused = s.refusal.answer
	if _, err := s.sendRecords(ctx, to, []record{r}); err != nil {
		s.refusal.times-- // the record has its turn again
		return err
	}
	s.refusal.stoodIn, s.most = true, 1
	return nil
}

// noteRefusal notes that the collector refused a record, and passes over it if it has the stand-in.
func (s *Sink) noteRefusal(r *record, answer string) {
	if s.refusal.sequence != r.sequence {
		s.refusal = refusal{sequence: r.sequence}
		if s.Status().Refused.Records > 0 {
			s.refusal.times = mostRefusals - 1 // it is known to refuse some records for good
		}
	}
	s.refusal.times++
	s.refusal.answer = answer
	if !s.refusal.stoodIn {
		return
	}
	s.Notices.Error("the collector refuses a record of the audit log, and got its number and hash instead", "record", r.sequence, "answer", answer)
	s.noteTaken(r)
	s.careful, s.batch = false, s.batch[1:]
	s.mu.Lock()
	defer s.mu.Unlock()
	s.refused.add(r.sequence, r.sequence)
}
