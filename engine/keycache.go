package engine

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/maypok86/otter/v2"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/usecase"
)

const (
	defaultCachedKeys = 10_000
	defaultCacheIdle  = 15 * time.Minute
)

// destroyer is key material that can be overwritten.
type destroyer interface{ Destroy() }

// cachedKey is a reference-counted key in memory. The cache and each operation that uses the key hold a reference; the last
// release overwrites it.
type cachedKey[K destroyer] struct {
	key  K
	of   owner
	refs atomic.Int64
}

// owner identifies the record that a cached key belongs to.
type owner struct {
	tenant, keyID string
	legacy        uint32 // number of the master key of an imported deployment, 0 for none
}

func newCachedKey[K destroyer](key K, of owner) *cachedKey[K] {
	h := &cachedKey[K]{key: key, of: of}
	h.refs.Store(1)
	return h
}

// acquire takes a reference. It fails if the key was overwritten.
func (h *cachedKey[K]) acquire() bool {
	for {
		n := h.refs.Load()
		if n == 0 {
			return false
		}
		if h.refs.CompareAndSwap(n, n+1) {
			return true
		}
	}
}

func (h *cachedKey[K]) release() {
	if h.refs.Add(-1) == 0 {
		h.key.Destroy()
	}
}

// keyCache holds keys by id, bounded in number and idle time. It is emptied when the token has been unavailable for longer than
// the grace period.
type keyCache[K destroyer] struct {
	cache *otter.Cache[string, *cachedKey[K]]
	vault Vault
	grace time.Duration
	now   func() time.Time
}

func newKeyCache[K destroyer](c Config) (*keyCache[K], error) {
	if c.CachedKeys == 0 {
		c.CachedKeys = defaultCachedKeys
	}
	if c.CacheIdle == 0 {
		c.CacheIdle = defaultCacheIdle
	}
	cache, err := otter.New(&otter.Options[string, *cachedKey[K]]{
		MaximumSize:      c.CachedKeys,
		ExpiryCalculator: otter.ExpiryAccessing[string, *cachedKey[K]](c.CacheIdle),
		OnAtomicDeletion: func(d otter.DeletionEvent[string, *cachedKey[K]]) { d.Value.release() },
	})
	if err != nil {
		return nil, err
	}
	return &keyCache[K]{cache: cache, vault: c.Vault, grace: c.Grace, now: c.Now}, nil
}

var errTokenGone = fault.New(fault.HSMUnavailable, "engine.keys", "the token does not answer; try again later")

// cached returns a key that is in memory, which the caller must release, or nil.
func (c *keyCache[K]) cached(id string) (*cachedKey[K], error) {
	if !c.usable() {
		return nil, errTokenGone
	}
	if h, ok := c.cache.GetIfPresent(id); ok && h.acquire() {
		return h, nil
	}
	return nil, nil
}

// once loads a key without caching it. The caller must release it.
func (c *keyCache[K]) once(ctx context.Context, of owner, load func(context.Context) (K, error)) (*cachedKey[K], error) {
	if !c.usable() {
		return nil, errTokenGone
	}
	key, err := load(ctx)
	if err != nil {
		return nil, err
	}
	return newCachedKey(key, of), nil
}

// get returns a key from the cache, or loads it. The caller must release it.
func (c *keyCache[K]) get(ctx context.Context, id string, of owner, load func(context.Context) (K, error)) (*cachedKey[K], error) {
	if !c.usable() {
		return nil, errTokenGone
	}
	for {
		h, err := c.cache.Get(ctx, id, otter.LoaderFunc[string, *cachedKey[K]](func(ctx context.Context, _ string) (*cachedKey[K], error) {
			key, err := load(ctx)
			if err != nil {
				return nil, err
			}
			return newCachedKey(key, of), nil
		}))
		if err != nil {
			return nil, err
		}
		// An entry can be evicted between being found and being acquired.
		if h.acquire() {
			return h, nil
		}
	}
}

// usable reports whether cached keys may be used. If not, it drops them all.
func (c *keyCache[K]) usable() bool {
	since, down := c.vault.DownSince()
	if !down || c.now().Sub(since) < c.grace {
		return true
	}
	c.drop()
	return false
}

func (c *keyCache[K]) drop() { c.cache.InvalidateAll() }

// forget drops one key.
func (c *keyCache[K]) forget(id string) { c.cache.Invalidate(id) }

// sweep drops the keys that ended reports.
func (c *keyCache[K]) sweep(ended func(owner) bool) {
	for id, h := range c.cache.All() {
		if ended(h.of) {
			c.cache.Invalidate(id)
		}
	}
}

// Tend drops cached keys when the token has been unavailable for longer than the grace period, and keys whose version may no
// longer be used. It also writes the audit records of counted refusals. The appliance calls it every second.
func (e *Engine) Tend() {
	e.tick()
	e.warm.empty()
	e.deks.usable()
	e.signers.usable()
	e.openers.usable()
	e.sweep()
	e.base.RecordDropped()
}

// forget drops the cached keys of a version.
func (e *Engine) forget(keyID string) {
	e.deks.forget(keyID)
	e.signers.forget(keyID)
	e.openers.forget(keyID)
}

// sweepFor is how long the caches are swept after a change of the epoch. An operation that was authorized before the change may
// still add a key; none takes that long.
const sweepFor = 2 * time.Minute

// sweeps says when the caches must be swept.
type sweeps struct {
	mu    sync.Mutex
	epoch uint64
	until time.Time
}

// due reports whether the epoch has changed within sweepFor.
func (s *sweeps) due(epoch uint64, now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if epoch != s.epoch {
		s.epoch, s.until = epoch, now.Add(sweepFor)
	}
	return now.Before(s.until)
}

// sweep drops the cached keys whose version may no longer be used, whichever node changed it.
func (e *Engine) sweep() {
	if !e.sweeps.due(e.ledger.Epoch(), e.now()) {
		return
	}
	view := e.ledger.View()
	ended := func(of owner) bool {
		tenant := view.Tenant(of.tenant)
		if of.legacy != 0 {
			m := tenant.LegacyMaster(of.legacy)
			return m == nil || m.Scheduled() // with which all its keys end, and none ends alone
		}
		v := tenant.Version(of.keyID)
		return v == nil || !mayCache(v) || v.Number < minimumOf(tenant, v)
	}
	e.deks.sweep(ended)
	e.signers.sweep(ended)
	e.openers.sweep(ended)
}

// mayCache reports whether a version's keys may stay in memory. A key of a compromised version is loaded for each use.
func mayCache(v *keys.Version) bool {
	return v.Allows(keys.Protect, false) || v.Allows(keys.Process, false)
}

// minimumOf returns the minimum version of a version's context or key object.
func minimumOf(tenant usecase.TenantView, v *keys.Version) uint32 {
	if v.Object != "" {
		if o := tenant.Object(v.Object); o != nil {
			return o.MinimumVersion
		}
	} else if c := tenant.Context(v.Context); c != nil {
		return c.MinimumVersion
	}
	return 0
}

// dropKeys drops every cached key. Running operations finish with the keys they hold.
func (e *Engine) dropKeys() {
	e.warm.empty()
	e.deks.drop()
	e.signers.drop()
	e.openers.drop()
}
