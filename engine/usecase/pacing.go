package usecase

import (
	"context"
	"slices"
	"sync"
	"time"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
)

// KeyCost selects the limit on concurrent creations. Each has its own queue, so a cheap key never waits for an RSA key.
type KeyCost int

const (
	// ExpensiveKey is for a key that needs SlowWork or HSMKeygen, or whose type is unknown. Its limit is half the number
	// of CPUs, so that waiting requests neither fill those queues nor pass a quota check long before they commit.
	ExpensiveKey KeyCost = iota
	// CheapKey is for a key whose creation mostly waits for audit and Raft syncs, which concurrent requests share.
	CheapKey
)

// minCheapCreations is the limit for CheapKey, unless that for ExpensiveKey is higher. A limit is needed because even a
// cheap key costs as much CPU time as several encryptions.
const minCheapCreations = 16

// keyCreations lists the actions whose purpose is to store a new key.
var keyCreations = []rbac.Action{
	rbac.CreateContext, rbac.RotateContext, rbac.CreateKey, rbac.RotateKey, rbac.CreateTransitKey, rbac.RotateTransitKey,
	rbac.KMIPCreate, rbac.KMIPRegister, rbac.KMIPRekey, rbac.CreateSigningKey,
}

var errCreationsBusy = &fault.Error{
	Kind: fault.RateLimited, Op: "engine.turn", RetryAfter: time.Second,
	Detail: "this tenant is creating too many keys concurrently; retry later, with fewer parallel requests",
}

// PaceCreation limits a tenant's concurrent key creations. Each subject has the same limit, so that it cannot fill the
// tenant's queue. Administrators have only their own, so that an emergency rotation does not wait. It does nothing for
// other actions. Call it before authorization and quota checks, which the wait would outdate.
func (b *Base) PaceCreation(ctx context.Context, c *Call, action rbac.Action, cost KeyCost) (end func(), err error) {
	exempt := c.Subject == nil || c.Subject.Kind == rbac.KindAppliance
	if exempt || !slices.Contains(keyCreations, action) {
		return func() {}, nil
	}

	turns := b.work.keyCreations[cost]
	endOwn, ok := turns.Lock(ctx, c.Subject.ID, patience(ctx))
	if !ok {
		return nil, errCreationsBusy
	}
	if c.Subject.Privileged {
		return endOwn, nil
	}

	endShared, ok := turns.Lock(ctx, "tenant "+c.Subject.Tenant, patience(ctx))
	if !ok {
		endOwn()
		return nil, errCreationsBusy
	}

	c.endPacing = sync.OnceFunc(func() {
		endShared()
		endOwn()
	})
	return c.endPacing, nil
}
