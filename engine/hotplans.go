package engine

import (
	"hash/maphash"
	"sync/atomic"
)

// warmPlans holds the plans of the last calls, each with its data key, so that a warm call searches neither the cache of plans nor that
// of keys. Tend empties it every second: the caches then see what is in use, and old records are let go.
type warmPlans struct {
	slots [256]atomic.Pointer[plan]
}

var warmSeed = maphash.MakeSeed()

// slot returns the place for a key. Several keys share one and take turns.
func (w *warmPlans) slot(k planKey) *atomic.Pointer[plan] {
	return &w.slots[maphash.Comparable(warmSeed, k)%uint64(len(w.slots))]
}

// find returns the plan for a key if it is of this epoch, or nil.
func (w *warmPlans) find(k planKey, epoch uint64) *plan {
	if p := w.slot(k).Load(); p != nil && p.epoch == epoch && p.key == k {
		return p
	}
	return nil
}

// keep adds a plan without its data key, which the next call searches in the cache of keys.
func (w *warmPlans) keep(p *plan) {
	p.dek.Store(nil)
	w.slot(p.key).Store(p)
}

func (w *warmPlans) empty() {
	for i := range w.slots {
		w.slots[i].Store(nil)
	}
}
