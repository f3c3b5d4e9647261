package quota

import (
	"cmp"
	"slices"
	"time"
)

// idleQueue lists a caller's idle claims on a resource (Holds), longest idle first, as found by the last scan. A claim
// that becomes idle after the scan would sort after all of these, so one scan can serve many evictions.
type idleQueue struct {
	found []idleHold
	// lastEmptySearch is the time of the last scan that found nothing.
	lastEmptySearch int64
}

type idleHold struct {
	*Hold
	since int64
}

// idleSearchInterval is how long to wait before scanning for idle holds again after a scan found none.
const idleSearchInterval = int64(20 * time.Millisecond)

func (b *balance) add(h *Hold) {
	h.index = len(b.holds)
	b.holds = append(b.holds, h)
}

func (b *balance) remove(h *Hold) {
	last := len(b.holds) - 1
	b.holds[h.index] = b.holds[last]
	b.holds[h.index].index = h.index
	b.holds[last] = nil
	b.holds = b.holds[:last]
}

// oldestIdle returns the Hold of this account that has been idle the longest, skipping the Hold passed as an argument.
// It returns nil if no Hold is idle.
func (b *balance) oldestIdle(except *Hold) *Hold {
	now := nowNanos()
	if h := b.nextIdle(except, now); h != nil {
		return h
	}
	if b.idle.lastEmptySearch != 0 && now-b.idle.lastEmptySearch < idleSearchInterval {
		return nil
	}
	for _, h := range b.holds {
		if since, idle := h.idleAt(now); idle {
			b.idle.found = append(b.idle.found, idleHold{h, since})
		}
	}
	slices.SortFunc(b.idle.found, func(x, y idleHold) int { return cmp.Compare(x.since, y.since) })
	h := b.nextIdle(except, now)
	b.idle.lastEmptySearch = 0
	if h == nil {
		b.idle.lastEmptySearch = now
	}
	return h
}

// nextIdle removes and returns the next Hold from the results of the last idle scan, skipping any Hold that has been
// active since that scan. It returns nil if none is left.
func (b *balance) nextIdle(except *Hold, now int64) *Hold {
	for len(b.idle.found) > 0 {
		f := b.idle.found[0]
		b.idle.found = b.idle.found[1:]
		if since, idle := f.idleAt(now); idle && since == f.since && f.balances[0] == b && f.Hold != except {
			return f.Hold
		}
	}
	b.idle.found = nil
	return nil
}
