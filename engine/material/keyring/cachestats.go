package keyring

import "slices"

// KeyCacheStats describes one key cache. The counters start at 0 when the node starts.
type KeyCacheStats struct {
	Name string // "data", "signing" or "decryption"
	// Misses counts the attempts to load a key through the HSM, and Hits all other uses.
	Hits, Misses uint64
	// Evictions counts only the keys that were removed because the cache was full.
	Evictions      uint64
	Keys, Capacity int
}

// KeyCaches returns the statistics of this node's key caches.
func (s *Service) KeyCaches() []KeyCacheStats {
	return []KeyCacheStats{s.deks.stats("data"), s.signingKeys.stats("signing"), s.decryptionKeys.stats("decryption")}
}

func (c *keyCache[K]) stats(name string) KeyCacheStats {
	return KeyCacheStats{
		Name: name, Hits: c.hits.Load(), Misses: c.misses.Load(), Evictions: c.evictions.Load(),
		Keys: c.cache.EstimatedSize(), Capacity: c.capacity,
	}
}

// CachedIDs returns the IDs under which keys are in memory, without counting as a use of those keys.
func (s *Service) CachedIDs() []string {
	ids := slices.Collect(s.deks.cache.Keys())
	return slices.AppendSeq(slices.AppendSeq(ids, s.signingKeys.cache.Keys()), s.decryptionKeys.cache.Keys())
}
