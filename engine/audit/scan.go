package audit

import (
	"bytes"
	"fmt"
	"io"
	"slices"
)

const (
	// sectorBytes is the smallest unit that a disk writes atomically.
	sectorBytes = 512
	// windowBytes is how much of a segment is read at a time.
	windowBytes = 256 << 10
	// maxFindings limits the number of integrity violations reported per segment. Once the limit is reached, the rest
	// of the segment is not verified.
	maxFindings = 100
)

// zeros is used to test for zero bytes with bytes.Equal, which is many times faster than a loop.
var zeros [windowBytes / 4]byte

// chainPos is a position in the hash chain: the sequence number and prev hash expected in the next line.
type chainPos struct {
	next    uint64          // sequence number of the next record
	prev    [HashBytes]byte // hash of the previous line
	unknown bool            // the position is not known; accept whatever the next line has
}

// scan verifies the lines of one segment. Open and Verify both use it, so they apply the same rules.
type scan struct {
	file io.ReaderAt
	size int64
	ref  segmentRef
	node string // owner of the log; empty until the first header is read
	at   chainPos
	// The newest field is true for the log's newest segment, which may end with a torn write. The live field is true if
	// a running node may be writing the segment during the scan.
	newest, live bool
	report       func(Finding)
	// record, if not nil, is called for each valid record. It must not retain the line.
	record func(*line)

	headerNode string // node name in the segment header
	records    uint64
	items      uint64 // total batch items
	end        int64  // offset just past the last line
	torn       int64  // length of the torn write that follows end
	damaged    bool   // the bytes before the current line were invalid
	findings   int

	window []byte // buffered file contents, starting at base
	base   int64
}

// run verifies the segment. It returns only read errors; integrity problems are passed to s.report.
func (s *scan) run() error {
	var p parser
	for off := int64(0); off < s.size; {
		b, n, err := s.line(off)
		if err != nil {
			return err
		}
		if n > 0 {
			if l, v := p.parse(b[:n]); v == lineValid {
				s.link(off, l)
				off += int64(n)
				s.end = off
				continue
			}
		}
		end, torn, err := s.inspectTail(off)
		if err != nil {
			return err
		}
		switch {
		case end == off:
			s.end = off
			return nil
		case torn && s.newest:
			s.end, s.torn = off, end-off
			return nil
		}
		if changed, err := s.changed(off, b[:min(len(b), maxLine)]); err != nil {
			return err
		} else if changed {
			continue
		}
		if torn {
			s.addFinding(off, "incomplete line in a segment that is not the newest")
		} else if !s.damaged {
			s.addFinding(off, "the line is malformed or does not match its hash")
		}
		s.damaged = true
		if s.findings >= maxFindings {
			s.addFinding(off, "too many findings; the rest of the segment was not verified")
			s.at.unknown = true
			return nil
		}
		if off, err = s.skip(off); err != nil {
			return err
		}
		s.end = off
	}
	return nil
}

// link checks that a valid line continues the hash chain, and advances the chain position.
func (s *scan) link(off int64, l *line) {
	switch {
	case l.header != (off == 0):
		if l.header {
			s.addFinding(off, "unexpected header in the middle of the segment")
		} else {
			s.addFinding(off, "the segment does not start with a header")
		}
	case l.header && l.seq != s.ref.first:
		s.addFinding(off, fmt.Sprintf("the segment header has first sequence %d, but the file name has %d", l.seq, s.ref.first))
	}
	if l.header && off == 0 {
		s.headerNode = string(l.node)
	}
	if s.node == "" {
		s.node = string(l.node)
	}
	switch {
	case string(l.node) != s.node:
		s.addFinding(off, fmt.Sprintf("the line belongs to node %s, but the log belongs to node %s", l.node, s.node))
		return
	case s.at.unknown:
	case l.seq < s.at.next:
		s.addFinding(off, fmt.Sprintf("found sequence %d, expected %d: the line was duplicated, moved or inserted", l.seq, s.at.next))
		return
	case l.seq > s.at.next && s.damaged && off > 0:
		// The invalid bytes in place of the missing lines have already been reported.
	case l.seq > s.at.next && l.header:
		s.addFinding(off, fmt.Sprintf("records %d to %d are missing before this segment: %s was removed, or the "+
			"previous segment was truncated",
			s.at.next, l.seq-1, segmentName(s.at.next)))
	case l.seq > s.at.next:
		s.addFinding(off, fmt.Sprintf("found sequence %d, expected %d: the records in between are missing", l.seq, s.at.next))
	case l.prev != s.at.prev:
		s.addFinding(off, "the line does not chain to the previous line")
	}
	s.damaged = false
	s.at = chainPos{next: l.seq, prev: l.hash}
	if !l.header {
		s.at.next++
		s.records++
		s.items += uint64(l.items) // #nosec G115 -- a non-negative counter
		if s.record != nil {
			s.record(l)
		}
	}
}

func (s *scan) addFinding(off int64, problem string) {
	s.findings++
	s.report(Finding{File: s.ref.name(), Offset: off, Sequence: s.at.next, Problem: problem})
}

// inspectTail examines the data at an offset where no valid line starts. It returns the offset just past the last
// nonzero byte, or the starting offset if there is none. It also reports whether the data could be a torn write of
// records that were never acknowledged as durable.
func (s *scan) inspectTail(off int64) (end int64, torn bool, err error) {
	if end, err = s.lastByte(off); err != nil || end == off {
		return end, false, err
	}
	region := make([]byte, end-off)
	if err := readFull(s.file, region, off); err != nil {
		return 0, false, err
	}
	if bytes.IndexByte(region, 0) < 0 {
		return end, s.isPartialLine(off, region), nil
	}
	return end, s.isTornWrite(off, region), nil
}

// isPartialLine reports whether b is a prefix of the line expected at the given offset.
func (s *scan) isPartialLine(off int64, b []byte) bool {
	if s.at.unknown {
		return false
	}
	l, v := parseLine(b)
	if v != linePartial {
		return false
	}
	var due []byte
	prev := hexOf(s.at.prev)
	switch {
	case off == 0 && s.node == "":
		due = []byte(lineStart + headerStart)
	case off == 0:
		due = appendHeaderStart(nil, s.node, s.at.next, &prev)
	default:
		due = appendRecordStart(nil, s.at.next, 0, &prev)
		due = due[:bytes.Index(due, []byte(lineSynced))]
		if l.prev != ([HashBytes]byte{}) && l.prev != s.at.prev {
			return false
		}
	}
	n := min(len(due), len(b))
	return bytes.Equal(due[:n], b[:n])
}

// isTornWrite reports whether b, read at the given offset, could be a write that only partly reached the disk. The
// records in such a write were never acknowledged as durable. All of the following must hold:
//
//   - Each run of zeros (a hole) covers whole sectors.
//   - The other bytes are valid lines, or line fragments next to a hole.
//   - No later line claims that the missing records were durable.
func (s *scan) isTornWrite(off int64, b []byte) bool {
	aligned := func(i int) bool { return (off+int64(i))%sectorBytes == 0 }
	for i := 0; i < len(b); {
		if b[i] == 0 {
			j := i
			for b[j] == 0 { // terminates because the last byte is nonzero
				j++
			}
			if i > 0 && !aligned(i) || !aligned(j) {
				return false
			}
			i = j
			continue
		}
		j := bytes.IndexByte(b[i:], 0)
		if j < 0 {
			j = len(b)
			if b[j-1] != '\n' && !aligned(j) {
				return false
			}
		} else {
			j += i
		}
		if !s.validFragment(b[i:j], i > 0) {
			return false
		}
		i = j
	}
	return true
}

// validFragment reports whether b, the data between two holes (runs of zeroed sectors), could be part of a torn write.
// If afterHole is set, b may start in the middle of a line.
func (s *scan) validFragment(b []byte, afterHole bool) bool {
	for first := true; len(b) > 0; first = false {
		n := bytes.IndexByte(b, '\n') + 1
		fragment := first && afterHole
		if n == 0 {
			_, v := parseLine(b)
			return fragment || v == linePartial
		}
		l, v := parseLine(b[:n])
		switch {
		case v == lineValid:
			if l.header || l.seq < s.at.next || l.synced >= s.at.next {
				return false
			}
		case !fragment:
			return false
		}
		b = b[n:]
	}
	return true
}

// changed reports whether the bytes at the given offset differ from an earlier read of them. This happens if a line was
// read while it was being written.
func (s *scan) changed(off int64, before []byte) (bool, error) {
	if !s.live {
		return false, nil
	}
	before = slices.Clone(before) // before shares memory with s.window
	s.window = s.window[:0]
	b, err := s.bytes(off, len(before))
	if err != nil {
		return false, err
	}
	return !bytes.HasPrefix(b, before), nil
}

// skip returns the offset at which to resume scanning after invalid data at the given offset. Scanning resumes at the
// start of the next line, or at the next boundary between zero and nonzero bytes if that comes first.
func (s *scan) skip(off int64) (int64, error) {
	hole := false
	for start := off; off < s.size; {
		b, err := s.bytes(off, 1)
		if err != nil {
			return 0, err
		}
		if off == start {
			hole = b[0] == 0
		}
		stop := slices.IndexFunc(b, func(c byte) bool { return hole != (c == 0) || c == '\n' })
		switch {
		case stop < 0:
			off += int64(len(b))
		case b[stop] == '\n':
			return off + int64(stop) + 1, nil
		default:
			return off + int64(stop), nil
		}
	}
	return s.size, nil
}

// lastByte searches from the given offset and returns the offset just past the last nonzero byte. If all bytes are
// zero, it returns the starting offset.
func (s *scan) lastByte(off int64) (int64, error) {
	end := off
	chunk := make([]byte, min(int64(len(zeros)), s.size-off))
	for off < s.size {
		b := chunk[:min(int64(len(chunk)), s.size-off)]
		if err := readFull(s.file, b, off); err != nil {
			return 0, err
		}
		if !bytes.Equal(b, zeros[:len(b)]) {
			end = off + int64(len(bytes.TrimRight(b, "\x00")))
		}
		off += int64(len(b))
	}
	return end, nil
}

// line returns the data at the given offset and the length of the line that starts there. The length is 0 if the line
// has no newline within maxLine bytes, or if a zero byte comes first. The data is valid until the next call.
func (s *scan) line(off int64) ([]byte, int, error) {
	b, err := s.bytes(off, shortLine)
	if err != nil {
		return nil, 0, err
	}
	n, open := lineLength(b)
	if open && len(b) < maxLine {
		// Only batch records are this long, and they are rare. Always buffering maxLine bytes ahead would read much of
		// the segment twice.
		if b, err = s.bytes(off, maxLine); err != nil {
			return nil, 0, err
		}
		n, _ = lineLength(b)
	}
	return b, n, nil
}

// bytes returns at least n bytes starting at the given offset, or fewer if the file ends first. The data is valid until
// the next call.
func (s *scan) bytes(off int64, n int) ([]byte, error) {
	end := s.base + int64(len(s.window))
	if off < s.base || off >= end || end < s.size && end-off < int64(n) {
		want := min(int64(max(windowBytes, n, cap(s.window))), s.size-off)
		if int64(cap(s.window)) < want {
			s.window = make([]byte, 0, want)
		}
		s.base, s.window = off, s.window[:want]
		if err := readFull(s.file, s.window, off); err != nil {
			return nil, err
		}
	}
	return s.window[off-s.base:], nil
}

// lineLength returns the length of the first line in b, including its newline. The length is 0 if there is no newline
// within maxLine bytes, or if a zero byte comes first. The second result is true if b contains neither a newline nor a
// zero byte.
func lineLength(b []byte) (n int, open bool) {
	b = b[:min(len(b), maxLine)]
	if n = bytes.IndexByte(b, '\n') + 1; n > 0 {
		b = b[:n]
	}
	if bytes.IndexByte(b, 0) >= 0 {
		return 0, false
	}
	return n, n == 0
}

func readFull(r io.ReaderAt, b []byte, off int64) error {
	n, err := r.ReadAt(b, off)
	if n == len(b) {
		return nil
	}
	if err == io.EOF {
		err = io.ErrUnexpectedEOF
	}
	return err
}
