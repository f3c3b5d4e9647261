package encryption_test

import (
	"context"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"

	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/contexts"
	"cryptoserve/engine/service/encryption"
)

// legacy returns the active key and version count of the fixture's format 3 context.
func legacy(w *testbed.Fixture) (activeKey string, versions uint32) {
	c := w.Store.View().Tenant(w.Tenant).Context("legacy")
	return c.ActiveKey, c.Versions
}

// TestConcurrentCallsShareOneBudgetBlock blocks the first budget lease until all other calls have found the budget
// empty.
func TestConcurrentCallsShareOneBudgetBlock(t *testing.T) {
	t.Parallel()
	const callers = 8
	w := testbed.New(t)
	id, _ := legacy(w)
	var leases atomic.Int64
	w.Store.OnPropose = func(c command.Command) error {
		if _, ok := c.(command.LeaseUsage); ok && leases.Add(1) == 1 {
			for w.Engine.Encryption.BudgetLeft(id) > -callers-1 { // one per caller, plus the leasing call's recheck
				runtime.Gosched()
			}
		}
		return nil
	}
	var all sync.WaitGroup
	for range callers {
		all.Go(func() {
			if _, err := w.Encrypt("legacy", "x", ""); err != nil {
				t.Error(err)
			}
		})
	}
	all.Wait()
	if n := leases.Load(); n != 1 {
		t.Errorf("%d leases for %d calls at once", n, callers)
	}
	// Each call used one message from the lease, so no second lease was needed.
	if left := w.Engine.Encryption.BudgetLeft(id); left != 1<<20-callers {
		t.Errorf("%d messages are left", left)
	}
}

// TestRotationByCountSkipsRotatedKey rotates manually between the lease that crosses the threshold and the automatic
// rotation.
func TestRotationByCountSkipsRotatedKey(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	id, _ := legacy(w)
	w.DrawBudget(id, keys.RotateAt-1)
	var once sync.Once
	w.Store.AfterPropose = func(_ context.Context, c command.Command) {
		if _, ok := c.(command.LeaseUsage); ok {
			once.Do(func() { w.Rotate("legacy") })
		}
	}
	out := w.MustEncrypt("legacy", "x", "")
	if active, versions := legacy(w); versions != 2 || out.KeyID != active {
		t.Errorf("encrypted with %s; version %d, %s, is active", out.KeyID, versions, active)
	}
}

// TestExhaustedVersionIsRotated starts from the state that restoring the same backup twice leaves behind.
func TestExhaustedVersionIsRotated(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	id, _ := legacy(w)
	w.DrawBudget(id, keys.GCMRandomNonceLimit)
	out := w.MustEncrypt("legacy", "x", "")
	if active, versions := legacy(w); versions != 2 || out.KeyID != active {
		t.Errorf("encrypted with %s; version %d, %s, is active", out.KeyID, versions, active)
	}
}

// TestRotationByCountOutlivesItsCaller cancels the call that drew the lease.
func TestRotationByCountOutlivesItsCaller(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	id, _ := legacy(w)
	w.DrawBudget(id, keys.RotateAt-1)
	ctx, hangUp := context.WithCancel(t.Context())
	bounded := false
	w.Store.AfterPropose = func(ctx context.Context, c command.Command) {
		switch c.(type) {
		case command.LeaseUsage:
			hangUp()
		case command.RotateContext:
			_, bounded = ctx.Deadline()
		}
	}
	_, err := w.Engine.Encryption.Encrypt(ctx, w.Call(), &encryption.EncryptRequest{Context: "legacy"})
	if active, _ := legacy(w); active == id {
		t.Fatalf("not rotated; the call ended with %v", err)
	}
	if !bounded {
		t.Error("the rotation has no bound")
	}
}

// TestLeaseOfASupersededVersion rotates between version selection and the lease. The call must retry instead of
// reporting an exhausted budget.
func TestLeaseOfASupersededVersion(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	var once sync.Once
	w.Store.OnPropose = func(c command.Command) error {
		if _, ok := c.(command.LeaseUsage); ok {
			once.Do(func() { w.Rotate("legacy") })
		}
		return nil
	}
	out := w.MustEncrypt("legacy", "x", "")
	if active, _ := legacy(w); out.KeyID != active {
		t.Errorf("encrypted with %s, %s is active", out.KeyID, active)
	}
	if n := w.Engine.Encryption.MessageBudgets(); n != 1 {
		t.Errorf("%d meters for one context", n)
	}
}

func TestBudgetsOfOldVersionsAreDropped(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	w.NewContext(w.Tenant, contexts.ContextSpec{Name: "closed-3", Format: 3})
	w.App = w.NewApplication(w.Tenant, "other", "legacy", "closed-3")
	w.MustEncrypt("closed-3", "x", "")
	for range 4 {
		w.MustEncrypt("legacy", "x", "")
		w.Rotate("legacy")
	}
	w.MustEncrypt("legacy", "x", "")
	if n := w.Engine.Encryption.MessageBudgets(); n != 2 {
		t.Errorf("%d meters for two contexts", n)
	}
}
