package engine

import (
	"hash/maphash"
	"sync/atomic"
)

// hotPlanCache holds the plans of the last calls, each with its data key, so that a warm call searches neither the
// cache of plans nor that of keys. Tend empties it every second: the caches then see what is in use, and old records
// are let go.
type hotPlanCache struct {
	slots [256]atomic.Pointer[plan]
}

var hotPlanSeed = maphash.MakeSeed()

// slot returns the place for a key. Several keys share one and take turns.
func (w *hotPlanCache) slot(k planKey) *atomic.Pointer[plan] {
	return &w.slots[maphash.Comparable(hotPlanSeed, k)%uint64(len(w.slots))]
}

// get returns the plan for a key if it is of this epoch, or nil.
func (w *hotPlanCache) get(k planKey, epoch uint64) *plan {
	if p := w.slot(k).Load(); p != nil && p.epoch == epoch && p.key == k {
		return p
	}
	return nil
}

// put adds a plan without its data key, which the next call searches in the cache of keys.
func (w *hotPlanCache) put(p *plan) {
	p.dek.Store(nil)
	w.slot(p.key).Store(p)
}

func (w *hotPlanCache) reset() {
	for i := range w.slots {
		w.slots[i].Store(nil)
	}
}
