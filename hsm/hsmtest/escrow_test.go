package hsmtest

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/rsa"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"slices"
	"testing"

	"github.com/miekg/pkcs11"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
	"cryptoserve/hsm"
	"cryptoserve/tools/dev/testenv"
	"cryptoserve/tools/dev/testkeys"
)

func recoveryKey() *rsa.PrivateKey { return testkeys.RSA(4096, 0) }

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

func TestEscrow(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Run("cloudhsm", func(t *testing.T) { provisionWithEscrow(t, simulatedHSM(t, "cloudhsm")) })
	t.Run("luna", func(t *testing.T) {
		config := simulatedHSM(t, "luna")
		token := provisionWithEscrow(t, config)
		rotateWithEscrow(t, token)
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

func custodians(t *testing.T) hsm.Recipient {
	t.Helper()
	key := recoveryKey()
	public, err := x509.MarshalPKIXPublicKey(&key.PublicKey)
	if err != nil {
		t.Fatal(err)
	}
	return hsm.Recipient{Key: public, OAEPHash: algs.SHA256}
}

// requireCopy checks that the recovery key decrypts the master key that the HSM uses.
func requireCopy(t *testing.T, token *hsm.Token, generation uint32, got *hsm.Transfer) {
	t.Helper()
	key := recoveryKey()
	hash := sha256.New()
	if got.OAEPHash == hsm.SHA1 {
		hash = sha1.New()
	}
	master, err := rsa.DecryptOAEP(hash, nil, key, got.Master, nil)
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

func provisionWithEscrow(t *testing.T, c hsm.Config) *hsm.Token {
	t.Helper()
	token := openWithoutKeys(t, c)
	first, err := token.ProvisionFor(t.Context(), custodians(t))
	if err != nil {
		t.Fatal(err)
	}
	requireCopy(t, token, 1, &first)
	return token
}

var errNoQuorum = errors.New("no quorum")

// generateFor generates a master key for one recipient. Saving the copy fails with result, unless that is nil.
func generateFor(t *testing.T, token *hsm.Token, generation uint32, to hsm.Recipient, result error) (saved hsm.Transfer, err error) {
	err = token.MakeGenerationFor(t.Context(), generation, []hsm.Recipient{to}, func(copies []hsm.Transfer) error {
		saved = copies[0]
		return result
	})
	return saved, err
}

// rotateWithEscrow checks that generation 2 is stored only after its copy was saved, and is never replaced.
func rotateWithEscrow(t *testing.T, token *hsm.Token) {
	t.Helper()
	if _, err := generateFor(t, token, 2, custodians(t), errNoQuorum); !errors.Is(err, errNoQuorum) {
		t.Fatalf("got %v, want errNoQuorum", err)
	}
	second, err := generateFor(t, token, 2, custodians(t), nil) // would conflict if the first attempt had stored its key
	if err != nil {
		t.Fatal(err)
	}
	requireCopy(t, token, 2, &second)
	if _, err := generateFor(t, token, 2, custodians(t), nil); fault.Of(err) != fault.Conflict {
		t.Errorf("for an existing key: %v", err)
	}
}

// A full HSM is a temporary condition, and must not be reported as a lack of support.
func TestTryEscrowOnFullHSM(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	config := SoftHSM(t)
	config.Module = Shim(t, config.Module, Returns("C_GenerateKeyPair", pkcs11.CKR_DEVICE_MEMORY, 0, 0))
	err := openWithoutKeys(t, config).TryEscrow(t.Context())
	if !errors.Is(err, pkcs11.Error(pkcs11.CKR_DEVICE_MEMORY)) || errors.Is(err, hsm.ErrNoEscrow) {
		t.Errorf("TryEscrow: got %v, want CKR_DEVICE_MEMORY and not ErrNoEscrow", err)
	}
}

func TestDiscardSetupDeletesOnlyThatAttemptsKeys(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	config := simulatedHSM(t, "luna")
	config.Cluster = func() hsm.Cluster { return hsm.Cluster{ID: "cluster_1"} }
	token := openWithoutKeys(t, config)
	if err := token.Provision(t.Context()); err != nil {
		t.Fatal(err)
	}
	for _, cluster := range []string{"", "cluster_2", "cluster_1"} {
		if err := token.DiscardSetup(t.Context(), cluster); err != nil {
			t.Fatal(err)
		}
		if there, err := token.Provisioned(t.Context()); err != nil || there != (cluster != "cluster_1") {
			t.Errorf("after discarding the keys of %q: provisioned %v, %v", cluster, there, err)
		}
	}
}
