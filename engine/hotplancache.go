package engine

import (
	"hash/maphash"
	"sync/atomic"
)

// hotPlanCache holds recently used plans with their data keys, so that a repeated call skips the lookups in the plan
// and key caches. Tend clears it every second, which lets those caches observe which entries are in use and releases
// old state.
type hotPlanCache struct {
	slots [256]atomic.Pointer[plan]
}

var hotPlanSeed = maphash.MakeSeed()

// slot returns the slot for k. Colliding keys evict each other.
func (w *hotPlanCache) slot(k planKey) *atomic.Pointer[plan] {
	return &w.slots[maphash.Comparable(hotPlanSeed, k)%uint64(len(w.slots))]
}

// get returns the plan for k at this epoch, or nil.
func (w *hotPlanCache) get(k planKey, epoch uint64) *plan {
	if p := w.slot(k).Load(); p != nil && p.epoch == epoch && p.key == k {
		return p
	}
	return nil
}

// put stores a plan and clears its data key, so that the next call refreshes the key's entry in the key cache.
func (w *hotPlanCache) put(p *plan) {
	p.dek.Store(nil)
	w.slot(p.key).Store(p)
}

func (w *hotPlanCache) reset() {
	for i := range w.slots {
		w.slots[i].Store(nil)
	}
}
