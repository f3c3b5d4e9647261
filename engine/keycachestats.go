package engine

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
func KeyCaches(e *Engine) []KeyCacheStats {
	return []KeyCacheStats{e.deks.stats("data"), e.signingKeys.stats("signing"), e.decryptionKeys.stats("decryption")}
}

func (c *keyCache[K]) stats(name string) KeyCacheStats {
	return KeyCacheStats{
		Name: name, Hits: c.hits.Load(), Misses: c.misses.Load(), Evictions: c.evictions.Load(),
		Keys: c.cache.EstimatedSize(), Capacity: c.capacity,
	}
}
