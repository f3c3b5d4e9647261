package engine_test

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
	"cryptoserve/engine/derive"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/iam"
	"cryptoserve/engine/inventory"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/usecase"
)

// newTransitManager returns an application that may manage and use every name with the prefix.
func (w *fixture) newTransitManager(name, prefix string) *entity.Application {
	w.t.Helper()
	app, err := w.engine.CreateApplication(w.t.Context(), w.appliance(w.tenant), iam.ApplicationSpec{
		Name: name, PrefixGrants: []entity.PrefixGrant{{Prefix: prefix, Encrypt: true, Decrypt: true, Manage: true, MaxKeys: 100}},
	})
	w.check(err)
	return app
}

func newTransitKeyFixture(t *testing.T, options ...option) *fixture {
	t.Helper()
	w := newFixture(t, options...)
	w.app = w.newTransitManager("manager", "t-")
	return w
}

func (w *fixture) createTransitKey(spec engine.TransitKeySpec) engine.TransitKeyInfo {
	w.t.Helper()
	info, err := w.engine.CreateTransitKey(w.t.Context(), w.call(), spec)
	w.check(err)
	return info
}

func (w *fixture) configureTransitKey(name string, in engine.TransitKeyConfig) (engine.TransitKeyInfo, error) {
	return w.engine.ConfigureTransitKey(w.t.Context(), w.call(), name, in)
}

func (w *fixture) transitKeyNames(c *usecase.Call) (names []string) {
	w.t.Helper()
	list, err := w.engine.ListTransitKeys(w.t.Context(), c, usecase.Range{})
	w.check(err)
	for name := range list {
		names = append(names, name)
	}
	return names
}

// Each version, whether an application or an administrator created it, has its own key and HMAC key.
func TestTransitKeysAreCreatedAndRotated(t *testing.T) {
	t.Parallel()
	defer expectValues(t, "transit.create")
	defer expectValues(t, "transit.rotate")
	w := newTransitKeyFixture(t)
	ctx, e := t.Context(), w.engine
	seen := map[string]bool{}
	for kind, size := range map[entity.TransitType]int{
		entity.TransitAES128: 16, entity.TransitAES256: 32, entity.TransitChaCha20: 32,
		entity.TransitEd25519: 0, entity.TransitECDSAP256: 0, entity.TransitHMAC: 48,
	} {
		name := "t-" + string(kind)
		w.createTransitKey(engine.TransitKeySpec{Name: name, Type: kind, KeyBytes: 48})
		w.check(second(e.RotateTransitKey(ctx, w.call(), name)))
		if kind.Symmetric() {
			w.rotate(name)
		} else {
			w.check(second(e.RotateKey(ctx, w.owner(), name)))
		}
		info := w.createTransitKey(engine.TransitKeySpec{Name: name, Derived: true}) // exists, so nothing changes
		if info.Type != string(kind) || info.Latest() != 3 || len(info.Versions) != 3 || info.Properties().Derived ||
			info.Encrypts != kind.Symmetric() || info.Signs != (size == 0) {
			t.Fatalf("%s: %+v", kind, info)
		}
		for i, v := range info.Versions {
			key, err := derive.Material(ctx, w.hsm, v)
			w.check(err)
			tag, err := e.TransitHMAC(ctx, w.call(), &engine.TransitHMACRequest{Key: name, Version: v.Number})
			w.check(err)
			material := []string{string(key.Reveal()), string(tag.Data[len("vault:v1:"):])}
			if kind != entity.TransitHMAC {
				hmacKey, err := derive.HMACKey(ctx, w.hsm, v)
				w.check(err)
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
	w := newTransitKeyFixture(t, func(c *engine.Config) { c.FIPS = algs.Enabled })
	for _, c := range []struct {
		spec engine.TransitKeySpec
		kind fault.Kind
		text string
	}{
		{engine.TransitKeySpec{Name: "other"}, fault.Forbidden, "transit.create"},
		{engine.TransitKeySpec{Name: "t-a b"}, fault.Malformed, "name"},
		{engine.TransitKeySpec{Name: "t-" + strings.Repeat("a", 127)}, fault.Malformed, "name"},
		{engine.TransitKeySpec{Type: "des"}, fault.Malformed, "aes256-gcm96"},
		{engine.TransitKeySpec{Convergent: true}, fault.Malformed, "set derived"},
		{engine.TransitKeySpec{Type: entity.TransitEd25519, Derived: true, Convergent: true}, fault.Malformed, "ed25519"},
		{engine.TransitKeySpec{Type: entity.TransitHMAC, KeyBytes: 31}, fault.Malformed, "key_size"},
		{engine.TransitKeySpec{Type: entity.TransitHMAC, KeyBytes: 1<<16 + 32}, fault.Malformed, "key_size"},
		{engine.TransitKeySpec{RotationPeriod: -time.Hour}, fault.Malformed, "auto_rotate_period"},
		{engine.TransitKeySpec{Type: entity.TransitChaCha20}, fault.AlgorithmNotApproved, "ChaCha20"},
		{engine.TransitKeySpec{Derived: true, Convergent: true}, fault.AlgorithmNotApproved, "convergent"},
	} {
		if c.spec.Name == "" {
			c.spec.Name = "t-key"
		}
		wantError(t, second(w.engine.CreateTransitKey(t.Context(), w.call(), c.spec)), c.kind, c.text)
	}
	if names := w.transitKeyNames(w.call()); len(names) != 0 {
		t.Errorf("created %v", names)
	}
}

func TestTransitKeyCreationRace(t *testing.T) {
	t.Parallel()
	w := newTransitKeyFixture(t)
	w.beforeNext(func() { w.storeTransitKey("t-key", derivedAES, knownSecret(1)) })
	if info := w.createTransitKey(engine.TransitKeySpec{Name: "t-key"}); !info.Imported || !info.Properties().Derived {
		t.Errorf("the loser did not get the winner's key: %+v", info)
	}
}

// Names of 128 characters work in both APIs, and do not lengthen key IDs.
func TestWideNames(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	w.app = w.newTransitManager("manager", "_")
	long := "_" + strings.Repeat("Ab.c_-1", 18)
	w.newContext(w.tenant, engine.ContextSpec{Name: long + "N"})
	w.check(second(w.engine.CreateKey(t.Context(), w.owner(), engine.KeySpec{Name: long + "K", Context: long + "N", Algorithm: "Ed25519"})))
	w.createTransitKey(engine.TransitKeySpec{Name: long + "n"})
	w.check(second(w.transitDecrypt(w.transitSealed(engine.TransitRequest{Key: long + "n"}))))
	sealed := w.mustEncrypt(long+"N", "p", "")
	if out, err := w.decrypt(long+"N", sealed.Ciphertext, ""); err != nil || string(out.Plaintext) != "p" || len(sealed.KeyID) > 85 {
		t.Errorf("key %s: %v", sealed.KeyID, err)
	}
	if names := w.transitKeyNames(w.call()); !slices.Equal(names, []string{long + "K", long + "N", long + "n"}) {
		t.Errorf("listed %v", names)
	}
}

func TestTransitRecordsNeedVersion4(t *testing.T) {
	t.Parallel()
	w := newFixture(t, unfinalized)
	ctx, e := t.Context(), w.engine
	for _, err := range []error{
		second(e.CreateKey(ctx, w.owner(), engine.KeySpec{Name: "Upper", Context: "user-pii", Algorithm: "Ed25519"})),
		second(e.CreateKey(ctx, w.owner(), engine.KeySpec{Name: "both", Context: "user-pii", Algorithm: "RSA-2048"})),
		second(e.CreateContext(ctx, w.owner(), engine.ContextSpec{Name: strings.Repeat("a", 65)})),
		second(e.ChangeSettings(ctx, w.owner(), entity.Settings{ForbidTransitFormat: true}, "")),
	} {
		wantError(t, err, fault.Conflict, "finalise 4")
	}
}

func TestTransitKeyConfig(t *testing.T) {
	t.Parallel()
	defer expectValues(t, "transit.configure")
	w := newTransitKeyFixture(t)
	for _, kind := range []entity.TransitType{entity.TransitAES256, entity.TransitEd25519} {
		name := "t-" + string(kind)
		w.createTransitKey(engine.TransitKeySpec{Name: name, Type: kind})
		w.check(second(w.engine.RotateTransitKey(t.Context(), w.call(), name)))
		var info engine.TransitKeyInfo
		var err error
		records := mainRecords(w.records(func() {
			info, err = w.configureTransitKey(name, engine.TransitKeyConfig{MinDecryptionVersion: new(uint32(2)), RotationPeriod: new(25 * time.Hour)})
		}))
		if err != nil || info.Minimum() != 2 || info.RotationPeriod() != 25*time.Hour || len(info.Versions) != 1 {
			t.Fatalf("%s: %+v, %v", kind, info, err)
		}
		if len(records) != 2 || records[1].Action != "transit.configure" || records[1].Result != audit.Success || len(records[1].Changes) == 0 {
			t.Errorf("%s: recorded %+v", kind, records)
		}
		if info, err = w.configureTransitKey(name, engine.TransitKeyConfig{MinDecryptionVersion: new(uint32(1))}); err != nil || info.Minimum() != 1 {
			t.Fatalf("%s: the application cannot lower its own minimum: %v", kind, err)
		}
		if kind.Symmetric() {
			w.check(w.engine.SetContextMinimum(t.Context(), w.owner(), name, 2))
		} else {
			w.check(w.engine.SetKeyMinimum(t.Context(), w.owner(), name, 2))
		}
		for minimum, want := range map[uint32]fault.Kind{0: fault.Forbidden, 1: fault.Forbidden, 3: fault.Malformed} {
			_, err := w.configureTransitKey(name, engine.TransitKeyConfig{MinDecryptionVersion: &minimum, DeletionAllowed: new(true)})
			wantError(t, err, want, "min_decryption_version")
		}
		wantError(t, w.engine.DeleteTransitKey(t.Context(), w.call(), name), fault.KeyState, "deletion_allowed")
	}
	w.clock.Add(int64(25*time.Hour + time.Minute))
	w.mustRunTasks()
	for _, name := range w.transitKeyNames(w.call()) {
		if info, err := w.engine.ReadTransitKey(t.Context(), w.call(), name); err != nil || info.Latest() != 3 {
			t.Errorf("%s was not rotated: %v", name, err)
		}
	}
}

func TestTransitKeyTrim(t *testing.T) {
	t.Parallel()
	defer expectValues(t, "transit.trim")
	for _, kind := range []entity.TransitType{entity.TransitAES256, entity.TransitEd25519} {
		w := newTransitKeyFixture(t)
		ctx, e := t.Context(), w.engine
		configure := func(decryption, encryption uint32) error {
			return second(w.configureTransitKey("t-key", engine.TransitKeyConfig{MinDecryptionVersion: &decryption, MinEncryptionVersion: &encryption}))
		}
		trim := func(oldest uint32) error { return second(e.TrimTransitKey(ctx, w.call(), "t-key", oldest)) }
		first := w.createTransitKey(engine.TransitKeySpec{Name: "t-key", Type: kind})
		for range 3 {
			w.check(second(e.RotateTransitKey(ctx, w.call(), "t-key")))
		}
		wantError(t, trim(1), fault.Malformed, "requires min_encryption_version")
		wantError(t, configure(1, 5), fault.Malformed, "at most 4")
		wantError(t, configure(3, 2), fault.Malformed, "at least 3")
		w.check(configure(3, 4))
		wantError(t, trim(4), fault.Malformed, "at most 3")
		if info, err := e.TrimTransitKey(ctx, w.call(), "t-key", 2); err != nil || info.Available != 2 || info.MinEncryption() != 4 {
			t.Fatalf("%s: %+v, %v", kind, info, err)
		}
		for _, err := range []error{trim(1), configure(1, 4), configure(3, 0)} {
			wantError(t, err, fault.Malformed, "at least 2")
		}
		w.clock.Add(int64(6 * day))
		w.mustRunTasks()
		w.check(second(e.CancelDestruction(ctx, w.userNamed("ada", entity.Admin), first.ActiveKey(), "")))
		w.check(configure(1, 0))

		w.check(configure(3, 3))
		w.beforeNext(func() { w.setSettings(requireApprovers(entity.ActionDestroyKey, 1)) })
		wantError(t, trim(3), fault.Forbidden, "approval") // rejected at apply time
		wantError(t, trim(3), fault.Forbidden, "cryptoserve key destroy")
	}
}

func TestTransitKeyDeletion(t *testing.T) {
	t.Parallel()
	defer expectValues(t, "transit.delete")
	w := newTransitKeyFixture(t)
	ctx, e := t.Context(), w.engine
	w.storeTransitKey("t-aes", plainAES, knownSecret(1), knownSecret(2))
	w.createTransitKey(engine.TransitKeySpec{Name: "t-ed", Type: entity.TransitEd25519})
	kept := w.createTransitKey(engine.TransitKeySpec{Name: "t-kept"})
	sealed := w.transitSealed(engine.TransitRequest{Key: "t-kept"})
	for _, name := range w.transitKeyNames(w.call()) {
		w.check(second(w.configureTransitKey(name, engine.TransitKeyConfig{DeletionAllowed: new(true)})))
		w.check(e.DeleteTransitKey(ctx, w.call(), name))
		for _, err := range []error{
			second(e.ReadTransitKey(ctx, w.call(), name)), second(e.RotateTransitKey(ctx, w.call(), name)), e.DeleteTransitKey(ctx, w.call(), name),
		} {
			if !errors.Is(err, engine.ErrNoTransitKey) {
				t.Errorf("%s after its deletion: %v", name, err)
			}
		}
		wantError(t, second(e.RotateContext(ctx, w.owner(), name)), fault.KeyState, "deleted")
	}
	wantError(t, second(w.transitDecrypt(sealed)), fault.NotFound, "not found")

	w.clock.Add(int64(6 * day))
	w.mustRunTasks()
	w.check(second(e.CancelDestruction(ctx, w.userNamed("ada", entity.Admin), kept.ActiveKey(), "")))
	w.clock.Add(int64(2 * day))
	w.mustRunTasks()
	w.check(second(w.transitDecrypt(sealed)))
	if names := w.transitKeyNames(w.call()); !slices.Equal(names, []string{"t-kept"}) {
		t.Errorf("listed %v", names)
	}
	for _, v := range w.store.View().Tenant(w.tenant).Versions() {
		if v.Context == "t-aes" || v.Context == "t-ed" || v.State == keys.Destroyed {
			t.Errorf("%s is %s", v.ID, v.State)
		}
	}
	w.createTransitKey(engine.TransitKeySpec{Name: "t-ed"})
}

// An application cannot bypass dual control, or undo what an administrator decided.
func TestTransitManagerIsNoAdministrator(t *testing.T) {
	t.Parallel()
	w := newTransitKeyFixture(t)
	ctx, e := t.Context(), w.engine
	w.newContext(w.tenant, engine.ContextSpec{Name: "t-native", RotationDays: new(uint16(30))})
	for _, in := range []engine.TransitKeyConfig{{DeletionAllowed: new(true)}, {RotationPeriod: new(time.Duration(0))}} {
		wantError(t, second(w.configureTransitKey("t-native", in)), fault.Forbidden, "native API")
	}
	wantError(t, e.DeleteTransitKey(ctx, w.call(), "t-native"), fault.Forbidden, "native API")

	first := w.createTransitKey(engine.TransitKeySpec{Name: "t-key"})
	w.check(second(w.configureTransitKey("t-key", engine.TransitKeyConfig{DeletionAllowed: new(true)})))
	w.check(second(e.SuspendVersion(ctx, w.owner(), first.ActiveKey(), "")))
	wantError(t, second(e.RotateTransitKey(ctx, w.call(), "t-key")), fault.KeyState, "suspended")
	w.rotate("t-key")
	wantError(t, e.DeleteTransitKey(ctx, w.call(), "t-key"), fault.KeyState, "version 1 of the key is suspended")
	w.check(second(e.ResumeVersion(ctx, w.owner(), first.ActiveKey(), "")))
	w.check(second(e.SetContextDisabled(ctx, w.owner(), "t-key", true)))
	wantError(t, e.DeleteTransitKey(ctx, w.call(), "t-key"), fault.KeyState, "disabled")
	w.check(second(e.SetContextDisabled(ctx, w.owner(), "t-key", false)))

	w.userNamed("ada", entity.Admin)
	w.beforeNext(func() { w.setSettings(requireApprovers(entity.ActionDestroyKey, 1)) })
	wantError(t, e.DeleteTransitKey(ctx, w.call(), "t-key"), fault.Forbidden, "approval") // rejected at apply time
	wantError(t, e.DeleteTransitKey(ctx, w.call(), "t-key"), fault.Forbidden, "cryptoserve key destroy")
}

// A named key is authorized by its context, and a denial does not reveal that it exists.
func TestNativeKeysAsTransitKeys(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	ctx, e := t.Context(), w.engine
	outsider := callOf(subject(w.newTransitManager("outsider", "other-")))
	before := second(e.ReadTransitKey(ctx, outsider, "t-signer"))
	w.check(second(e.CreateKey(ctx, w.owner(), engine.KeySpec{Name: "t-signer", Context: "user-pii", Algorithm: "ECDSA-P256"})))
	if after := second(e.ReadTransitKey(ctx, callOf(outsider.Subject), "t-signer")); !errors.Is(after, fault.Forbidden) || after.Error() != before.Error() {
		t.Errorf("denied with %v, and with %v before the key existed", after, before)
	}
	if info, err := e.ReadTransitKey(ctx, w.call(), "t-signer"); err != nil || info.Type != "ecdsa-p256" || len(info.Versions[0].Public) == 0 {
		t.Errorf("read %+v, %v", info, err)
	}
	if names := w.transitKeyNames(w.call()); !slices.Equal(names, []string{"legacy", "payment-data", "t-signer", "user-pii"}) {
		t.Errorf("listed %v", names)
	}
	wantError(t, second(e.RotateTransitKey(ctx, w.call(), "t-signer")), fault.Forbidden, "transit.rotate")
	w.app = w.newTransitManager("manager", "t-")
	for _, err := range []error{
		second(e.ReadTransitKey(ctx, w.call(), "t-signer")), second(e.RotateTransitKey(ctx, w.call(), "t-signer")),
		second(e.CreateTransitKey(ctx, w.call(), engine.TransitKeySpec{Name: "t-signer"})),
	} {
		wantError(t, err, fault.Forbidden, `"t-signer"`)
	}
}

func TestForbiddingTheTransitFormat(t *testing.T) {
	t.Parallel()
	w := newTransitKeyFixture(t)
	ctx, e := t.Context(), w.engine
	w.createTransitKey(engine.TransitKeySpec{Name: "t-old"})
	w.createTransitKey(engine.TransitKeySpec{Name: "t-derived", Derived: true})
	old := w.transitSealed(engine.TransitRequest{Key: "t-old"})
	w.setSettings(func(s *entity.Settings) { s.ForbidTransitFormat = true })
	w.check(second(e.ChangeSettings(ctx, w.owner(), w.settings(func(s *entity.Settings) { s.ForbidTransitFormat = false }), "",
		iam.OmittedTransitFormat)))

	wantError(t, second(e.CreateTransitKey(ctx, w.call(), engine.TransitKeySpec{Name: "t-new", Derived: true})),
		fault.AlgorithmDisallowed, "forbid_transit_format")
	w.createTransitKey(engine.TransitKeySpec{Name: "t-new"})
	for name, format := range map[string]uint8{"t-old": 4, "t-new": 4, "t-derived": entity.FormatTransit} {
		if info, err := e.RotateTransitKey(ctx, w.call(), name); err != nil || info.Context.Format != format {
			t.Errorf("%s after a rotation: %+v, %v", name, info.Context, err)
		}
	}
	rewrapped, err := e.TransitRewrap(ctx, w.call(), &old)
	w.check(err)
	if out, err := w.transitDecrypt(engine.TransitRequest{Key: "t-old", Data: rewrapped.Data}); err != nil || !bytes.Equal(out.Data, []byte("p")) {
		t.Errorf("decrypted %q, %v", out.Data, err)
	}
	for _, k := range (inventory.Tenant{TenantView: w.store.View().Tenant(w.tenant)}).Keys("") {
		if k.TransitFormat != (k.Name == "t-derived" || k.Name == "t-old" && k.Version == 1) {
			t.Errorf("the inventory lists %+v", k)
		}
	}
}

// The native API can keep the transit format or leave it, but never select it.
func TestNativeAPICannotSelectTheTransitFormat(t *testing.T) {
	t.Parallel()
	w := newTransitKeyFixture(t)
	w.createTransitKey(engine.TransitKeySpec{Name: "t-key"})
	w.createTransitKey(engine.TransitKeySpec{Name: "t-derived", Derived: true})
	change := func(name string, spec engine.ContextSpec) error {
		revision := w.store.View().Tenant(w.tenant).Context(name).Revision
		return second(w.engine.ChangeContext(t.Context(), w.owner(), name, engine.ContextChange{ContextSpec: spec, Revision: revision}))
	}
	transit := engine.ContextSpec{Name: "native", Format: entity.FormatTransit, Description: "changed"}
	wantError(t, second(w.engine.CreateContext(t.Context(), w.owner(), transit)), fault.Malformed, "format")
	w.check(change("t-key", transit))
	old := w.transitSealed(engine.TransitRequest{Key: "t-key"})
	wantError(t, change("t-key", engine.ContextSpec{Algorithm: algs.AES128GCM}), fault.Malformed, "switch to format 4")
	wantError(t, change("t-derived", engine.ContextSpec{Format: 4}), fault.Malformed, "derived")
	w.check(change("t-key", engine.ContextSpec{Format: 4, Algorithm: algs.AES256GCMSIV}))
	w.check(second(w.transitDecrypt(old)))
	wantError(t, change("t-key", transit), fault.Malformed, "format")
}

func TestFIPSCheckFindsTransitKeys(t *testing.T) {
	t.Parallel()
	w := newTransitKeyFixture(t)
	w.storeTransitKey("t-chacha", entity.TransitKey{Type: entity.TransitChaCha20}, knownSecret(1))
	w.storeTransitKey("t-convergent", convergentAES, knownSecret(1))
	w.storeTransitKey("t-derived", derivedAES, knownSecret(1))
	checker := inventory.Checker{Tenant: inventory.Tenant{TenantView: w.store.View().Tenant(w.tenant)}, Policy: algs.Policy{Mode: algs.Enabled}}
	issues := checker.Stored()
	if len(issues) != 2 || !strings.Contains(issues[0].Fix, "--format 4") || !strings.Contains(issues[1].Problem, "convergent") {
		t.Errorf("found %+v", issues)
	}
}
