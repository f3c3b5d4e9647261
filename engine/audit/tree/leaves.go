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
	// maxReadAhead is the number of leaves that a sequential reader prefetches.
	maxReadAhead = 1 << 16
	// readTimeout bounds the reading of leaves: their records are on the disk.
	readTimeout = 10 * time.Second
)

// leafCache reads the hashes of leaves from the lines of the log again. Goroutines share it.
type leafCache struct {
	log *audit.Log

	mu    sync.Mutex
	from  int64 // index of the first one that is known
	known []tlog.Hash
}

// get returns the hash of a leaf, zero when its record is not in the log any more. first is the sequence number of leaf 0.
func (l *leafCache) get(n int64, first uint64) (tlog.Hash, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	end := l.from + int64(len(l.known))
	if n < l.from || n >= end {
		want, from := tileWidth, n&^(tileWidth-1)
		if from == end && len(l.known) > 0 { // whoever read the tiles before goes on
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

// read returns the hashes of so many leaves and a few more. Where the log ends there are fewer, but at least those of a tile.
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

// appendLeaves appends the hash of the leaf of each line.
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

// Entries returns so many leaves from an index on, as a bundle of c2sp.org/tlog-tiles: each with its length, 2 bytes, big endian.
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
