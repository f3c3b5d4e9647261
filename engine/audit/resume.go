package audit

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"cryptoserve/engine/sys/atomicfile"
)

// resume finds the end of the log and prepares its newest segment for writing, or creates the first segment.
func (l *Log) resume() error {
	refs, err := listSegments(l.cfg.Dir)
	if err != nil {
		return err
	}
	l.segments.dir = l.cfg.Dir
	l.segments.refs = refs

	n := len(refs)
	if n == 0 || refs[n-1].compressed {
		return l.startAfterGap(refs)
	}
	at := chainPos{next: 1}
	if n > 1 || refs[0].first > 1 {
		at = chainPos{unknown: true} // earlier segments are not checked here or have been archived
	}
	switch {
	case n > 1 && refs[n-2].compressed:
		// The retention worker never compresses the newest two segments. If the second newest is compressed, either a
		// segment was removed or the log restarted after a gap in the sequence numbers.
		if header, err := readHeader(refs[n-1]); err != nil || header != nil && header.prev != (Hash{}) {
			return errors.Join(err, &CorruptError{Dir: l.cfg.Dir, Finding: Finding{File: refs[n-1].name(), Sequence: refs[n-1].first,
				Problem: "the previous segment is missing or was compressed externally"}})
		}
	case n > 1:
		// The previous segment determines the chain position, even if the newest segment has no header yet.
		before, file, err := l.walk(refs[n-2], at, false)
		if err != nil {
			return err
		}
		if err := file.Close(); err != nil {
			return err
		}
		at = before.at
	}
	s, file, err := l.walk(refs[n-1], at, true)
	if err != nil {
		return err
	}
	if err := l.continueAt(s, file); err != nil {
		return errors.Join(err, file.Close())
	}
	return nil
}

// walk verifies an entire segment and returns it still open.
func (l *Log) walk(ref segmentRef, at chainPos, newest bool) (*scan, segmentFile, error) {
	file, err := l.cfg.storage.open(ref.path)
	if err != nil {
		return nil, nil, err
	}
	var found []Finding
	var last []byte
	s := &scan{
		file: file, ref: ref, node: l.cfg.Node, at: at, newest: newest, report: func(f Finding) { found = append(found, f) },
	}
	if newest {
		s.record = func(r *line) { last = append(last[:0], r.time...) }
	}
	s.size, err = file.size()
	if err == nil {
		err = s.run()
	}
	switch {
	case err != nil:
		err = fmt.Errorf("%s: %w", ref.path, err)
	case s.headerNode != "" && s.headerNode != l.cfg.Node:
		err = fmt.Errorf("the log in %s belongs to node %s, but this is node %s; give each node its own directory",
			l.cfg.Dir, s.headerNode, l.cfg.Node)
	case len(found) > 0:
		err = &CorruptError{Dir: l.cfg.Dir, Finding: found[0]}
	case s.end == 0 && (!newest || s.at.unknown):
		err = &CorruptError{Dir: l.cfg.Dir, Finding: Finding{File: ref.name(), Sequence: ref.first,
			Problem: "the segment has no header, and there is no earlier segment to chain it to"}}
	case s.end == 0 && s.at.next != ref.first:
		err = &CorruptError{Dir: l.cfg.Dir, Finding: Finding{File: ref.name(), Sequence: s.at.next,
			Problem: fmt.Sprintf("the segment's file name has sequence %d, expected %d: the records in between "+
				"are missing",
				ref.first, s.at.next)}}
	}
	if err != nil {
		return nil, nil, errors.Join(err, file.Close())
	}
	if len(last) > 0 {
		l.lastWritten, _ = time.Parse(time.RFC3339Nano, string(last)) // the syntax was checked; an invalid date yields the zero time
	}
	return s, file, nil
}

// continueAt positions the log at the end of the newest segment, zeroing any torn write.
func (l *Log) continueAt(s *scan, file segmentFile) error {
	if s.torn > 0 {
		if _, err := file.WriteAt(make([]byte, s.torn), s.end); err != nil {
			return fmt.Errorf("%s: discard torn write: %w", s.ref.path, err)
		}
		if err := file.datasync(); err != nil {
			return fmt.Errorf("%s: discard torn write: %w", s.ref.path, err)
		}
		l.cfg.Log.Warn("discarded torn write at end of audit log",
			"file", s.ref.path, "offset", s.end, "bytes", s.torn, "sequence", s.at.next)
	}
	l.seg = &segment{file: file, size: s.size, first: s.ref.first}
	l.writing, l.off = l.seg, s.end
	l.seq, l.durable, l.head = s.at.next-1, s.at.next-1, hexOf(s.at.prev)
	if s.end == 0 {
		return l.writeHeader()
	}
	return nil
}

// startAfterGap starts a log in a directory that has no writable segment. If a log existed there before, its newest
// segments must have been lost. Numbering then resumes above any sequence number that the lost segments could have
// used, so that the loss shows up as a gap.
func (l *Log) startAfterGap(refs []segmentRef) error {
	statement, err := l.latestStatement()
	if err != nil {
		l.cfg.Log.Error("audit retention statement is corrupt", "error", err)
	}
	if statement == nil && len(refs) == 0 {
		return l.create()
	}
	var last uint64
	if statement != nil {
		last = max(statement.Closed.Sequence, statement.firstPos().next-1)
	}
	if n := len(refs); n > 0 {
		size := l.cfg.SegmentBytes
		if file, uncompressed, err := refs[n-1].open(); err == nil {
			size = max(size, uncompressed)
			_ = file.Close() // opened read-only
		}
		last = max(last, refs[n-1].first+uint64(size/minLineBytes)) // #nosec G115 -- a size
	}
	gap := uint64(protectedSegments * l.cfg.SegmentBytes / minLineBytes) // #nosec G115 -- a size
	if begun := l.readGapMarker(); begun > 0 {
		last = max(last, begun+gap) // the statement may be older than the previous gap
	}
	l.seq = last + gap
	l.durable = l.seq
	if err := l.writeGapMarker(l.seq + 1); err != nil {
		return err
	}
	l.cfg.Log.Error("newest audit segments are missing; resuming after a gap",
		"dir", l.cfg.Dir, "known", last, "sequence", l.seq+1)
	return l.create()
}

// gapMarkerFile is the file that holds the sequence number at which the log last resumed after losing segments. It is
// stored in the same directory as Config.StatementCopy.
const gapMarkerFile = "audit-begun"

func (l *Log) readGapMarker() uint64 {
	if l.cfg.StatementCopy == "" {
		return 0
	}
	text, err := os.ReadFile(filepath.Join(filepath.Dir(l.cfg.StatementCopy), gapMarkerFile))
	if err != nil {
		return 0
	}
	n, err := strconv.ParseUint(strings.TrimSpace(string(text)), 10, 62)
	if err != nil {
		return 0
	}
	return n
}

func (l *Log) writeGapMarker(sequence uint64) error {
	if l.cfg.StatementCopy == "" {
		return nil
	}
	return atomicfile.Replace(filepath.Join(filepath.Dir(l.cfg.StatementCopy), gapMarkerFile), fmt.Appendln(nil, sequence))
}

// create creates the first segment of a new log. The file is renamed into place only after it is fully allocated.
func (l *Log) create() error {
	spare := filepath.Join(l.cfg.Dir, spareName)
	if err := os.Remove(spare); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	file, err := l.cfg.storage.create(context.Background(), spare, l.cfg.SegmentBytes)
	if err != nil {
		return fmt.Errorf("failed to allocate the first segment (%d bytes); free up space in %s: %w", l.cfg.SegmentBytes, l.cfg.Dir, err)
	}
	l.seg = &segment{file: file, size: l.cfg.SegmentBytes, first: l.seq + 1}
	l.writing, l.head = l.seg, hexOf([HashBytes]byte{})
	if err := l.cfg.storage.rename(spare, filepath.Join(l.cfg.Dir, segmentName(l.seq+1))); err != nil {
		return errors.Join(err, file.Close())
	}
	l.segments.add(l.seg, 0)
	if err := l.writeHeader(); err != nil {
		return errors.Join(err, file.Close())
	}
	return nil
}

// writeHeader writes the header of the empty active segment. It must be called before the workers start.
func (l *Log) writeHeader() error {
	b := appendHeaderStart(nil, l.cfg.Node, l.seq+1, &l.head)
	b, _ = appendHash(b, 0, &l.head)
	if _, err := l.seg.file.WriteAt(b, 0); err != nil {
		return fmt.Errorf("write segment header: %w", err)
	}
	if err := l.seg.file.datasync(); err != nil {
		return fmt.Errorf("write segment header: %w", err)
	}
	l.off = int64(len(b))
	return nil
}

// LastWritten returns the time of the last record before the log was opened, or the zero time if there was none.
func (l *Log) LastWritten() time.Time { return l.lastWritten }
