package hsm

import (
	"bytes"
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/rsa"
	"crypto/sha256"
	"errors"
	"slices"
	"testing"

	"github.com/miekg/pkcs11"
	kwp "github.com/tink-crypto/tink-go/v2/kwp/subtle"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/keys"
	"cryptoserve/hsm/internal/p11/p11test"
	"cryptoserve/tools/dev/testenv"
	"cryptoserve/tools/dev/testkeys"
)

// custodianCopy returns a recovery key and one generation wrapped under it. All three keys have the given value.
func custodianCopy(t *testing.T, value []byte) (*rsa.PrivateKey, Transfer) {
	t.Helper()
	recovery := testkeys.RSA(2048, 0)
	wrapped, err := importOAEP[0].encrypt(&recovery.PublicKey, value, nil)
	if err != nil {
		t.Fatal(err)
	}
	sum := sha256.Sum256(wrapWith(t, value, make([]byte, keyBytes)))
	return recovery, Transfer{algs.SHA256, wrapped, wrapped, wrapped, KCVs{hostKCV(value), sum[:kcvBytes], sum[:kcvBytes]}}
}

func hostKCV(value []byte) []byte {
	m := hmac.New(sha256.New, value)
	m.Write([]byte(checkInput))
	return m.Sum(nil)[:kcvBytes]
}

func wrapWith(t *testing.T, wrapping, value []byte) []byte {
	t.Helper()
	w, err := kwp.NewKWP(wrapping)
	if err != nil {
		t.Fatal(err)
	}
	blob, err := w.Wrap(value)
	if err != nil {
		t.Fatal(err)
	}
	return blob
}

// TestMigrate imports a generation into an HSM with wrapping keys but no key transfer, generates keys there, and
// migrates them to an HSM without wrapping keys.
func TestMigrate(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	ctx, value := t.Context(), bytes.Repeat([]byte{7}, keyBytes)
	recovery, transfer := custodianCopy(t, value)
	recoverInto := func(p *Profile) *fixture {
		r := newFixture(t)
		r.cfg.Profile = p
		r.open(t)
		if err := r.ImportGeneration(ctx, 1, &transfer, recovery); err != nil {
			t.Fatal(err)
		}
		if err := r.AdoptKeys(ctx, r.ExpectedKCVs(transfer.KeyCheckValues)); err != nil {
			t.Fatal(err)
		}
		return r
	}
	source := recoverInto(&Profile{Name: "no transfer", KeyWrap: pkcs11.CKM_AES_KEY_WRAP_PAD})
	target := recoverInto(&Profile{Name: "no wrapping", Keys: KeysDeriveOnly, Unsupported: []string{"AES-128-CMAC"}})
	if _, err := target.HoldsGeneration(ctx, 1, KCVs{Master: absentKeyKCV}); !errors.Is(err, ErrOtherMaster) {
		t.Errorf("another master key: %v", err)
	}

	if err := target.ImportGeneration(ctx, 4, &transfer, recovery); err != nil || !slices.Contains(target.Held(), 4) {
		t.Errorf("import after retired generations: %v, loaded %v", err, target.Held())
	}

	var list []WrappedKey
	var want []fault.Kind
	add := func(name algs.Name, kind fault.Kind) *WrappedKey {
		public, blob, err := source.GenerateKey(ctx, "", name)
		if err != nil {
			t.Fatal(err)
		}
		list, want = append(list, WrappedKey{name, blob, public}), append(want, kind)
		return &list[len(list)-1]
	}
	gcm := add(algs.AES256GCM, 0).Blob
	for _, name := range []algs.Name{algs.ECDSAP521, algs.ECDHP256, algs.HMACSHA512, algs.AES256CMAC, algs.RSA2048} {
		add(name, 0)
	}
	add(algs.AES128CMAC, fault.AlgorithmDisallowed)
	add(algs.HMACSHA256, fault.DecryptFailed).Blob[0] ^= 1
	lostGeneration := add(algs.HMACSHA256, fault.KeyState)
	lostGeneration.Blob = append(keys.Mark(2), lostGeneration.Blob...)
	add(algs.ECDSAP256, fault.AlgorithmDisallowed).Public = list[2].Public // another key's public key
	long, legacy := wrapWith(t, value, make([]byte, maxHMACKey)), wrapWith(t, value, value)
	list = append(list, WrappedKey{algs.HMACSHA256, long, nil}, WrappedKey{algs.HMACSHA256, legacy, nil})
	want = append(want, 0, 0)

	transfers := map[uint32]Transfer{1: transfer}
	for range 2 { // the second run must not create duplicates
		failures, err := target.Migrate(ctx, list, transfers, recovery)
		if err != nil {
			t.Fatal(err)
		}
		for i, err := range failures {
			if (err == nil) != (want[i] == 0) || err != nil && fault.Of(err) != want[i] {
				t.Errorf("key %d (%s): got %v, want %v", i, list[i].Algorithm, err, want[i])
			}
		}
	}
	stored, err := target.ResidentKeys(ctx)
	if usable := len(slices.DeleteFunc(want, func(k fault.Kind) bool { return k != 0 })); err != nil || len(stored) != usable {
		t.Errorf("the HSM holds %d keys, want %d: %v", len(stored), usable, err)
	}

	sealed, err := source.EncryptGCM(ctx, gcm, value, nil)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := target.DecryptGCM(ctx, gcm, sealed, nil); err != nil || !bytes.Equal(got, value) {
		t.Errorf("decrypt with a migrated key: %v", err)
	}
	expanded, _ := hkdf.Expand(sha256.New, value, "info", keyBytes)
	got, err := target.LegacyExpand(ctx, 1, legacy, hostKCV(value), []byte("info"), keyBytes)
	if err != nil || !bytes.Equal(got.Reveal(), expanded) {
		t.Errorf("derive from a migrated master key: %v", err)
	}
	if _, err := target.LegacyExpand(ctx, 1, legacy, absentKeyKCV, nil, keyBytes); !errors.Is(err, ErrKeyReplaced) {
		t.Errorf("derive with another check value: %v", err)
	}

	// Only the cluster that the migration created may delete the migrated keys.
	for _, c := range []Cluster{{ID: "cluster_2"}, {ID: "cluster_2", MigratedFrom: "cluster_1"}} {
		next := fixtureFor(t, target.cfg.Module, target.store, testLabel)
		next.cfg.Profile, next.cfg.Cluster = target.cfg.Profile, func() Cluster { return c }
		if err := next.open(t).DropKey(ctx, keys.ResidentLabel(gcm)); err != nil {
			t.Fatal(err)
		}
		left, err := next.ResidentKeys(ctx)
		if _, kept := left[keys.ResidentLabel(gcm)]; err != nil || kept != (c.MigratedFrom == "") {
			t.Errorf("%+v kept the key: %v, %v", c, kept, err)
		}
		if creator, err := next.Creator(ctx, 1); err != nil || creator != keys.OtherCluster {
			t.Errorf("%+v: the master key's creator is %v, %v", c, creator, err)
		}
	}
}

func TestFailedImportLeavesNothing(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	r := newFixture(t)
	r.cfg.Profile = &Profile{Name: "no wrapping", Keys: KeysDeriveOnly}
	r.open(t)
	if err := r.TryMigration(t.Context(), true); err != nil {
		t.Errorf("trial: %v", err)
	}
	r.faults.Set("C_UnwrapKey", p11test.Fault{Err: pkcs11.Error(pkcs11.CKR_FUNCTION_NOT_SUPPORTED)})
	if err := r.TryMigration(t.Context(), false); !errors.Is(err, ErrNoMigration) {
		t.Errorf("trial without C_UnwrapKey: %v", err)
	}
	r.faults.Clear()
	recovery, transfer := custodianCopy(t, make([]byte, keyBytes))
	transfer.KeyCheckValues.Master = absentKeyKCV
	if err := r.ImportGeneration(t.Context(), 1, &transfer, recovery); !errors.Is(err, ErrOtherMaster) {
		t.Errorf("import with another check value: %v", err)
	}
	err := r.do(t.Context(), "test", func(s *session) error {
		found, err := r.module.Find(s.handle, nil)
		if len(found) > 0 {
			t.Errorf("the HSM holds %d objects", len(found))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}
