package engine

import (
	"context"
	"runtime"
	"sync/atomic"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/usecase"
)

// CountDecoys returns a counter of subsequent decapsulations with decoy keys.
func (e *Engine) CountDecoys() *atomic.Int64 {
	n := new(atomic.Int64)
	for name, d := range e.decoys {
		e.decoys[name] = countingDecoy{d, n}
	}
	return n
}

type countingDecoy struct {
	decapsulator
	n *atomic.Int64
}

func (c countingDecoy) Decapsulate(ciphertext []byte) ([]byte, error) {
	c.n.Add(1)
	return c.decapsulator.Decapsulate(ciphertext)
}

// HotPlans returns the number of entries in the hot plan cache.
func (e *Engine) HotPlans() int {
	n := 0
	for i := range e.hotPlans.slots {
		if e.hotPlans.slots[i].Load() != nil {
			n++
		}
	}
	return n
}

// MessageBudgets returns the number of tracked message budgets.
func (e *Engine) MessageBudgets() int {
	n := 0
	e.budgets.byKey.Range(func(any, any) bool {
		n++
		return true
	})
	return n
}

// BudgetLeft returns the number of messages left in this node's lease on a key version. It goes negative by one for
// each call that is waiting for the next lease.
func (e *Engine) BudgetLeft(keyID string) int64 {
	if m, ok := e.budgets.byKey.Load(keyID); ok {
		return m.(*messageBudget).remaining.Load()
	}
	return 0
}

// HoldSlow occupies every slot for slow computations until release is called.
func (e *Engine) HoldSlow() (release func()) {
	var ends []func()
	for range max(1, runtime.GOMAXPROCS(0)/2) {
		end, err := e.SlowWork(context.Background())
		if err != nil {
			panic(err)
		}
		ends = append(ends, end)
	}
	return func() {
		for _, end := range ends {
			end()
		}
	}
}

// Cached returns the number of cached keys for a key version.
func (e *Engine) Cached(keyID string) int {
	return e.deks.count(keyID) + e.signingKeys.count(keyID) + e.decryptionKeys.count(keyID)
}

func (c *keyCache[K]) count(id string) int {
	if _, ok := c.cache.GetEntryQuietly(id); ok {
		return 1
	}
	return 0
}

// UsageCounters returns the number of key versions with a usage counter on this node.
func (e *Engine) UsageCounters() int {
	n := 0
	e.counters.byKey.Range(func(any, any) bool {
		n++
		return true
	})
	return n
}

// CountUse returns a function that records one use of v, as a request does.
func (e *Engine) CountUse(v *keys.Version) func() { return func() { e.countProcess(v) } }

// CachedKeys returns how many keys are in memory.
func (e *Engine) CachedKeys() int {
	return e.deks.all() + e.signingKeys.all() + e.decryptionKeys.all()
}

func (c *keyCache[K]) all() int {
	n := 0
	for range c.cache.Keys() {
		n++
	}
	return n
}

// MayDo returns an error unless the calling user is currently authorized for the action.
func MayDo(e *Engine, c *usecase.Call, a rbac.Action) error {
	_, err := e.base.AuthorizeUser(c, a)
	return err
}

// WaitBackground waits for background writes to finish.
func (e *Engine) WaitBackground() { e.base.WaitBackground() }

// SealedKeyOwner is sealedKeyOwner.
var SealedKeyOwner = sealedKeyOwner

// CanDestroy reports whether a periodic task destroys records of the given kind.
func (e *Engine) CanDestroy(ctx context.Context, record any) bool {
	_, _, known := e.destruction(ctx, record, 0)
	return known
}
