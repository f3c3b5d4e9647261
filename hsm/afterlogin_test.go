package hsm

import (
	"errors"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"cryptoserve/engine/fault"
	"cryptoserve/tools/dev/testenv"
)

// TestAfterLogin checks that the AfterLogin hook runs when the token is opened and again on recovery.
func TestAfterLogin(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r := newFixture(t)
	var calls atomic.Int64
	r.cfg.AfterLogin = func() error { calls.Add(1); return r.store.Sync() }
	r.open(t)
	if n := calls.Load(); n != 1 {
		t.Fatalf("%d calls at opening", n)
	}
	if err := r.Provision(t.Context()); err != nil { // Provision reopens the token to verify the new keys
		t.Fatal(err)
	}
	before := calls.Load()
	r.run(t)
	gone := filepath.Join(r.store.Dir(), "gone")
	rename(t, r.store.Tokens(), gone)
	r.waitDown(t)
	rename(t, gone, r.store.Tokens())
	r.waitUp(t)
	if n := calls.Load(); n <= before {
		t.Errorf("%d calls before a recovery and %d after it", before, n)
	}
}

func TestAfterLoginFails(t *testing.T) {
	t.Parallel()
	r := newFixture(t)
	r.cfg.AfterLogin = func() error { return os.ErrPermission }
	if _, err := Open(t.Context(), r.cfg); !errors.Is(err, fault.HSMUnavailable) || !errors.Is(err, os.ErrPermission) {
		t.Fatalf("Open: got %v, want HSMUnavailable and os.ErrPermission", err)
	}
	r.cfg.AfterLogin = nil
	r.open(t)
}
