package tree

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"time"

	"golang.org/x/mod/sumdb/tlog"

	"cryptoserve/engine/audit"
)

const (
	// maxReadAhead is the maximum number of leaf hashes that leafCache prefetches during sequential access.
	maxReadAhead = 1 << 16
	// readTimeout is the time limit for reading leaves from the log. Their records should already be on disk, so the
	// read is not expected to block.
	readTimeout = 10 * time.Second
)

// leafCache recomputes leaf hashes from the log and caches the last range read. It is safe for concurrent use.
type leafCache struct {
	log *audit.Log

	mu    sync.Mutex
	from  int64 // leaf index of known[0]
	known []tlog.Hash
}

// get returns the hash of leaf n, or the zero hash if its record was removed. The second argument is the sequence
// number of leaf 0.
func (l *leafCache) get(n int64, first uint64) (tlog.Hash, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	end := l.from + int64(len(l.known))
	if n < l.from || n >= end {
		want, from := tileWidth, n&^(tileWidth-1)
		if from == end && len(l.known) > 0 { // sequential access: increase the read-ahead
			want = min(2*len(l.known), maxReadAhead)
		}
		known, err := l.read(first+uint64(from), want) // #nosec G115 -- an index
		if err != nil {
			return tlog.Hash{}, err
		}
		l.from, l.known = from, known
	}
	return l.known[n-l.from], nil
}

// read returns approximately the requested number of leaf hashes, starting at the record with the given sequence
// number. It returns fewer near the end of the log, but fails if there are fewer than tileWidth.
func (l *leafCache) read(sequence uint64, want int) (known []tlog.Hash, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), readTimeout)
	defer cancel()
	r := l.log.ReadFrom(sequence)
	defer func() { err = errors.Join(err, r.Close()) }()
	for last := l.log.Status().Durable; len(known) < want && sequence <= last; {
		run, err := r.Next(ctx, tileWidth<<9)
		if err != nil {
			return nil, err
		}
		if removed := run.First - sequence; removed > 0 {
			known = append(known, make([]tlog.Hash, min(removed, tileWidth))...)
			if removed >= tileWidth {
				return known, nil
			}
		}
		if known, err = appendLeaves(known, run.Text); err != nil {
			return nil, err
		}
		sequence = run.Last + 1
	}
	if len(known) < tileWidth {
		return nil, fmt.Errorf("audit: the log ends before record %d", sequence)
	}
	return known, nil
}

func (l *leafCache) reset() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.from, l.known = 0, nil
}

// appendLeaves appends the leaf hash of each line.
func appendLeaves(hashes []tlog.Hash, lines []byte) ([]tlog.Hash, error) {
	for line := range bytes.Lines(lines) {
		leaf, err := audit.HashOf(line)
		if err != nil {
			return nil, err
		}
		hashes = append(hashes, tlog.RecordHash(leaf[:]))
	}
	return hashes, nil
}

// Entries returns the given range of leaves as an entry bundle (c2sp.org/tlog-tiles). Each entry is prefixed with its
// 2-byte big-endian length.
func (t *Tree) Entries(from int64, count int) (bundle []byte, err error) {
	t.mu.RLock()
	sequence := Head{tlog.Tree{N: from}, t.first}.Next()
	t.mu.RUnlock()
	ctx, cancel := context.WithTimeout(context.Background(), readTimeout)
	defer cancel()
	r := t.Log.ReadFrom(sequence)
	defer func() { err = errors.Join(err, r.Close()) }()
	for count > 0 {
		run, err := r.Next(ctx, count<<9)
		if err != nil {
			return nil, err
		}
		if run.First != sequence {
			return nil, ErrRemoved
		}
		for line := range bytes.Lines(run.Text) {
			if count == 0 {
				break
			}
			leaf, err := audit.HashOf(line)
			if err != nil {
				return nil, err
			}
			bundle = append(binary.BigEndian.AppendUint16(bundle, audit.HashBytes), leaf[:]...)
			count--
		}
		sequence = run.Last + 1
	}
	return bundle, nil
}
