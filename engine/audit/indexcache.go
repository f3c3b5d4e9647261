package audit

import (
	"crypto"
	"crypto/ecdsa"
	"errors"
	"io/fs"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

// indexCache holds the verified indexes of a log. Without the node's key, which a Keeper brings, there are none.
type indexCache struct {
	node string
	key  atomic.Pointer[ecdsa.PublicKey]
	// active is the index of the segment that is written to, in memory.
	active atomic.Pointer[indexBuilder]

	mu    sync.Mutex
	known map[uint64]cachedIndex // by the first record of its segment
}

// cachedIndex is an index that was found to be right.
type cachedIndex struct {
	root    Hash
	segment fs.FileInfo // as it was then
	from    int64       // the earliest and the latest time in it, in Unix seconds
	to      int64
	began   time.Time
	// damage says what is wrong with a part of it that a search needed. Nothing else counts then, until the index is made anew.
	damage error
}

func (x *indexCache) trust(key crypto.PublicKey) {
	if key, ok := key.(*ecdsa.PublicKey); ok {
		x.key.Store(key)
	}
}

// has reports whether the index of a segment is known to be right.
func (x *indexCache) has(first uint64) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.known[first].segment != nil
}

// invalidate has the index of a segment checked again. The reason may be nil. One that is damage has the index made anew: it can be in a part
// that a check does not read.
func (x *indexCache) invalidate(first uint64, why error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	delete(x.known, first)
	if errors.As(why, new(damagedError)) {
		x.store(first, cachedIndex{damage: why})
	}
}

// store keeps what is known of an index. The lock is held.
func (x *indexCache) store(first uint64, k cachedIndex) {
	if x.known == nil {
		x.known = map[uint64]cachedIndex{}
	}
	x.known[first] = k
}

// openFile opens the index of a closed segment if there is one that is right. It is checked whenever it, or the segment, is another than last
// time.
func (x *indexCache) openFile(ref segmentRef) (*indexFile, error) {
	key := x.key.Load()
	if key == nil {
		return nil, fs.ErrNotExist
	}
	segment, err := os.Stat(ref.path)
	if err != nil {
		return nil, err
	}
	x.mu.Lock()
	before := x.known[ref.first]
	x.mu.Unlock()
	if before.damage != nil {
		return nil, before.damage
	}
	same := before.segment != nil && sameFile(before.segment, segment)
	file, root, err := openIndex(ref.indexPath(), key, before.root)
	if err == nil && same && root == before.root {
		return file, nil
	}
	if err == nil {
		if err = file.checkSegment(ref, x.node); err != nil {
			err = errors.Join(err, file.file.Close())
		}
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	if err != nil {
		delete(x.known, ref.first)
		return nil, err
	}
	from, to := timeRange(file.blocks)
	x.store(ref.first, cachedIndex{root: root, segment: segment, from: from, to: to, began: file.began})
	return file, nil
}

// excludes returns when a segment began, if its index is known and no record of it is of the time between two others.
func (x *indexCache) excludes(ref segmentRef, from, to time.Time) (time.Time, bool) {
	x.mu.Lock()
	k := x.known[ref.first]
	x.mu.Unlock()
	if k.segment == nil || overlaps(k.from, k.to, from, to) {
		return time.Time{}, false
	}
	segment, err := os.Stat(ref.path)
	return k.began, err == nil && sameFile(k.segment, segment)
}

func sameFile(a, b fs.FileInfo) bool {
	return os.SameFile(a, b) && a.Size() == b.Size() && a.ModTime().Equal(b.ModTime())
}

// timeRange returns the earliest and the latest time of blocks.
func timeRange(blocks []block) (from, to int64) {
	for i, k := range blocks {
		if i == 0 || k.from < from {
			from = k.from
		}
		if i == 0 || k.to > to {
			to = k.to
		}
	}
	return from, to
}

// overlaps reports whether a time between two seconds can lie from one time to before another. A zero time is no limit.
func overlaps(first, last int64, from, to time.Time) bool {
	return (from.IsZero() || last >= from.Unix()) && (to.IsZero() || first <= to.Unix())
}

// byteRange is a part of a segment, of whole lines.
type byteRange struct{ from, to int64 }

// candidates is what an index says to a search.
type candidates struct {
	began  time.Time
	ranges []byteRange // the blocks that can have what is wanted, in order
	end    int64       // how far the index reaches
}

// candidates returns the blocks that can have records of a search. Find adds those with a term to a bitmap.
func (s *search) candidates(x *index, find func(uint64, bitmap) error) (*candidates, error) {
	c := &candidates{began: x.began, end: x.size}
	in := newBitmap(len(x.blocks))
	for i, k := range x.blocks {
		if (s.Before == 0 || k.first < s.Before) && overlaps(k.from, k.to, s.From, s.To) {
			in.set(i)
		}
	}
	if s.actions != nil {
		some := newBitmap(len(x.blocks))
		for _, a := range x.actions {
			if s.actions[a.text] {
				some.union(a.in)
			}
		}
		in.intersect(some)
	}
	for _, term := range s.terms {
		if in.empty() {
			return c, nil
		}
		some := append(bitmap{}, x.overflow...)
		if err := find(term, some); err != nil {
			return nil, err
		}
		in.intersect(some)
	}
	for i, k := range x.blocks {
		if !in.has(i) {
			continue
		}
		end := x.size
		if i+1 < len(x.blocks) {
			end = x.blocks[i+1].start
		}
		c.ranges = append(c.ranges, byteRange{k.start, end})
	}
	return c, nil
}

// lookup returns what the index of a segment says, or nil when it has none that is right.
func (x *indexCache) lookup(ref segmentRef, s *search) *candidates {
	if x == nil {
		return nil
	}
	if open := x.active.Load(); open != nil && open.ref.first == ref.first {
		open.mu.RLock()
		defer open.mu.RUnlock()
		if open.broken || len(open.root.blocks) == 0 {
			return nil
		}
		c, _ := s.candidates(&open.root, open.find) // memory does not fail
		return c
	}
	if began, ok := x.excludes(ref, s.From, s.To); ok {
		return &candidates{began: began, end: wholeSegment}
	}
	file, err := x.openFile(ref)
	if err != nil {
		return nil
	}
	c, err := s.candidates(file.index, file.find)
	if err := errors.Join(err, file.file.Close()); err != nil {
		x.invalidate(ref.first, err)
		return nil
	}
	c.end = wholeSegment
	return c
}

// wholeSegment is above the length of every segment.
const wholeSegment = maxSequence
