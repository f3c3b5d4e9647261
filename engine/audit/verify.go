package audit

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// Finding is one place where a log is not what was written.
type Finding struct {
	File     string // name of the segment
	Offset   int64  // in bytes
	Sequence uint64 // of the record that is due at this place
	Problem  string // in words
}

func (f Finding) String() string {
	return fmt.Sprintf("%s: offset %d (sequence %d): %s", f.File, f.Offset, f.Sequence, f.Problem)
}

// Report is what Verify found in a folder.
type Report struct {
	Dir      string
	Node     string // empty when no header could be read
	Segments int
	Packed   int // of the segments
	Records  uint64
	Items    uint64 // of all records that stand for a batch
	// First and Last are sequence numbers, 0 when there is no record. LastHash is the hash of the last line: whoever kept
	// a receipt or a checkpoint compares it.
	First, Last uint64
	LastHash    [HashBytes]byte
	// Unfinished is the length in bytes of an unfinished write at the end, which is no finding: a node that writes now, or
	// was cut off while it wrote, leaves one. Nothing in it was answered for. It begins at UnfinishedAt in UnfinishedFile.
	Unfinished     int64
	UnfinishedFile string
	UnfinishedAt   int64
	// Statement is what the node says, signed, about its log, or nil. Whoever trusts it compares its key with the list of the
	// cluster's members.
	Statement *Statement
	Findings  []Finding
}

// OK reports whether nothing was found.
func (r Report) OK() bool { return len(r.Findings) == 0 }

// limits says what the report cannot show.
func (r Report) limits() string {
	from := "the first record"
	if r.Statement != nil && r.Statement.Closed.Sequence > 0 {
		from = fmt.Sprintf("record %d, which the signed statement vouches for,", r.Statement.Closed.Sequence)
	}
	return "After " + from + " a chain alone cannot show records that were cut off at the end, nor a log that was rewritten from some " +
		"record on by somebody who can write its files: compare the last sequence and hash with receipts kept elsewhere."
}

// String returns the report as text for an operator, some lines long.
func (r Report) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "audit log of node %s in %s\n", r.Node, r.Dir)
	fmt.Fprintf(&b, "segments: %d, %d of them packed\nrecords:  %d\n", r.Segments, r.Packed, r.Records)
	if r.Items > 0 {
		fmt.Fprintf(&b, "items:    %d, of batches\n", r.Items)
	}
	if r.Records > 0 {
		fmt.Fprintf(&b, "first:    %d\nlast:     %d\nhash:     %s\n", r.First, r.Last, hex.EncodeToString(r.LastHash[:]))
	}
	if r.Unfinished > 0 {
		fmt.Fprintf(&b, "unfinished: the last %d bytes, from offset %d of %s, are a write that has not ended; nothing in it was answered for\n",
			r.Unfinished, r.UnfinishedAt, r.UnfinishedFile)
	}
	b.WriteString(r.Statement.text())
	for _, f := range r.Findings {
		fmt.Fprintf(&b, "FOUND %s\n", f)
	}
	if r.OK() {
		b.WriteString("result:   no line in it was changed, removed, moved or added\n")
	} else {
		fmt.Fprintf(&b, "result:   NOT as written, %d findings; keep a copy of the folder as it is\n", len(r.Findings))
	}
	return b.String() + r.limits() + "\n"
}

// Verify walks all segments of one node's log in order, packed or not. It may run while the node writes. Its error says that the
// log could not be read; what is wrong with a log that could be read is in the report.
func Verify(dir string) (Report, error) {
	r := Report{Dir: dir}
	// The statement is read before the list: it then says nothing that the list does not have yet.
	if err := r.readStatement(); err != nil {
		return r, fmt.Errorf("audit: verify: %w", err)
	}
	refs, err := listSegments(dir)
	if err != nil {
		return r, fmt.Errorf("audit: verify: %w", err)
	}
	if len(refs) == 0 && r.Statement == nil && r.OK() {
		return r, fmt.Errorf("audit: verify: no segment %s*%s in %s", segmentPrefix, segmentSuffix, dir)
	}
	at := r.Statement.firstPos()
	for i, ref := range refs {
		if at, err = r.next(ref, at, i == len(refs)-1); err != nil {
			return r, fmt.Errorf("audit: verify: %s: %w", ref.name(), err)
		}
	}
	if s := r.Statement; s != nil && !at.unknown && at.next <= s.Closed.Sequence {
		r.addFinding(segmentName(at.next), at.next, fmt.Sprintf("it is missing, with records up to %d at least: the node had closed segments up to there",
			s.Closed.Sequence))
	}
	r.checkRemoved(refs)
	return r, nil
}

// checkRemoved finds segments that are there although the statement says that they were removed, and that were therefore not read. A
// node removes one at a time.
func (r *Report) checkRemoved(refs []segmentRef) {
	var there []segmentRef
	for _, ref := range refs {
		if _, err := os.Stat(ref.path); err == nil && ref.first < r.Statement.firstPos().next {
			there = append(there, ref)
		}
	}
	if len(there) > 1 {
		r.addFinding(there[0].name(), there[0].first, fmt.Sprintf("it and %d more segments are there and were not verified: the statement says that they "+
			"were removed, so it is wrong, or somebody brought them back", len(there)-1))
	}
}

// CheckKey adds a finding unless the statement is there and signed by the key with this SHA-256, in hex. Without a statement of the right
// key the report cannot tell what a rule removed from what somebody did.
func (r *Report) CheckKey(fingerprint string) {
	switch {
	case r.Statement == nil:
		r.addFinding(statementName, 1, "there is no statement that the node signed")
	case !strings.EqualFold(r.Statement.Fingerprint(), fingerprint):
		r.addFinding(statementName, 1, "it is signed by the key with SHA-256 "+r.Statement.Fingerprint()+", which is not the node's")
	}
}

func (r *Report) addFinding(file string, sequence uint64, problem string) {
	r.Findings = append(r.Findings, Finding{File: file, Sequence: sequence, Problem: problem})
}

// readStatement reads what the node says about its log.
func (r *Report) readStatement() (err error) {
	r.Statement, err = readStatement(filepath.Join(r.Dir, statementName), nil)
	if errors.As(err, new(damagedError)) {
		r.addFinding(statementName, 1, err.Error())
		return nil
	}
	if r.Statement != nil {
		r.Node = r.Statement.Node
	}
	return err
}

// next walks one segment from a place of the chain and returns the place after it.
func (r *Report) next(ref segmentRef, at chainPos, newest bool) (chainPos, error) {
	if ref.first < r.Statement.firstPos().next {
		return at, nil // its removal has not ended
	}
	after, err := r.segment(ref, at, newest)
	if errors.Is(err, fs.ErrNotExist) {
		// The node has packed or removed it meanwhile.
		ref.path, ref.compressed = ref.path+compressedSuffix, true
		if after, err = r.segment(ref, at, newest); errors.Is(err, fs.ErrNotExist) {
			if err := r.readStatement(); err != nil {
				return at, err
			}
			if from := r.Statement.firstPos(); ref.first < from.next {
				return from, nil
			}
			r.addFinding(ref.name(), ref.first, "it was removed while the log was read")
			return chainPos{unknown: true}, nil
		}
	}
	if errors.As(err, new(damagedError)) {
		r.addFinding(ref.name(), ref.first, "the packed segment is damaged: "+err.Error())
		return chainPos{unknown: true}, nil
	}
	if s := r.Statement; err == nil && s != nil && s.Closed.Sequence > 0 && !after.unknown && at.next <= s.Closed.Sequence &&
		after.next > s.Closed.Sequence && (after.next != s.Closed.Sequence+1 || after.prev != s.Closed.Hash) {
		r.addFinding(ref.name(), s.Closed.Sequence, "the log is not the one that the node had closed here: it was written anew, or put back to an older copy")
	}
	return after, err
}

// segment walks one segment from a place of the chain and returns the place after it.
func (r *Report) segment(ref segmentRef, at chainPos, newest bool) (_ chainPos, err error) {
	f, size, err := ref.open()
	if err != nil {
		return at, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	var found []Finding
	s := scan{
		file: f, size: size, ref: ref, node: r.Node, at: at, newest: newest, live: newest,
		report: func(f Finding) { found = append(found, f) },
	}
	if err := s.run(); err != nil {
		return at, err
	}
	if s.end == 0 && s.torn == 0 && !newest {
		s.addFinding(0, "the segment is empty")
	}
	if u, ok := f.(*zstdReader); ok {
		if err := u.verifyEnd(); err != nil {
			return at, err
		}
		r.Packed++
	}
	r.Findings = append(r.Findings, found...)
	r.Segments++
	r.Node = s.node
	r.Records += s.records
	r.Items += s.items
	if s.records > 0 {
		if r.First == 0 {
			r.First = ref.first
		}
		r.Last, r.LastHash = s.at.next-1, s.at.prev
	}
	if s.torn > 0 {
		r.Unfinished, r.UnfinishedFile, r.UnfinishedAt = s.torn, ref.name(), s.end
	}
	return s.at, nil
}

// sanitizingWriter replaces control characters with question marks, so that a tampered file cannot control a terminal.
type sanitizingWriter struct {
	to   io.Writer
	last byte
}

func (p *sanitizingWriter) Write(b []byte) (int, error) {
	b = bytes.Clone(b)
	for i, c := range b {
		if c < ' ' && c != '\n' || c == 0x7f || p.last == 0xc2 && c < 0xa0 { // U+0080 to U+009F begin with 0xC2
			b[i] = '?'
		}
		p.last = c
	}
	return p.to.Write(b)
}

// Print writes all lines of a log, packed or not, in order. It does not judge them.
func Print(w io.Writer, dir string) error {
	refs, err := listSegments(dir)
	if err != nil {
		return fmt.Errorf("audit: print: %w", err)
	}
	for _, ref := range refs {
		f, size, err := ref.openCurrent()
		if errors.Is(err, fs.ErrNotExist) { // removed meanwhile
			continue
		}
		if err == nil {
			if !ref.compressed {
				size, err = contentEnd(f, size)
			}
			if err == nil {
				_, err = io.Copy(&sanitizingWriter{to: w}, io.NewSectionReader(f, 0, size))
			}
			err = errors.Join(err, f.Close())
		}
		if err != nil {
			return fmt.Errorf("audit: print: %s: %w", ref.name(), err)
		}
	}
	return nil
}

// CorruptError says that a log is not what was written and that its node therefore does not go on with it.
type CorruptError struct {
	Dir string
	Finding
}

func (e *CorruptError) Error() string {
	return fmt.Sprintf("%s: %s; the log was changed, or the disk lost what it had confirmed; nothing was written. "+
		`Run "cryptoserved audit verify %s" to see all of it, keep a copy of the folder as evidence, then bring back an `+
		"undamaged copy or give the node an empty audit folder", filepath.Join(e.Dir, e.File), e.where(), e.Dir)
}

func (e *CorruptError) where() string {
	return fmt.Sprintf("offset %d (sequence %d): %s", e.Offset, e.Sequence, e.Problem)
}
