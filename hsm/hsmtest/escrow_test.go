package hsmtest

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"slices"
	"sync"
	"testing"

	"github.com/miekg/pkcs11"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
	"cryptoserve/hsm"
	"cryptoserve/tools/testenv"
)

var recoveryKey = sync.OnceValues(func() (*rsa.PrivateKey, error) { return rsa.GenerateKey(rand.Reader, 4096) })

func simulatedHSM(t *testing.T, name string) hsm.Config {
	t.Helper()
	vendors := Vendors()
	return vendors[slices.IndexFunc(vendors, func(v Vendor) bool { return v.Name == name })].Token(t)
}

func openWithoutKeys(t *testing.T, c hsm.Config) *hsm.Token {
	t.Helper()
	token, err := hsm.Open(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = token.Close(context.Background()) })
	return token
}

// The trial run agrees with what the HSM does, even if its profile is too optimistic, and leaves no objects.
func TestTryEscrow(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	for _, c := range []struct {
		vendor, profile string
		works           bool
	}{{"luna", "luna", true}, {"cloudhsm", "cloudhsm", true}, {"nshield", "nshield", false}, {"yubihsm2", "yubihsm2", false}, {"nshield", "optimistic", false}} {
		t.Run(c.profile, func(t *testing.T) {
			config := simulatedHSM(t, c.vendor)
			if c.profile == "optimistic" {
				profile := *Vendor{Name: c.vendor}.Profile(t)
				profile.Escrow, config.Profile = nil, &profile
			}
			token := openWithoutKeys(t, config)
			if err := token.TryEscrow(t.Context()); c.works && err != nil || !c.works && !errors.Is(err, hsm.ErrNoEscrow) {
				t.Errorf("got %v, want success: %v", err, c.works)
			}
			if err := token.Close(t.Context()); err != nil {
				t.Fatal(err)
			}
			raw := openRaw(t, config)
			if left, err := raw.m.Find(raw.s, nil); err != nil || len(left) > 0 {
				t.Errorf("%d objects remain: %v", len(left), err)
			}
		})
	}
}

// The recipient's copy is the key that the HSM uses, and a generation is stored only after its copies were saved.
func TestEscrow(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	key, err := recoveryKey()
	if err != nil {
		t.Fatal(err)
	}
	public, err := x509.MarshalPKIXPublicKey(&key.PublicKey)
	if err != nil {
		t.Fatal(err)
	}
	to := hsm.Recipient{Key: public, OAEPHash: algs.SHA256}
	requireCopy := func(t *testing.T, token *hsm.Token, generation uint32, got *hsm.Transfer) {
		t.Helper()
		master, err := rsa.DecryptOAEP(sha1.New(), nil, key, got.Master, nil) // SoftHSM2 supports only SHA-1
		mac := hmac.New(sha256.New, master)
		mac.Write([]byte("cryptoserve/kcv"))
		want := token.Generations()[generation]
		if err != nil || !bytes.Equal(mac.Sum(nil)[:8], want.Master) || !bytes.Equal(got.KeyCheckValues.WrapSecret, want.WrapSecret) {
			t.Errorf("the copy of generation %d is not the key in the HSM: %v", generation, err)
		}
		if wraps := token.Profile().Wraps(); wraps != (len(got.WrapPrivate) > 0) || wraps != (len(got.WrapSecret) > 0) {
			t.Errorf("the copy has wrapping keys of %d and %d bytes", len(got.WrapPrivate), len(got.WrapSecret))
		}
	}
	t.Run("cloudhsm", func(t *testing.T) {
		token := openWithoutKeys(t, simulatedHSM(t, "cloudhsm"))
		first, err := token.ProvisionFor(t.Context(), to)
		if err != nil {
			t.Fatal(err)
		}
		requireCopy(t, token, 1, &first)
	})
	t.Run("luna", func(t *testing.T) {
		config := simulatedHSM(t, "luna")
		token := openWithoutKeys(t, config)
		first, err := token.ProvisionFor(t.Context(), to)
		if err != nil {
			t.Fatal(err)
		}
		requireCopy(t, token, 1, &first)

		var copies []hsm.Transfer
		generate := func(result error) error {
			return token.MakeGenerationFor(t.Context(), 2, []hsm.Recipient{to}, func(made []hsm.Transfer) error {
				copies = made
				return result
			})
		}
		noQuorum := errors.New("no quorum")
		if err := generate(noQuorum); !errors.Is(err, noQuorum) {
			t.Fatal(err)
		}
		if err := generate(nil); err != nil { // would conflict if the first attempt had stored its key
			t.Fatal(err)
		}
		requireCopy(t, token, 2, &copies[0])
		if err := generate(nil); fault.Of(err) != fault.Conflict {
			t.Errorf("for an existing key: %v", err)
		}

		if err := token.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
		raw := openRaw(t, config)
		for _, label := range []string{"cs-master-1", "cs-master-2"} {
			if got, err := raw.value(raw.key(label), pkcs11.CKA_EXTRACTABLE); err != nil || got[0] != 0 {
				t.Errorf("%s is extractable: %v", label, err)
			}
		}
	})
}
