package quota

import (
	"cmp"
	"slices"
	"time"
)

// idleQueue holds the idle holds of an account as they were found at one moment, the oldest first. What became idle later is behind
// all of them, so one search serves for many that have to go.
type idleQueue struct {
	found []idleHold
	// lastEmptySearch is when nothing was found. Soon after there is nothing either.
	lastEmptySearch int64
}

type idleHold struct {
	*Hold
	since int64
}

// idleSearchInterval is how long a search that found nothing is good for.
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

// oldestIdle returns the hold of an account that has been idle for the longest time, other than one; nil if there is none.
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

// nextIdle takes the next of those that were found, and are idle since then.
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
