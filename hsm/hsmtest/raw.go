package hsmtest

import (
	"log/slog"
	"testing"
	"time"

	"github.com/miekg/pkcs11"

	"cryptoserve/hsm"
	"cryptoserve/hsm/internal/p11"
	"cryptoserve/hsm/internal/subprocess"
)

// rawSession is a direct PKCS#11 session, for calls that package hsm never makes.
type rawSession struct {
	testing.TB
	m    p11.Module
	s    pkcs11.SessionHandle
	slot uint
}

// openRaw initializes the module and logs in for the duration of the test. No hsm.Token may be open.
func openRaw(tb testing.TB, c hsm.Config) *rawSession {
	tb.Helper()
	m := subprocess.New(subprocess.Config{
		Module: c.Module, Parameters: c.Parameters, Env: c.Env, Timeout: time.Minute, Log: slog.Default(),
	})
	return openModule(tb, m, c.TokenLabel, string(c.PIN.Reveal()))
}

// openModule is like openRaw but takes a module that is already loaded. If pin is empty, it does not log in.
func openModule(tb testing.TB, m p11.Module, label, pin string) *rawSession {
	tb.Helper()
	if err := m.Initialize(); err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() {
		if err := m.Finalize(); err != nil {
			tb.Errorf("finalize: %v", err)
		}
	})
	slots, err := m.GetSlotList(true)
	if err != nil {
		tb.Fatal(err)
	}
	for _, slot := range slots {
		info, err := m.GetTokenInfo(slot)
		if err != nil {
			tb.Fatal(err)
		}
		if info.Label != label {
			continue
		}
		r := &rawSession{TB: tb, m: m, slot: slot}
		if r.s, err = m.OpenSession(slot, pkcs11.CKF_SERIAL_SESSION|pkcs11.CKF_RW_SESSION); err != nil {
			tb.Fatal(err)
		}
		if pin != "" {
			if err := m.Login(r.s, pkcs11.CKU_USER, []byte(pin)); err != nil {
				tb.Fatal(err)
			}
		}
		return r
	}
	tb.Fatalf("no PKCS#11 token is labeled %q", label)
	return nil
}

// key returns the secret or private key with the label.
func (r *rawSession) key(label string) pkcs11.ObjectHandle {
	r.Helper()
	for _, class := range []uint{pkcs11.CKO_SECRET_KEY, pkcs11.CKO_PRIVATE_KEY} {
		found, err := r.m.Find(r.s, []*pkcs11.Attribute{attr(pkcs11.CKA_LABEL, label), attr(pkcs11.CKA_CLASS, class)})
		if err != nil {
			r.Fatal(err)
		}
		if len(found) == 1 {
			return found[0]
		}
	}
	r.Fatalf("no key is labeled %s", label)
	return 0
}

func (r *rawSession) value(h pkcs11.ObjectHandle, typ uint) ([]byte, error) {
	got, err := r.m.GetAttributeValue(r.s, h, []*pkcs11.Attribute{attr(typ, nil)})
	if err != nil {
		return nil, err
	}
	return got[0].Value, nil
}

// mac returns a function that computes HMAC-SHA256 in the HSM.
func (r *rawSession) mac(key pkcs11.ObjectHandle) func([]byte) ([]byte, error) {
	return func(message []byte) ([]byte, error) {
		return r.m.Sign(r.s, mechanism(pkcs11.CKM_SHA256_HMAC), key, message)
	}
}

// hmacKey imports a known key for HMAC as a session object.
func (r *rawSession) hmacKey(value []byte, private bool) pkcs11.ObjectHandle {
	r.Helper()
	h, err := r.m.CreateObject(r.s, []*pkcs11.Attribute{
		attr(pkcs11.CKA_CLASS, pkcs11.CKO_SECRET_KEY), attr(pkcs11.CKA_KEY_TYPE, pkcs11.CKK_GENERIC_SECRET),
		attr(pkcs11.CKA_TOKEN, false), attr(pkcs11.CKA_PRIVATE, private), attr(pkcs11.CKA_SIGN, true),
		attr(pkcs11.CKA_SENSITIVE, false), attr(pkcs11.CKA_EXTRACTABLE, true), attr(pkcs11.CKA_VALUE, value),
	})
	if err != nil {
		r.Fatal(err)
	}
	return h
}

func attr(typ uint, value any) *pkcs11.Attribute { return pkcs11.NewAttribute(typ, value) }

func mechanism(m uint) p11.Mechanism { return p11.Mechanism{Type: m} }
