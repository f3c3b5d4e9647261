package keyuse

import (
	"hash/maphash"
	"sync/atomic"
)

// hotPlanCache is a lock-free cache of recently used authorization decisions (plans) and their data keys. It lets a
// repeated call skip the lookups in the main plan and key caches.
//
// Periodic.MaintainCaches clears it every second. This forces periodic lookups in the main caches, which would
// otherwise evict frequently used entries as idle. Clearing also releases the state snapshots that old plans refer to.
type hotPlanCache struct {
	slots [256]atomic.Pointer[Plan]

	// prunedEpoch is the epoch at which DropStalePlans last checked the main plan cache.
	prunedEpoch atomic.Uint64
}

var hotPlanSeed = maphash.MakeSeed()

// slot returns the slot for k. Plans that hash to the same slot evict each other.
func (w *hotPlanCache) slot(k planKey) *atomic.Pointer[Plan] {
	return &w.slots[maphash.Comparable(hotPlanSeed, k)%uint64(len(w.slots))]
}

// get returns the cached authorization decision for k. It returns nil if there is none, or if the decision is from a
// different epoch of the store and so may be out of date.
func (w *hotPlanCache) get(k planKey, epoch uint64) *Plan {
	if p := w.slot(k).Load(); p != nil && p.Epoch == epoch && p.key == k {
		return p
	}
	return nil
}

// put caches an authorization decision and clears its pointer to the data key. The next call must then fetch the data
// key from the key cache, which resets the key's idle timer.
func (w *hotPlanCache) put(p *Plan) {
	p.dek.Store(nil)
	w.slot(p.key).Store(p)
}

// DropStalePlans removes the plans of earlier epochs from the main plan cache. They are never used again, but each keeps
// an old snapshot of the replicated state in memory.
func (s *Service) DropStalePlans() {
	epoch := s.store.Epoch()
	if s.hotPlans.prunedEpoch.Swap(epoch) == epoch {
		return
	}
	for k, p := range s.plans.All() {
		if p.Epoch < epoch {
			s.plans.Invalidate(k)
		}
	}
}

// DropHotPlans empties the cache of the most recently used plans, and returns how many it held.
func (s *Service) DropHotPlans() int {
	dropped := 0
	for i := range s.hotPlans.slots {
		if s.hotPlans.slots[i].Swap(nil) != nil {
			dropped++
		}
	}
	return dropped
}
