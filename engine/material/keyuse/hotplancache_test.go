package keyuse_test

import (
	"errors"
	"testing"
	"time"

	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/service/encryption"
)

// A key in the hot plan cache also expires with the HSM grace period.
func TestInvariant05WarmKey(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	call := w.Call() // reuse one subject so that the cached plan is hit
	encrypt := func() error {
		_, err := w.Engine.Encryption.Encrypt(t.Context(), call, &encryption.EncryptRequest{Context: "user-pii", Plaintext: []byte("hello")})
		return err
	}
	if err := errors.Join(encrypt(), encrypt()); err != nil {
		t.Fatal(err)
	}
	now := time.Now()
	w.HSM.Down.Store(&now)
	if err := encrypt(); err != nil {
		t.Fatalf("within the grace: %v", err)
	}
	w.Clock.Store(int64(2 * time.Minute))
	if err := encrypt(); !errors.Is(err, fault.HSMUnavailable) {
		t.Errorf("after the grace: %v", err)
	}
}

// Hot plans must be released, or they would pin old records and hide key usage from the caches.
func TestHotPlansAreReleased(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	call := w.Call()
	warm := func() {
		for range 3 {
			if _, err := w.Engine.Encryption.Encrypt(t.Context(), call, &encryption.EncryptRequest{Context: "user-pii", Plaintext: []byte("hello")}); err != nil {
				t.Fatal(err)
			}
		}
	}
	warm()
	if n := testbed.KeyUse(w.Engine).DropHotPlans(); n != 1 {
		t.Errorf("%d plans are warm after three calls of a kind", n)
	}
	warm()
	w.Engine.Periodic.MaintainCaches()
	if n := testbed.KeyUse(w.Engine).DropHotPlans(); n != 0 {
		t.Errorf("%d plans are warm a second later", n)
	}
}
