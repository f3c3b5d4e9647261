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

// budgetBlock is the number of messages that a node reserves at a time from a key version's limit of 2^32 messages.
// Reserved messages that are unused when a node stops count as used.
const budgetBlock = 1 << 20

// rotateByCountTimeout bounds a rotation triggered by the message count.
const rotateByCountTimeout = 10 * time.Second

// messageBudget tracks the unused part of this node's reservation for one key version.
type messageBudget struct {
	version   *keys.Version
	remaining atomic.Int64
	refill    sync.Mutex // held while reserving the next block
}

// messageBudgets holds this node's reservation for each active key version that has a message limit. After a rotation,
// the unused part of the older version's reservation is discarded and counts as used, so the map holds about one entry
// per key.
type messageBudgets struct{ byKey sync.Map } // key version ID -> *messageBudget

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

// dropBefore discards the budgets of older versions of v's key.
func (m *messageBudgets) dropBefore(v *keys.Version) {
	m.byKey.Range(func(id, found any) bool {
		if old := found.(*messageBudget).version; old.Tenant == v.Tenant && old.Context == v.Context &&
			old.Object == v.Object && old.Number < v.Number {
			m.byKey.Delete(id)
		}
		return true
	})
}

// errSuperseded restarts an operation with the currently active key version.
var errSuperseded = errors.New("engine: the key version is no longer active")

var errMessageLimit = fault.New(fault.KeyState, "engine.usage",
	"the key version has reached its message limit; rotate the context or named key")

// spendMessage counts one message against the version's message limit (keys.GCMRandomNonceLimit). If this node has used
// up its reservation, it first reserves another block through the Raft log. Once all nodes together have reserved
// keys.RotateAt messages, it rotates the key. It returns errSuperseded if the version is no longer active.
func (e *Engine) spendMessage(ctx context.Context, v *keys.Version) error {
	m := e.budgets.forVersion(v)
	if m.remaining.Add(-1) >= 0 {
		return nil
	}
	m.refill.Lock()
	defer m.refill.Unlock()
	if m.remaining.Add(-1) >= 0 { // another call refilled the budget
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

// rotateByCount rotates a key whose active version is near its message limit. A failure is only logged, because the
// node can still use the messages it has reserved, and the next reservation retries the rotation. The rotation
// continues if the caller disconnects.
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
		e.log.Warn("failed to rotate key near its message limit", "key_id", v.ID, "error", err)
	}
}

// isActive reports whether v is the active version of its context or named key.
func (e *Engine) isActive(v *keys.Version) bool {
	tenant := e.store.View().Tenant(v.Tenant)
	if v.Object != "" {
		o := tenant.Object(v.Object)
		return o != nil && o.ActiveKey == v.ID
	}
	c := tenant.Context(v.Context)
	return c != nil && c.ActiveKey == v.ID
}
