package quota

import (
	"cmp"
	"slices"
	"time"
)

// idleQueue caches the result of a scan for an account's idle holds (resource claims), longest idle first. A hold that
// becomes idle after the scan would sort after all of these, so one scan serves many evictions.
type idleQueue struct {
	found []idleHold
	// lastEmptySearch is the time of the last scan that found nothing.
	lastEmptySearch int64
}

type idleHold struct {
	*Hold
	since int64
}

// idleSearchInterval is how long an empty scan result is reused.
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

// oldestIdle returns the account's longest-idle hold other than except, or nil.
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

// nextIdle pops the next cached hold that has stayed idle since the scan.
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
