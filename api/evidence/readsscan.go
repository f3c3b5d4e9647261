package evidence

import (
	"bytes"
	"strings"
	"time"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/record/entity"
)

// This file decides what each audit record means for FindReads.

// readScan collects a subject's reads and a context's rewraps during verification.
type readScan struct {
	query   *ReadsQuery
	subject subject
	family  string // of the query's context
	seconds Period // the query's period, rounded outward to whole seconds

	attestation *audit.Attestation
	known       *knownNames
	links       linker

	keyRecord    string // the first record that gave the subject a key of the context, described
	keyElsewhere bool   // the subject obtained a key of another context
	relaxed      []relaxedLog

	log logScan
	// periodEnds has, for each finished log, the sequence number of its last record with a time in the period, or 0.
	periodEnds []uint64
}

// logScan is the state of the log that is being read.
type logScan struct {
	reached   bool   // a record had a time at or after the start of the period
	periodEnd uint64 // the latest record with a time in the period, or 0

	streams map[streamKey]*openStreams
	relaxed relaxedLog // the first marker
}

// relaxedLog is a tally that marks relaxed audit.
type relaxedLog struct {
	node     string
	at       time.Time
	sequence uint64
}

func newReadScan(q *ReadsQuery, of subject) *readScan {
	end := q.Period.To.Add(time.Second - 1).Truncate(time.Second)
	s := &readScan{
		query: q, subject: of, family: string(contextFamily([]byte(q.Context))),
		seconds: Period{q.Period.From.Truncate(time.Second), end},
	}
	s.known = newKnownNames(q, s.family)
	return s
}

// asideBytes is the length of what precedes the first name of a transit key that was set aside.
const asideBytes = len(entity.AsidePrefix + "0123456789abcdef.")

// contextFamily returns the same text for a context and for the earlier transit keys of its name. A request for the name
// can decrypt their ciphertexts too, so they are accounted for together.
func contextFamily(name []byte) []byte {
	if bytes.HasPrefix(name, []byte(entity.AsidePrefix)) && entity.IsAsideName(string(name)) {
		name = name[asideBytes:]
	}
	return name[:min(len(name), entity.ContextNameMax-asideBytes)]
}

var disclosures = func() map[string]rbac.Disclosure {
	all := map[string]rbac.Disclosure{}
	for _, action := range rbac.All() {
		all[string(action)] = action.Disclosure()
	}
	return all
}()

// disclosureOf assumes the worst of a cryptographic action that only a later release knows.
func disclosureOf(action []byte) rbac.Disclosure {
	if disclosure, known := disclosures[string(action)]; known {
		return disclosure
	}

	name := string(action)
	usesKey := strings.HasPrefix(name, "crypto.") || strings.HasPrefix(name, "transit.")
	if usesKey && !audit.IsValuesAction(name) {
		return rbac.DisclosesKey
	}
	return rbac.NoDisclosure
}

// tookEffect reports whether a record's operation succeeded, or may have.
func tookEffect(line *audit.Line) bool {
	return string(line.Result) == audit.Success.String() || string(line.Result) == audit.Started.String()
}

func (s *readScan) begin(a *audit.Attestation) {
	s.attestation = a
	if a != nil && s.subject.tenant == "" {
		s.subject.tenant = a.Scope.Tenant
	}
	s.known.tenant = s.subject.tenant
}

func (s *readScan) record(line *audit.Line, text []byte) error {
	var at time.Time
	if err := at.UnmarshalText(line.Time); err != nil {
		at = s.query.Period.From // no node writes such a time; count the record rather than drop it
	}
	s.advance(line, at)

	if string(line.Action) == string(rbac.TallyAudit) {
		s.noteTally(line, at)
		return nil
	}

	inContext := string(line.Tenant) == s.subject.tenant && string(contextFamily(line.Context)) == s.family
	if err := s.known.addRecord(line, text, inContext); err != nil {
		return err
	}

	switch disclosure := disclosureOf(line.Action); {
	case disclosure == rbac.Rewraps:
		// A rewrap stays within its context. The owner of another context's key could forge any fingerprint there.
		if inContext {
			s.addRewraps(line)
		}
	case string(line.Subject) != s.subject.id:
	case disclosure == rbac.DisclosesKey:
		s.noteKey(line, inContext)
	case string(line.Action) == string(rbac.DecryptStream):
		s.addStreamRecord(line, s.newRead(line, at, inContext))
	case disclosure == rbac.DisclosesPlaintext && tookEffect(line):
		s.addReads(line, s.newRead(line, at, inContext))
	}
	return s.links.err()
}

// advance tracks where the period starts and ends in the current log.
func (s *readScan) advance(line *audit.Line, at time.Time) {
	if at.Before(s.query.Period.From) {
		return
	}

	if !s.log.reached {
		s.log.reached = true
		s.addOpenStreams()
	}
	if at.Before(s.query.Period.To) {
		s.log.periodEnd = line.Sequence
	}
}

func (s *readScan) endLog() {
	if !s.log.reached {
		s.addOpenStreams()
	}

	// A marker before the period counts too: the record of a message key or of a stream's start may have been lost.
	marker := s.log.relaxed
	if marker.sequence > 0 && (marker.at.Before(s.seconds.To) || marker.sequence <= s.log.periodEnd) {
		s.relaxed = append(s.relaxed, marker)
	}

	s.periodEnds = append(s.periodEnds, s.log.periodEnd)
	s.log = logScan{}
}

// noteTally keeps the log's first marker of relaxed audit, or a later one that precedes the end of the period.
func (s *readScan) noteTally(line *audit.Line, at time.Time) {
	if string(line.Cause) != audit.CauseRelaxed {
		return
	}

	first := s.log.relaxed
	if first.sequence == 0 || at.Before(s.seconds.To) && !first.at.Before(s.seconds.To) {
		s.log.relaxed = relaxedLog{line.Node, at, line.Sequence}
	}
}

func (s *readScan) noteKey(line *audit.Line, inContext bool) {
	switch {
	case !tookEffect(line) || string(line.Resource) == audit.NoMessageKey:
	case !inContext:
		s.keyElsewhere = true
	case s.keyRecord == "":
		s.keyRecord = string(line.Action) + " at " + string(line.Time)
	}
}

func (s *readScan) addRewraps(line *audit.Line) {
	if !tookEffect(line) {
		return
	}

	for operation := range line.Operations() {
		if list := operation.Fingerprints.List(); len(list) == 2 {
			s.links.addRewrap(list[0], list[1])
		}
	}
}

// newRead returns the read that a record describes, without fingerprint.
func (s *readScan) newRead(line *audit.Line, at time.Time, inContext bool) read {
	log := uint32(len(s.periodEnds)) // #nosec G115 -- the number of nodes
	return read{at: at.UnixNano(), log: log, sequence: line.Sequence, inContext: inContext}
}

// addReads adds the successful operations of a record, unless it precedes the period.
func (s *readScan) addReads(line *audit.Line, r read) {
	if s.log.periodEnd == 0 {
		return
	}

	for operation := range line.Operations() {
		if !operation.Failed {
			s.links.addRead(r.of(operation.Fingerprints))
		}
	}
}

// counts reports whether a read belongs to the period. A clock can step, so that includes every record up to the last one
// with a time in the period.
func (s *readScan) counts(r *read) bool { return r.sequence <= s.periodEnds[r.log] }
