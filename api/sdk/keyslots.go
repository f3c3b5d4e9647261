package sdk

import "sync"

// maxCachedKeys limits the size of each key cache.
const maxCachedKeys = 1000

// keySlots is a bounded cache of key slots. It evicts with the CLOCK algorithm, so a hit needs only the read lock. The
// zero value is empty and ready to use.
type keySlots struct {
	mu     sync.RWMutex
	byName map[string]*keySlot
	ring   []string // the names in byName
	hand   int      // index in ring of the next candidate for eviction
}

// slot returns the entry for name, creating it if necessary. The second result reports whether it already existed.
func (k *keySlots) slot(name string) (_ *keySlot, known bool) {
	k.mu.RLock()
	l := k.byName[name]
	k.mu.RUnlock()
	if l != nil {
		if !l.reused.Load() {
			l.reused.Store(true)
		}
		return l, true
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if l = k.byName[name]; l != nil {
		return l, true
	}
	if k.byName == nil {
		k.byName = map[string]*keySlot{}
	}
	if len(k.ring) < maxCachedKeys {
		k.ring = append(k.ring, name)
	} else {
		k.ring[k.evict()] = name
	}
	l = &keySlot{messages: initialMessages}
	k.byName[name] = l
	return l, false
}

// evict removes the next entry that was not reused since the hand last passed it, and returns its index in the ring.
func (k *keySlots) evict() int {
	for {
		i := k.hand
		k.hand = (i + 1) % len(k.ring)
		if !k.byName[k.ring[i]].reused.Swap(false) {
			delete(k.byName, k.ring[i])
			return i
		}
	}
}
