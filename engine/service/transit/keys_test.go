package transit_test

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"cryptoserve/engine"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/inventory"
	"cryptoserve/engine/material/derive"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/contexts"
	"cryptoserve/engine/service/namedkeys"
	"cryptoserve/engine/service/tenants"
	"cryptoserve/engine/service/transit"
	"cryptoserve/engine/usecase"
)

func transitKeyNames(w *testbed.Fixture, c *usecase.Call) (names []string) {
	w.T.Helper()
	list, err := w.Engine.Transit.ListKeys(w.T.Context(), c, usecase.Range{})
	w.Check(err)
	for name := range list {
		names = append(names, name)
	}
	return names
}

// Each version, whether an application or an administrator created it, has its own key and HMAC key.
func TestTransitKeysAreCreatedAndRotated(t *testing.T) {
	t.Parallel()
	defer testbed.ExpectValues(t, "transit.create")
	defer testbed.ExpectValues(t, "transit.rotate")
	w := testbed.NewTransitKeyFixture(t)
	ctx, e := t.Context(), w.Engine
	seen := map[string]bool{}
	for kind, size := range map[entity.TransitType]int{
		entity.TransitAES128: 16, entity.TransitAES256: 32, entity.TransitChaCha20: 32,
		entity.TransitEd25519: 0, entity.TransitECDSAP256: 0, entity.TransitHMAC: 48,
	} {
		name := "t-" + string(kind)
		w.CreateTransitKey(transit.KeySpec{Name: name, Type: kind, KeyBytes: 48})
		w.Check(testbed.Second(e.Transit.RotateKey(ctx, w.Call(), name)))
		if kind.Symmetric() {
			w.Rotate(name)
		} else {
			w.Check(testbed.Second(e.NamedKeys.RotateKey(ctx, w.Owner(), name)))
		}
		info := w.CreateTransitKey(transit.KeySpec{Name: name, Derived: true}) // exists, so nothing changes
		if info.Type != string(kind) || info.Latest() != 3 || len(info.Versions) != 3 || info.Properties().Derived ||
			info.Encrypts != kind.Symmetric() || info.Signs != (size == 0) {
			t.Fatalf("%s: got %+v, want an underived key with 3 versions and this type's capabilities", kind, info)
		}
		for i, v := range info.Versions {
			key, err := derive.Material(ctx, w.HSM, v)
			w.Check(err)
			tag, err := e.Transit.HMAC(ctx, w.Call(), &transit.HMACRequest{Key: name, Version: v.Number})
			w.Check(err)
			material := []string{string(key.Reveal()), string(tag.Data[len("vault:v1:"):])}
			if kind != entity.TransitHMAC {
				hmacKey, err := derive.HMACKey(ctx, w.HSM, v)
				w.Check(err)
				material = append(material, string(hmacKey.Reveal()))
			}
			for _, m := range material {
				if seen[m] {
					t.Errorf("%s version %d reuses a key", kind, v.Number)
				}
				seen[m] = true
			}
			if int(v.Number) != i+1 || v.TransitFormat != kind.Symmetric() || size != 0 && len(key.Reveal()) != size {
				t.Errorf("%s: version %d has %d bytes, transit format %v", kind, v.Number, len(key.Reveal()), v.TransitFormat)
			}
		}
	}
}

func TestTransitKeySpecsAreChecked(t *testing.T) {
	t.Parallel()
	w := testbed.NewTransitKeyFixture(t, func(c *engine.Config) { c.FIPS = algs.Enabled })
	for _, c := range []struct {
		spec transit.KeySpec
		kind fault.Kind
		text string
	}{
		{transit.KeySpec{Name: "other"}, fault.Forbidden, "transit.create"},
		{transit.KeySpec{Name: "t-a b"}, fault.Malformed, "name"},
		{transit.KeySpec{Name: "t-" + strings.Repeat("a", 127)}, fault.Malformed, "name"},
		{transit.KeySpec{Type: "des"}, fault.Malformed, "aes256-gcm96"},
		{transit.KeySpec{Convergent: true}, fault.Malformed, "set derived"},
		{transit.KeySpec{Type: entity.TransitEd25519, Derived: true, Convergent: true}, fault.Malformed, "ed25519"},
		{transit.KeySpec{Type: entity.TransitHMAC, KeyBytes: 31}, fault.Malformed, "key_size"},
		{transit.KeySpec{Type: entity.TransitHMAC, KeyBytes: 1<<16 + 32}, fault.Malformed, "key_size"},
		{transit.KeySpec{Type: entity.TransitChaCha20}, fault.AlgorithmNotApproved, "ChaCha20"},
		{transit.KeySpec{Derived: true, Convergent: true}, fault.AlgorithmNotApproved, "convergent"},
	} {
		if c.spec.Name == "" {
			c.spec.Name = "t-key"
		}
		testbed.WantError(t, testbed.Second(w.Engine.Transit.CreateKey(t.Context(), w.Call(), c.spec)), c.kind, c.text)
	}
	negative := transit.KeySpec{Name: "t-key", RotationPeriod: -time.Hour}
	testbed.WantBadField(t, testbed.Second(w.Engine.Transit.CreateKey(t.Context(), w.Call(), negative)), "auto_rotate_period")
	if names := transitKeyNames(w, w.Call()); len(names) != 0 {
		t.Errorf("created %v", names)
	}
}

func TestTransitKeyCreationRace(t *testing.T) {
	t.Parallel()
	w := testbed.NewTransitKeyFixture(t)
	w.BeforeNext(func() { w.StoreTransitKey("t-key", testbed.DerivedAES, testbed.KnownSecret(1)) })
	if info := w.CreateTransitKey(transit.KeySpec{Name: "t-key"}); !info.Imported || !info.Properties().Derived {
		t.Errorf("the loser did not get the winner's key: %+v", info)
	}
}

// Names of 128 characters work in both APIs, and do not lengthen key IDs.
func TestWideNames(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	w.App = w.NewTransitManager("manager", "_")
	long := "_" + strings.Repeat("Ab.c_-1", 18)
	w.NewContext(w.Tenant, contexts.ContextSpec{Name: long + "N"})
	w.Check(testbed.Second(w.Engine.NamedKeys.CreateKey(t.Context(), w.Owner(), namedkeys.KeySpec{Name: long + "K", Context: long + "N", Algorithm: "Ed25519"})))
	w.CreateTransitKey(transit.KeySpec{Name: long + "n"})
	w.Check(testbed.Second(w.TransitDecrypt(w.TransitSealed(transit.Request{Key: long + "n"}))))
	sealed := w.MustEncrypt(long+"N", "p", "")
	if out, err := w.Decrypt(long+"N", sealed.Ciphertext, ""); err != nil || string(out.Plaintext) != "p" || len(sealed.KeyID) > 85 {
		t.Errorf("key %s: %v", sealed.KeyID, err)
	}
	if names := transitKeyNames(w, w.Call()); !slices.Equal(names, []string{long + "K", long + "N", long + "n"}) {
		t.Errorf("listed %v", names)
	}
}

func TestTransitKeyConfig(t *testing.T) {
	t.Parallel()
	defer testbed.ExpectValues(t, "transit.configure")
	w := testbed.NewTransitKeyFixture(t)
	for _, kind := range []entity.TransitType{entity.TransitAES256, entity.TransitEd25519} {
		name := "t-" + string(kind)
		w.CreateTransitKey(transit.KeySpec{Name: name, Type: kind})
		w.Check(testbed.Second(w.Engine.Transit.RotateKey(t.Context(), w.Call(), name)))
		var info transit.KeyInfo
		var err error
		records := testbed.MainRecords(w.Records(func() {
			info, err = w.ConfigureTransitKey(name, transit.KeyConfig{MinDecryptionVersion: new(uint32(2)), RotationPeriod: new(25 * time.Hour)})
		}))
		if err != nil || info.Minimum() != 2 || info.RotationPeriod() != 25*time.Hour || len(info.Versions) != 1 {
			t.Fatalf("%s: got %+v, %v, want minimum version 2, a 25h rotation period and 1 version", kind, info, err)
		}
		if len(records) != 2 || records[1].Action != "transit.configure" || records[1].Result != audit.Success || len(records[1].Changes) == 0 {
			t.Errorf("%s: recorded %+v", kind, records)
		}
		if info, err = w.ConfigureTransitKey(name, transit.KeyConfig{MinDecryptionVersion: new(uint32(1))}); err != nil || info.Minimum() != 1 {
			t.Fatalf("%s: the application cannot lower its own minimum: %v", kind, err)
		}
		if kind.Symmetric() {
			w.Check(testbed.Second(w.Engine.KeyVersions.SetContextMinimum(t.Context(), w.Owner(), name, 2)))
		} else {
			w.Check(testbed.Second(w.Engine.KeyVersions.SetKeyMinimum(t.Context(), w.Owner(), name, 2)))
		}
		for minimum, want := range map[uint32]fault.Kind{0: fault.Forbidden, 1: fault.Forbidden, 3: fault.Malformed} {
			_, err := w.ConfigureTransitKey(name, transit.KeyConfig{MinDecryptionVersion: &minimum, DeletionAllowed: new(true)})
			testbed.WantError(t, err, want, "min_decryption_version")
		}
		testbed.WantError(t, w.Engine.Transit.DeleteKey(t.Context(), w.Call(), name), fault.KeyState, "deletion_allowed")
	}
	w.Clock.Add(int64(25*time.Hour + time.Minute))
	w.MustRunTasks()
	for _, name := range transitKeyNames(w, w.Call()) {
		if info, err := w.Engine.Transit.ReadKey(t.Context(), w.Call(), name); err != nil || info.Latest() != 3 {
			t.Errorf("%s was not rotated: %v", name, err)
		}
	}
}

func TestTransitKeyTrim(t *testing.T) {
	t.Parallel()
	defer testbed.ExpectValues(t, "transit.trim")
	for _, kind := range []entity.TransitType{entity.TransitAES256, entity.TransitEd25519} {
		w := testbed.NewTransitKeyFixture(t)
		ctx, e := t.Context(), w.Engine
		configure := func(decryption, encryption uint32) error {
			return testbed.Second(w.ConfigureTransitKey("t-key", transit.KeyConfig{MinDecryptionVersion: &decryption, MinEncryptionVersion: &encryption}))
		}
		trim := func(oldest uint32) error { return testbed.Second(e.Transit.TrimKey(ctx, w.Call(), "t-key", oldest)) }
		first := w.CreateTransitKey(transit.KeySpec{Name: "t-key", Type: kind})
		for range 3 {
			w.Check(testbed.Second(e.Transit.RotateKey(ctx, w.Call(), "t-key")))
		}
		testbed.WantError(t, trim(1), fault.Malformed, "requires min_encryption_version")
		testbed.WantError(t, configure(1, 5), fault.Malformed, "at most 4")
		testbed.WantError(t, configure(3, 2), fault.Malformed, "at least 3")
		w.Check(configure(3, 4))
		testbed.WantError(t, trim(4), fault.Malformed, "at most 3")
		if info, err := e.Transit.TrimKey(ctx, w.Call(), "t-key", 2); err != nil || info.Available != 2 || info.MinEncryption() != 4 {
			t.Fatalf("%s: got %+v, %v, want Available = 2 and MinEncryption = 4", kind, info, err)
		}
		for _, err := range []error{trim(1), configure(1, 4), configure(3, 0)} {
			testbed.WantError(t, err, fault.Malformed, "at least 2")
		}
		w.Clock.Add(int64(6 * testbed.Day))
		w.MustRunTasks()
		w.Check(testbed.Second(e.KeyVersions.CancelDestruction(ctx, w.UserNamed("ada", entity.Admin), first.ActiveKey(), "")))
		w.Check(configure(1, 0))

		w.Check(configure(3, 3))
		w.BeforeNext(func() { w.SetSettings(testbed.RequireApprovers(entity.ActionDestroyKey, 1)) })
		testbed.WantError(t, trim(3), fault.Forbidden, "approval") // rejected at apply time
		testbed.WantError(t, trim(3), fault.Forbidden, "cryptoserve key destroy")
	}
}

func TestTransitKeyDeletion(t *testing.T) {
	t.Parallel()
	defer testbed.ExpectValues(t, "transit.delete")
	w := testbed.NewTransitKeyFixture(t)
	ctx, e := t.Context(), w.Engine
	w.StoreTransitKey("t-aes", testbed.PlainAES, testbed.KnownSecret(1), testbed.KnownSecret(2))
	w.CreateTransitKey(transit.KeySpec{Name: "t-ed", Type: entity.TransitEd25519})
	kept := w.CreateTransitKey(transit.KeySpec{Name: "t-kept"})
	sealed := w.TransitSealed(transit.Request{Key: "t-kept"})
	for _, name := range transitKeyNames(w, w.Call()) {
		w.Check(testbed.Second(w.ConfigureTransitKey(name, transit.KeyConfig{DeletionAllowed: new(true)})))
		w.Check(e.Transit.DeleteKey(ctx, w.Call(), name))
		for _, err := range []error{
			testbed.Second(e.Transit.ReadKey(ctx, w.Call(), name)), testbed.Second(e.Transit.RotateKey(ctx, w.Call(), name)), e.Transit.DeleteKey(ctx, w.Call(), name),
		} {
			if !errors.Is(err, transit.ErrNoKey) {
				t.Errorf("%s after its deletion: %v", name, err)
			}
		}
		testbed.WantError(t, testbed.Second(e.Contexts.RotateContext(ctx, w.Owner(), name)), fault.KeyState, "deleted")
	}
	testbed.WantError(t, testbed.Second(w.TransitDecrypt(sealed)), fault.NotFound, "not found")

	w.Clock.Add(int64(6 * testbed.Day))
	w.MustRunTasks()
	w.Check(testbed.Second(e.KeyVersions.CancelDestruction(ctx, w.UserNamed("ada", entity.Admin), kept.ActiveKey(), "")))
	w.Clock.Add(int64(2 * testbed.Day))
	w.MustRunTasks()
	w.Check(testbed.Second(w.TransitDecrypt(sealed)))
	if names := transitKeyNames(w, w.Call()); !slices.Equal(names, []string{"t-kept"}) {
		t.Errorf("listed %v", names)
	}
	for _, v := range w.Store.View().Tenant(w.Tenant).Versions() {
		// The records of an imported key stay, so that a repeated migration does not bring it back.
		if v.Context == "t-ed" || (v.Context == "t-aes") != (v.State == keys.Destroyed) {
			t.Errorf("%s is %s", v.ID, v.State)
		}
	}
	w.CreateTransitKey(transit.KeySpec{Name: "t-ed"})
	w.CreateTransitKey(transit.KeySpec{Name: "t-aes"})
}

// An application cannot bypass dual control, or undo what an administrator decided.
func TestTransitManagerIsNoAdministrator(t *testing.T) {
	t.Parallel()
	w := testbed.NewTransitKeyFixture(t)
	ctx, e := t.Context(), w.Engine
	w.NewContext(w.Tenant, contexts.ContextSpec{Name: "t-native", RotationDays: new(uint16(30))})
	for _, in := range []transit.KeyConfig{{DeletionAllowed: new(true)}, {RotationPeriod: new(time.Duration(0))}} {
		testbed.WantError(t, testbed.Second(w.ConfigureTransitKey("t-native", in)), fault.Forbidden, "native API")
	}
	testbed.WantError(t, e.Transit.DeleteKey(ctx, w.Call(), "t-native"), fault.Forbidden, "native API")

	first := w.CreateTransitKey(transit.KeySpec{Name: "t-key"})
	w.Check(testbed.Second(w.ConfigureTransitKey("t-key", transit.KeyConfig{DeletionAllowed: new(true)})))
	w.Check(testbed.Second(e.KeyVersions.SuspendVersion(ctx, w.Owner(), first.ActiveKey(), "")))
	testbed.WantError(t, testbed.Second(e.Transit.RotateKey(ctx, w.Call(), "t-key")), fault.KeyState, "suspended")
	w.Rotate("t-key")
	testbed.WantError(t, e.Transit.DeleteKey(ctx, w.Call(), "t-key"), fault.KeyState, "version 1 of the key is suspended")
	w.Check(testbed.Second(e.KeyVersions.ResumeVersion(ctx, w.Owner(), first.ActiveKey(), "")))
	w.Check(testbed.Second(e.Contexts.SetContextDisabled(ctx, w.Owner(), "t-key", true)))
	testbed.WantError(t, e.Transit.DeleteKey(ctx, w.Call(), "t-key"), fault.KeyState, "disabled")
	w.Check(testbed.Second(e.Contexts.SetContextDisabled(ctx, w.Owner(), "t-key", false)))

	w.UserNamed("ada", entity.Admin)
	w.BeforeNext(func() { w.SetSettings(testbed.RequireApprovers(entity.ActionDestroyKey, 1)) })
	testbed.WantError(t, e.Transit.DeleteKey(ctx, w.Call(), "t-key"), fault.Forbidden, "approval") // rejected at apply time
	testbed.WantError(t, e.Transit.DeleteKey(ctx, w.Call(), "t-key"), fault.Forbidden, "cryptoserve key destroy")
}

// A named key is authorized by its context, and a denial does not reveal that it exists.
func TestNativeKeysAsTransitKeys(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	ctx, e := t.Context(), w.Engine
	outsider := testbed.CallOf(testbed.Subject(w.NewTransitManager("outsider", "other-")))
	before := testbed.Second(e.Transit.ReadKey(ctx, outsider, "t-signer"))
	w.Check(testbed.Second(e.NamedKeys.CreateKey(ctx, w.Owner(), namedkeys.KeySpec{Name: "t-signer", Context: "user-pii", Algorithm: "ECDSA-P256"})))
	if after := testbed.Second(e.Transit.ReadKey(ctx, testbed.CallOf(outsider.Subject), "t-signer")); !errors.Is(after, fault.Forbidden) || after.Error() != before.Error() {
		t.Errorf("denied with %v, and with %v before the key existed", after, before)
	}
	if info, err := e.Transit.ReadKey(ctx, w.Call(), "t-signer"); err != nil || info.Type != "ecdsa-p256" || len(info.Versions[0].Public) == 0 {
		t.Errorf("read %+v, %v", info, err)
	}
	if names := transitKeyNames(w, w.Call()); !slices.Equal(names, []string{"legacy", "payment-data", "t-signer", "user-pii"}) {
		t.Errorf("listed %v", names)
	}
	testbed.WantError(t, testbed.Second(e.Transit.RotateKey(ctx, w.Call(), "t-signer")), fault.Forbidden, "transit.rotate")
	w.App = w.NewTransitManager("manager", "t-")
	for _, err := range []error{
		testbed.Second(e.Transit.ReadKey(ctx, w.Call(), "t-signer")), testbed.Second(e.Transit.RotateKey(ctx, w.Call(), "t-signer")),
		testbed.Second(e.Transit.CreateKey(ctx, w.Call(), transit.KeySpec{Name: "t-signer"})),
	} {
		testbed.WantError(t, err, fault.Forbidden, `"t-signer"`)
	}
}

func TestForbiddingTheTransitFormat(t *testing.T) {
	t.Parallel()
	w := testbed.NewTransitKeyFixture(t)
	ctx, e := t.Context(), w.Engine
	w.CreateTransitKey(transit.KeySpec{Name: "t-old"})
	w.CreateTransitKey(transit.KeySpec{Name: "t-derived", Derived: true})
	old := w.TransitSealed(transit.Request{Key: "t-old"})
	w.SetSettings(func(s *entity.Settings) { s.ForbidTransitFormat = true })
	w.Check(testbed.Second(e.Tenants.ChangeSettings(ctx, w.Owner(), w.Settings(func(s *entity.Settings) { s.ForbidTransitFormat = false }), "",
		tenants.OmittedTransitFormat)))

	testbed.WantError(t, testbed.Second(e.Transit.CreateKey(ctx, w.Call(), transit.KeySpec{Name: "t-new", Derived: true})),
		fault.AlgorithmDisallowed, "forbid_transit_format")
	w.CreateTransitKey(transit.KeySpec{Name: "t-new"})
	for name, format := range map[string]uint8{"t-old": 4, "t-new": 4, "t-derived": entity.FormatTransit} {
		if info, err := e.Transit.RotateKey(ctx, w.Call(), name); err != nil || info.Context.Format != format {
			t.Errorf("%s after a rotation: %+v, %v", name, info.Context, err)
		}
	}
	rewrapped, err := e.Transit.Rewrap(ctx, w.Call(), &old)
	w.Check(err)
	if out, err := w.TransitDecrypt(transit.Request{Key: "t-old", Data: rewrapped.Data}); err != nil || !bytes.Equal(out.Data, []byte("p")) {
		t.Errorf("decrypted %q, %v", out.Data, err)
	}
	for _, k := range (inventory.Tenant{TenantView: w.Store.View().Tenant(w.Tenant)}).Keys("") {
		if k.TransitFormat != (k.Name == "t-derived" || k.Name == "t-old" && k.Version == 1) {
			t.Errorf("the inventory lists %+v", k)
		}
	}
}

// The native API can keep the transit format or leave it, but never select it.
func TestNativeAPICannotSelectTheTransitFormat(t *testing.T) {
	t.Parallel()
	w := testbed.NewTransitKeyFixture(t)
	w.CreateTransitKey(transit.KeySpec{Name: "t-key"})
	w.CreateTransitKey(transit.KeySpec{Name: "t-derived", Derived: true})
	change := func(name string, spec contexts.ContextSpec) error {
		revision := w.Store.View().Tenant(w.Tenant).Context(name).Revision
		return testbed.Second(w.Engine.Contexts.ChangeContext(t.Context(), w.Owner(), name, contexts.ContextChange{ContextSpec: spec, Revision: revision}))
	}
	transitKey := contexts.ContextSpec{Name: "native", Format: entity.FormatTransit, Description: "changed"}
	wantBadField(t, testbed.Second(w.Engine.Contexts.CreateContext(t.Context(), w.Owner(), transitKey)), "format")
	w.Check(change("t-key", transitKey))
	old := w.TransitSealed(transit.Request{Key: "t-key"})
	testbed.WantError(t, change("t-key", contexts.ContextSpec{Algorithm: algs.AES128GCM}), fault.Malformed, "switch to format 4")
	testbed.WantError(t, change("t-derived", contexts.ContextSpec{Format: 4}), fault.Malformed, "derived")
	w.Check(change("t-key", contexts.ContextSpec{Format: 4, Algorithm: algs.AES256GCMSIV}))
	w.Check(testbed.Second(w.TransitDecrypt(old)))
	wantBadField(t, change("t-key", transitKey), "format")
}

func TestFIPSCheckFindsTransitKeys(t *testing.T) {
	t.Parallel()
	w := testbed.NewTransitKeyFixture(t)
	w.StoreTransitKey("t-chacha", entity.TransitKey{Type: entity.TransitChaCha20}, testbed.KnownSecret(1))
	w.StoreTransitKey("t-convergent", testbed.ConvergentAES, testbed.KnownSecret(1))
	w.StoreTransitKey("t-derived", testbed.DerivedAES, testbed.KnownSecret(1))
	checker := inventory.Checker{Tenant: inventory.Tenant{TenantView: w.Store.View().Tenant(w.Tenant)}, Policy: algs.Policy{Mode: algs.Enabled}}
	issues := checker.Stored()
	if len(issues) != 2 || !strings.Contains(issues[0].Fix, "--format 4") || !strings.Contains(issues[1].Problem, "convergent") {
		t.Errorf("found %+v", issues)
	}
}

func wantBadField(t *testing.T, err error, name string) {
	t.Helper()
	f, ok := errors.AsType[*fault.Error](err)
	if !ok || f.Kind != fault.Malformed || len(f.Fields) != 1 || f.Fields[0].Name != name {
		t.Errorf("got %v, want Malformed for field %s", err, name)
	}
}
