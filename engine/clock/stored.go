package clock

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"iter"
	"slices"
)

// Lifetime is the validity period of a stored credential or request, in Unix milliseconds.
type Lifetime struct {
	// ID or Hash identifies the record.
	ID         string
	Hash       [32]byte
	Start, End int64
}

func (l Lifetime) digest() uint64 {
	sum := sha256.Sum256(fmt.Appendf(nil, "%d %d %x %s", l.Start, l.End, l.Hash, l.ID))
	return binary.BigEndian.Uint64(sum[:])
}

// source is a set of stored lifetimes.
type source struct {
	snapshot func() iter.Seq[Lifetime]
	before   iter.Seq[Lifetime] // the last snapshot that is known to predate the next scan's setback, or nil
}

// Track adds stored lifetimes to the scan that follows a setback. The snapshot function must be cheap, and later writes
// must not affect its result. Set unchanged if no lifetime can have been added since Open.
func (g *Guard) Track(snapshot func() iter.Seq[Lifetime], unchanged bool) {
	if g == nil {
		return
	}

	g.scanning.Lock()
	defer g.scanning.Unlock()
	added := &source{snapshot: snapshot}
	g.sources = append(g.sources, added)

	first := snapshot()
	s := g.current()
	predatesSetback := unchanged && s.steps > 0
	if s.ScanUntil == 0 || predatesSetback {
		added.before = first
	}
	g.scan()
}

// StoredRevived is Revived for a tracked lifetime. It also recognizes those that began within the repeated period.
// A nil Guard reports false.
func (g *Guard) StoredRevived(l Lifetime) bool {
	if !g.mayHaveReached(l.End) || g.Setback() == 0 {
		return false
	}

	g.scanning.Lock()
	defer g.scanning.Unlock()
	if g.scanned != g.current().steps {
		g.scan()
	}

	_, expired := slices.BinarySearch(g.current().Expired, l.digest())
	return expired || g.Revived(l.Start, l.End)
}

// RecordExpired must run periodically. After a setback, it saves which tracked lifetimes had ended. It repeats that on
// each call until catchUp reports that this node has applied all committed writes.
func (g *Guard) RecordExpired(catchUp func() bool) error {
	if g.refreshSnapshots() {
		return nil
	}

	complete := catchUp()
	g.scanning.Lock()
	g.scan()
	g.mu.Lock()
	if complete && g.scanned == g.state.steps {
		g.state.ScanUntil = 0
	}
	g.mu.Unlock()
	g.scanning.Unlock()
	return g.Save()
}

// refreshSnapshots takes new snapshots. It stops and returns false if a scan is due.
func (g *Guard) refreshSnapshots() bool {
	g.scanning.Lock()
	defer g.scanning.Unlock()
	for _, src := range g.sources {
		snapshot := src.snapshot() // taken before the clock is read, so it predates any later step
		if g.current().ScanUntil != 0 {
			return false
		}
		src.before = snapshot
	}
	return true
}

// scan records the lifetimes that began and ended before the setback, if a scan is due. The caller must hold g.scanning.
func (g *Guard) scan() {
	s := g.current()
	g.scanned = s.steps
	if s.ScanUntil == 0 {
		return
	}

	expired := slices.Clone(s.Expired)
	collect := func(lifetimes iter.Seq[Lifetime], startsAfter int64) {
		for l := range lifetimes {
			if l.Start > startsAfter && l.End != 0 && l.End <= s.ScanUntil {
				expired = append(expired, l.digest())
			}
		}
	}
	for _, src := range g.sources {
		if src.before != nil {
			collect(src.before, 0)
			src.before = nil
		}

		latest := src.snapshot()
		collect(latest, g.config.Wall().Add(jitter).UnixMilli()) // a new lifetime does not start in the future
	}
	slices.Sort(expired)

	g.mu.Lock()
	defer g.mu.Unlock()
	g.state.Expired = slices.Compact(expired)
}

// current advances the state and returns a shallow copy.
func (g *Guard) current() state {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.advance()
	return g.state
}
