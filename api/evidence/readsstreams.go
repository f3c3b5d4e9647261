package evidence

import (
	"time"

	"cryptoserve/engine/audit"
	"cryptoserve/engine/redact"
)

// A stream releases plaintext between its two records, so it is a read in every period that it overlaps. The records
// share a request ID, but the caller chooses that and can repeat it.

type streamKey struct{ requestID, context string }

// openStreams are the streams with one key. An outcome may not say which of them ended, so all are open until the last
// one has ended.
type openStreams struct {
	starts  map[audit.Fingerprints]read
	pending int
}

// addStreamRecord adds one of the subject's crypto.decrypt-stream records.
func (s *readScan) addStreamRecord(line *audit.Line, r read) {
	// Only the records of successful operations keep a request ID that looks like a secret.
	key := streamKey{redact.Text(string(line.RequestID)), string(line.Context)}
	fingerprints := audit.FingerprintsOf(line.Cause)
	r = r.of(fingerprints)

	if string(line.Result) == audit.Started.String() {
		s.startStream(key, fingerprints, r)
		return
	}

	released := line.Out > 0 || tookEffect(line)
	if !released || s.endStream(key, fingerprints) || !s.log.reached {
		return
	}

	// This is a single message, which has no start record, or a stream that started before the evidence.
	began := time.Unix(0, r.at).Add(-time.Duration(line.LatencyUS) * time.Microsecond) // #nosec G115 -- a duration
	if !r.identified || began.Before(s.query.Period.To) {
		r = r.inPeriod()
	}
	s.links.addRead(r)
}

func (s *readScan) startStream(key streamKey, fingerprints audit.Fingerprints, r read) {
	if s.log.streams == nil {
		s.log.streams = map[streamKey]*openStreams{}
	}
	open := s.log.streams[key]
	if open == nil {
		open = &openStreams{starts: map[audit.Fingerprints]read{}}
		s.log.streams[key] = open
	}
	open.pending++
	open.starts[fingerprints] = r

	if !s.log.reached {
		return // it counts only if it is still open then
	}
	if time.Unix(0, r.at).Before(s.query.Period.To) {
		r = r.inPeriod()
	}
	s.links.addRead(r)
}

// endStream ends an open stream, and reports whether there was one for the outcome.
func (s *readScan) endStream(key streamKey, fingerprints audit.Fingerprints) bool {
	open := s.log.streams[key]
	if open == nil {
		return false
	}
	if _, started := open.starts[fingerprints]; !started && len(fingerprints.List()) > 0 {
		return false
	}

	open.pending--
	if open.pending == 0 {
		delete(s.log.streams, key)
	}
	return true
}

// addOpenStreams adds the streams that have not ended when the period starts.
func (s *readScan) addOpenStreams() {
	for _, open := range s.log.streams {
		for _, r := range open.starts {
			s.links.addRead(r.inPeriod())
		}
	}
}
