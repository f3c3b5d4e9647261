package hsm

import (
	"errors"
	"strings"
	"testing"

	"github.com/miekg/pkcs11"

	"cryptoserve/engine/fault"
	"cryptoserve/hsm/internal/p11/p11test"
	"cryptoserve/softhsm/softhsmtest"
)

func TestWrongPINIsTriedOnce(t *testing.T) {
	t.Parallel()
	const wrong = "27182818"
	r := newFixture(t)
	right := r.cfg
	r.cfg.PIN = pin(wrong)
	_, err := Open(t.Context(), r.cfg)
	if !errors.Is(err, ErrPIN) || !errors.Is(err, fault.HSMUnavailable) ||
		!errors.Is(err, pkcs11.Error(pkcs11.CKR_PIN_INCORRECT)) {
		t.Fatalf("wrong PIN: got %v, want ErrPIN, HSMUnavailable and CKR_PIN_INCORRECT", err)
	}
	if strings.Contains(err.Error(), wrong) {
		t.Fatal("the error shows the PIN")
	}
	if n := r.faults.Calls("C_Login"); n != 1 {
		t.Fatalf("%d logins were tried, not 1", n)
	}
	// Retries with the rejected PIN must not reach the HSM.
	for range 3 {
		if _, err := Open(t.Context(), r.cfg); !errors.Is(err, ErrPIN) {
			t.Fatalf("again: %v", err)
		}
		if _, err := Probe(t.Context(), r.cfg); !errors.Is(err, ErrPIN) {
			t.Fatalf("probe: %v", err)
		}
		if n := r.faults.Calls("C_Login"); n != 0 {
			t.Fatalf("the refused PIN was tried %d times more", n)
		}
	}
	r.cfg = right
	r.open(t)
}

// Two stores can hold tokens with the same label. A PIN that one of them rejects may be right for the other.
func TestRejectedPINIsTrackedPerStore(t *testing.T) {
	t.Parallel()
	const otherPIN = "27182818"
	first := newFixture(t)
	first.cfg.PIN = pin(otherPIN)
	if _, err := Open(t.Context(), first.cfg); !errors.Is(err, ErrPIN) {
		t.Fatalf("wrong PIN: got %v, want ErrPIN", err)
	}
	module, store := softhsmtest.New(t)
	second := fixtureFor(t, module, store, testLabel)
	if err := second.initToken(testLabel, testSOPIN, otherPIN); err != nil {
		t.Fatal(err)
	}
	second.cfg.PIN = pin(otherPIN)
	second.open(t)
}

func TestLoginIsNotTriedOnALockedToken(t *testing.T) {
	cases := []struct {
		name  string
		flags uint
		says  string
	}{
		{"locked", pkcs11.CKF_USER_PIN_LOCKED | pkcs11.CKF_USER_PIN_INITIALIZED, "locked"},
		{"final try", pkcs11.CKF_USER_PIN_FINAL_TRY | pkcs11.CKF_USER_PIN_INITIALIZED, "would lock"},
		{"no user PIN", 0, "not initialized"},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			err := checkLoginFlags("op", c.flags)
			if !errors.Is(err, ErrPIN) || !strings.Contains(err.Error(), c.says) {
				t.Errorf("got %v, want ErrPIN containing %q", err, c.says)
			}
		})
	}
	if err := checkLoginFlags("op", pkcs11.CKF_USER_PIN_INITIALIZED|pkcs11.CKF_USER_PIN_COUNT_LOW); err != nil {
		t.Errorf("one wrong PIN before: %v", err)
	}
}

func TestRecoveryStopsAtARefusedPIN(t *testing.T) {
	t.Parallel()
	for _, code := range []pkcs11.Error{pkcs11.CKR_PIN_INCORRECT, pkcs11.CKR_PIN_LOCKED, pkcs11.CKR_PIN_EXPIRED} {
		t.Run(ckrTable[code].name, func(t *testing.T) {
			r := newToken(t)
			r.faults.Set("C_Login", p11test.Fault{Err: code})
			logins := r.faults.Calls("C_Login")
			r.run(t)
			r.markDown(pkcs11.Error(pkcs11.CKR_DEVICE_REMOVED))
			r.waitFor(t, "latched", func(h *health) bool { return h.pinRejected })
			if _, err := r.Random(t.Context(), 1); !errors.Is(err, fault.HSMUnavailable) || !errors.Is(err, ErrPIN) {
				t.Errorf("an operation afterwards: %v", err)
			}
			r.faults.Clear()
			for range 3 { // wake Run; the third send proves that the first was handled
				r.wake <- struct{}{}
			}
			if n := r.faults.Calls("C_Login") - logins; n != 1 {
				t.Errorf("%d logins were tried, not 1", n)
			}
			if err := r.Close(t.Context()); err != nil {
				t.Fatal(err)
			}
			if _, err := Open(t.Context(), r.cfg); !errors.Is(err, ErrPIN) {
				t.Errorf("the PIN was tried again by Open: %v", err)
			}
		})
	}
}

// forgetPIN discards what the process knows about the fixture's PIN, as a restart would.
func (r *fixture) forgetPIN() {
	triedPINs.Lock()
	defer triedPINs.Unlock()
	delete(triedPINs.pins, r.cfg.pinDigest())
}
