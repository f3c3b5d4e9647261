package hsmtest

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"errors"
	"log/slog"
	"testing"
	"time"

	"github.com/miekg/pkcs11"

	"cryptoserve/hsm/internal/p11"
	"cryptoserve/hsm/internal/subprocess"
	"cryptoserve/softhsm/softhsmtest"
)

// TestHMACTakesOneSignCall numbers the C_Sign calls of the helper process by failing the second and the third.
func TestHMACTakesOneSignCall(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	library, store := softhsmtest.New(t)
	shim := Shim(t, library, Returns("C_Sign", pkcs11.CKR_DEVICE_ERROR, 2, 2), Returns("C_Sign", pkcs11.CKR_BUFFER_TOO_SMALL, 3, 3))
	m := subprocess.New(subprocess.Config{Module: shim, Env: store.Env(), Timeout: time.Minute, Log: slog.New(slog.DiscardHandler)})
	check(m.Initialize())
	defer func() { check(m.Finalize()) }()
	check(m.InitToken(0, []byte("12345678"), "hmac"))
	s, err := m.OpenSession(0, pkcs11.CKF_SERIAL_SESSION|pkcs11.CKF_RW_SESSION)
	check(err)
	value, message := bytes.Repeat([]byte{7}, sha256.Size), []byte("message")
	key, err := m.CreateObject(s, []*pkcs11.Attribute{
		pkcs11.NewAttribute(pkcs11.CKA_CLASS, pkcs11.CKO_SECRET_KEY), pkcs11.NewAttribute(pkcs11.CKA_KEY_TYPE, pkcs11.CKK_GENERIC_SECRET),
		pkcs11.NewAttribute(pkcs11.CKA_PRIVATE, false), pkcs11.NewAttribute(pkcs11.CKA_SIGN, true), pkcs11.NewAttribute(pkcs11.CKA_VALUE, value),
	})
	check(err)
	reference := hmac.New(sha256.New, value)
	reference.Write(message)
	for i, want := range []error{nil, pkcs11.Error(pkcs11.CKR_DEVICE_ERROR), nil, nil} {
		mac, err := m.Sign(s, p11.Mechanism{Type: pkcs11.CKM_SHA256_HMAC}, key, message)
		if !errors.Is(err, want) || err == nil && !hmac.Equal(mac, reference.Sum(nil)) {
			t.Errorf("HMAC %d is wrong: error %v, want %v", i+1, err, want)
		}
	}
}
