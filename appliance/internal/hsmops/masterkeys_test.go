package hsmops

import (
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"cryptoserve/appliance/config"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/sensitive"
	"cryptoserve/hsm"
	"cryptoserve/softhsm/softhsmtest"
	"cryptoserve/tools/dev/testenv"
	"cryptoserve/tools/dev/testkeys"
)

// To wrap a node's keys for another HSM, the security officer must log in while user sessions are open.
func TestTrustKeyBesideAnOpenToken(t *testing.T) {
	testenv.Slow(t)
	const soPIN = "87654321"
	module, store := softhsmtest.New(t)
	pin := func(s string) sensitive.Bytes { return sensitive.New([]byte(s)) }
	cfg := hsm.Config{Module: module, Env: store.Env(), TokenLabel: "t", PIN: pin("31415926")}
	if err := hsm.InitTokenWith(cfg, pin(soPIN)); err != nil {
		t.Fatal(err)
	}
	token, err := hsm.Open(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := token.Close(context.Background()); err != nil {
			t.Error(err)
		}
	})
	if err := token.Provision(t.Context()); err != nil {
		t.Fatal(err)
	}
	key := testkeys.RSA(4096, 0)
	join, err := x509.MarshalPKIXPublicKey(&key.PublicKey)
	if err != nil {
		t.Fatal(err)
	}
	c := config.HSMConfig{Module: module, TokenLabel: "t", SoftHSMDir: store.Dir(), SOPINFile: filepath.Join(t.TempDir(), "so-pin")}
	transfer := func(soPIN string) (hsm.Transfer, error) {
		t.Helper()
		if err := os.WriteFile(c.SOPINFile, []byte(soPIN), 0o600); err != nil {
			t.Fatal(err)
		}
		return token.TransferKeys(t.Context(), join, hsm.SHA1, func(_ context.Context, label string) error {
			return TrustKey(c, label, hsm.JoinFingerprint(join))
		})
	}
	const wrong = "27182818"
	if _, err := transfer(wrong); !errors.Is(err, hsm.ErrPIN) || !strings.Contains(err.Error(), "CKR_PIN_INCORRECT") || strings.Contains(err.Error(), wrong) {
		t.Errorf("a wrong PIN: %v", err)
	}
	if _, err := transfer(wrong); !errors.Is(err, hsm.ErrPIN) || strings.Contains(err.Error(), "CKR_PIN_INCORRECT") {
		t.Errorf("the same PIN again: %v", err)
	}
	got, err := transfer(soPIN)
	if err != nil {
		t.Fatal(err)
	}
	for name, blob := range map[string][]byte{"master": got.Master, "wrap-private": got.WrapPrivate, "wrap-secret": got.WrapSecret} {
		// The test acts as the receiving HSM so that it can inspect the wrapped key.
		opened, err := rsa.DecryptOAEP(sha1.New(), rand.Reader, key, blob, nil)
		if err != nil || len(opened) != 32 {
			t.Errorf("%s: %d bytes, %v", name, len(opened), err)
		}
	}
	// An object other than the join key is rejected with a descriptive error.
	_, err = token.TransferKeys(t.Context(), join, hsm.SHA1, func(_ context.Context, label string) error {
		return TrustKey(c, label, sha256.Sum256([]byte("another")))
	})
	if err == nil || !strings.Contains(err.Error(), "fingerprint") {
		t.Errorf("another fingerprint: %v", err)
	}
}

func TestTrustKeyRequiresSOPIN(t *testing.T) {
	for file, says := range map[string]string{"": "0600", "/nowhere": "/nowhere"} {
		err := TrustKey(config.HSMConfig{TokenLabel: "t", SOPINFile: file}, "cs-join-01020304", [32]byte{})
		if !errors.Is(err, fault.Unavailable) || !strings.Contains(err.Error(), "hsm.so_pin_file") || !strings.Contains(err.Error(), says) {
			t.Errorf("PIN file %q: got %v, want an unavailable error that names hsm.so_pin_file and %q", file, err, says)
		}
	}
}
