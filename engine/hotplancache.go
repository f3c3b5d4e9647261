package engine

import (
	"hash/maphash"
	"sync/atomic"
)

// hotPlanCache is a lock-free cache of recently used authorization decisions (plans) and their data keys. It lets a
// repeated call skip the lookups in the main plan and key caches. Engine.Tend clears it every second, so that the main
// caches still see which entries are in use and old state snapshots can be freed.
type hotPlanCache struct {
	slots [256]atomic.Pointer[plan]
}

var hotPlanSeed = maphash.MakeSeed()

// slot returns the slot for k. Colliding keys evict each other.
func (w *hotPlanCache) slot(k planKey) *atomic.Pointer[plan] {
	return &w.slots[maphash.Comparable(hotPlanSeed, k)%uint64(len(w.slots))]
}

// get returns the plan for k, or nil if there is none for the given state epoch.
func (w *hotPlanCache) get(k planKey, epoch uint64) *plan {
	if p := w.slot(k).Load(); p != nil && p.epoch == epoch && p.key == k {
		return p
	}
	return nil
}

// put stores a plan and clears the plan's pointer to its data key. The next call then looks the key up in the key
// cache, which keeps it from expiring there as idle.
func (w *hotPlanCache) put(p *plan) {
	p.dek.Store(nil)
	w.slot(p.key).Store(p)
}

func (w *hotPlanCache) reset() {
	for i := range w.slots {
		w.slots[i].Store(nil)
	}
}
