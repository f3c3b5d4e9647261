package engine

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/keys"
)

// budgetBlock is how many messages a node draws from a version's budget at a time. That makes 4,096 draws for a whole
// budget. What a node has left when it stops counts as used.
const budgetBlock = 1 << 20

// rotateByCountTimeout bounds a rotation by count.
const rotateByCountTimeout = 10 * time.Second

// messageBudget counts what is left of the messages that this node has drawn for one key version.
type messageBudget struct {
	version   *keys.Version
	remaining atomic.Int64
	refill    sync.Mutex // held while the next lease is drawn
}

// messageBudgets holds a budget for the active key version of each context whose format has a message limit. The
// remainder of an older version is dropped and counts as used, so there are about as many budgets as contexts.
type messageBudgets struct{ byKey sync.Map } // key version id -> *meter

func (m *messageBudgets) forVersion(v *keys.Version) *messageBudget {
	if found, ok := m.byKey.Load(v.ID); ok {
		return found.(*messageBudget)
	}
	found, raced := m.byKey.LoadOrStore(v.ID, &messageBudget{version: v})
	if !raced {
		m.dropBefore(v)
	}
	return found.(*messageBudget)
}

// dropBefore drops the budgets of the versions before v of its context.
func (m *messageBudgets) dropBefore(v *keys.Version) {
	m.byKey.Range(func(id, found any) bool {
		if old := found.(*messageBudget).version; old.Tenant == v.Tenant && old.Context == v.Context &&
			old.Object == v.Object && old.Number < v.Number {
			m.byKey.Delete(id)
		}
		return true
	})
}

// errSuperseded makes an operation start over with the version that is active now.
var errSuperseded = errors.New("engine: the key version no longer protects in its context")

var errMessageLimit = fault.New(fault.KeyState, "engine.usage",
	"the key version has encrypted as many messages as one key may; rotate the context")

// spendMessage takes one message from the version's budget of keys.GCMRandomNonceLimit, and draws another block if this
// node has none left. Once the total drawn passes keys.RotateAt, the context is rotated. It returns errSuperseded if
// the version is no longer active.
func (e *Engine) spendMessage(ctx context.Context, v *keys.Version) error {
	m := e.budgets.forVersion(v)
	if m.remaining.Add(-1) >= 0 {
		return nil
	}
	m.refill.Lock()
	defer m.refill.Unlock()
	if m.remaining.Add(-1) >= 0 { // another call drew meanwhile
		return nil
	}
	out, err := e.store.Propose(ctx, command.LeaseUsage{Key: v.ID, Count: budgetBlock})
	if err != nil {
		return err
	}
	if out.Granted == 0 {
		if !e.isActive(v) {
			return errSuperseded
		}
		return errMessageLimit
	}
	m.remaining.Store(int64(out.Granted) - 1) //nolint:gosec // at most budgetBlock is granted
	if out.Total >= keys.RotateAt {
		e.rotateByCount(ctx, v)
	}
	return nil
}

// rotateByCount rotates a context whose active version is near its message limit. A failure is only logged: the block
// just drawn is good, and the next draw tries again. The rotation continues if the caller disconnects.
func (e *Engine) rotateByCount(ctx context.Context, v *keys.Version) {
	if !e.isActive(v) {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), rotateByCountTimeout)
	defer cancel()
	call := e.ApplianceCall("rotation-by-count", v.Tenant)
	var err error
	if v.Object != "" {
		_, err = e.rotateKey(ctx, call, v.Object, v.ID)
	} else {
		_, err = e.rotateContext(ctx, call, v.Context, v.ID)
	}
	if err != nil {
		e.log.Warn("a key near its message limit could not be rotated", "key_id", v.ID, "error", err)
	}
}

// isActive reports whether v is the active version of its context or key object.
func (e *Engine) isActive(v *keys.Version) bool {
	tenant := e.store.View().Tenant(v.Tenant)
	if v.Object != "" {
		o := tenant.Object(v.Object)
		return o != nil && o.ActiveKey == v.ID
	}
	c := tenant.Context(v.Context)
	return c != nil && c.ActiveKey == v.ID
}
