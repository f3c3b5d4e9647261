package audit

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

const (
	segmentPrefix = "audit-"
	segmentSuffix = ".log"
	// compressedSuffix follows segmentSuffix in the name of a compressed segment.
	compressedSuffix = ".zst"
	segmentDigits    = 20
	// spareName is the zero-filled file that becomes the next segment.
	spareName = "audit-spare"
)

// segmentName returns the file name of the segment that starts at the given sequence number.
func segmentName(first uint64) string {
	return fmt.Sprintf("%s%0*d%s", segmentPrefix, segmentDigits, first, segmentSuffix)
}

// parseSegmentName returns the sequence number in a segment's file name.
func parseSegmentName(name string) (uint64, bool) {
	digits, ok := strings.CutPrefix(name, segmentPrefix)
	if !ok {
		return 0, false
	}
	digits, ok = strings.CutSuffix(digits, segmentSuffix)
	if !ok || len(digits) != segmentDigits {
		return 0, false
	}
	first, err := strconv.ParseUint(digits, 10, 64)
	return first, err == nil && first > 0
}

// segmentRef identifies a segment file.
type segmentRef struct {
	path       string
	first      uint64 // first sequence number, from the file name
	compressed bool
	// hasCompressedCopy means that an interrupted compression left the compressed file next to the plain one.
	hasCompressedCopy bool

	// Only a segmentList sets these fields. They are zero until the retention worker has seen the segment.
	size  int64 // of the file at path
	times indexedTimes

	// previous is the first record of the segment that the log closed to start this one. It is zero unless that
	// happened since the log was opened.
	previous uint64
}

// indexedTimes is the time range of a complete segment according to its verified index. The zero value means unknown.
type indexedTimes struct {
	from, to int64  // in Unix seconds
	next     uint64 // first record of the segment that continues the hash chain
}

func (t indexedTimes) known() bool { return t.next > 0 }

// outside reports whether the segment is known to have no record in [from, to). A zero time means no bound.
func (t indexedTimes) outside(from, to time.Time) bool {
	return t.known() && !overlaps(t.from, t.to, from, to)
}

func (s segmentRef) name() string { return filepath.Base(s.path) }

// listSegments returns the segments in a directory, oldest first. It ignores other files.
func listSegments(dir string) ([]segmentRef, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	var refs []segmentRef
	for _, e := range entries {
		name, compressed := strings.CutSuffix(e.Name(), compressedSuffix)
		first, ok := parseSegmentName(name)
		switch last := len(refs) - 1; {
		case !ok:
		case last >= 0 && refs[last].first == first: // ReadDir sorts by name, so the uncompressed file came first
			refs[last].hasCompressedCopy = true
		default:
			refs = append(refs, segmentRef{path: filepath.Join(dir, e.Name()), first: first, compressed: compressed})
		}
	}
	return refs, nil
}

// segment is an open segment file: either the one being written or the preallocated next one (the spare).
type segment struct {
	file segmentFile
	size int64
	// first is the sequence number in the file name. It is 0 until the spare becomes the active segment.
	first uint64
}
