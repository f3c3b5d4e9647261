package evidence

import (
	"time"

	"cryptoserve/engine/audit"
	"cryptoserve/engine/redact"
)

// A stream releases plaintext between its two records, so it is a read in every period that it overlaps. The records
// share a request ID, but the caller chooses that and can repeat it. Only a successful outcome repeats the fingerprint,
// so any other stream cannot be shown to have ended, and lasts until the end of the log.

type streamKey struct{ requestID, context string }

// openStreams are the streams with one key that have no successful outcome.
type openStreams struct {
	starts  map[audit.Fingerprints][]read
	pending int // how many have no failed outcome either
}

// addStreamRecord adds one of the subject's crypto.decrypt-stream records.
func (s *readScan) addStreamRecord(line *audit.Line, r read) {
	// Only the records of successful operations keep a request ID that looks like a secret.
	key := streamKey{redact.Text(string(line.RequestID)), string(line.Context)}
	fingerprints := audit.FingerprintsOf(line.Cause)
	r = r.of(fingerprints)

	open := s.log.streams[key]
	if open == nil {
		open = &openStreams{starts: map[audit.Fingerprints][]read{}}
	}

	starts := open.starts[fingerprints]
	succeeded := string(line.Result) == audit.Success.String()
	switch {
	case string(line.Result) == audit.Started.String():
		open.starts[fingerprints] = append(starts, r)
		open.pending++
		s.log.streams[key] = open
	case succeeded && len(starts) > 0:
		s.endStream(key, fingerprints, line.Sequence)
	case !succeeded && line.Out == 0: // it released nothing
	case !succeeded && open.pending > 0:
		open.pending--
	default:
		s.addWithoutStart(line, r)
	}
}

// endStream ends the latest open stream of a ciphertext. Together, its streams last equally long whichever one ends.
func (s *readScan) endStream(key streamKey, fingerprints audit.Fingerprints, sequence uint64) {
	open := s.log.streams[key]
	starts := open.starts[fingerprints]
	latest := len(starts) - 1

	r := starts[latest]
	r.last = sequence
	s.links.addRead(r)

	open.pending--
	open.starts[fingerprints] = starts[:latest]
	if latest == 0 {
		delete(open.starts, fingerprints)
	}
	if len(open.starts) == 0 {
		delete(s.log.streams, key)
	}
}

// addWithoutStart adds a single message, which has no start record, or a stream that started before the evidence.
func (s *readScan) addWithoutStart(line *audit.Line, r read) {
	began := time.Unix(0, r.at).Add(-time.Duration(line.LatencyUS) * time.Microsecond) // #nosec G115 -- a duration
	if !r.identified || began.Before(s.query.Period.To) {
		r.first = 0
	}
	s.links.addRead(r)
}

// addOpenStreams adds the streams that are open at the end of the log.
func (s *readScan) addOpenStreams() {
	for _, open := range s.log.streams {
		for _, starts := range open.starts {
			for _, r := range starts {
				r.last = endOfLog
				r.earlier = r.first <= s.log.period.before
				s.links.addRead(r)
			}
		}
	}
	s.log.streams = nil
}
