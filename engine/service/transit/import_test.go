package transit_test

import (
	"bytes"
	"errors"
	"testing"
	"time"

	"cryptoserve/engine"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/material/derive"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/contexts"
	"cryptoserve/engine/service/transit"
	"cryptoserve/tools/dev/testenv"
)

func newImportFixture(t *testing.T) testbed.ImportFixture {
	w := testbed.New(t)
	create, wrap := enginetest.HostImport(t, testbed.SharedHSM, w.Tenant, w.Now())
	w.Propose(create)
	return testbed.ImportFixture{Fixture: w, Wrap: wrap}
}

func TestTransitImportIsRepeatable(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for _, keyType := range []entity.TransitType{entity.TransitAES256, entity.TransitEd25519, entity.TransitHMAC} {
		t.Run(string(keyType), func(t *testing.T) {
			w := newImportFixture(t)
			in := w.Request("Orders_1", keyType, 3, 5)
			in.Minimum, in.DryRun = 4, true
			w.Imports(in, "{true [3 4 5] [] [] 4}")
			if w.Stored(in, 5) != nil {
				t.Fatal("the dry run stored a version")
			}
			in.DryRun = false
			w.Imports(in, "{true [3 4 5] [] [] 4}")
			in.Minimum = 5 // takes effect only together with new versions
			w.Imports(in, "{false [] [3 4 5] [] 4}")

			w.Propose(command.ScheduleDestruction{Tenant: w.Tenant, Key: w.Stored(in, 3).ID, At: w.Now().UnixMilli()})
			w.Imports(in, "{false [] [4 5] [3] 4}")
			w.MustRunTasks()
			later := w.Request("Orders_1", keyType, 2, 6)
			later.Minimum = 9
			w.Imports(later, "{false [6] [4 5] [2 3] 6}")

			w.MustRunTasks() // must not rotate the key, however old it is
			for n, want := range map[uint32]keys.State{3: keys.Destroyed, 4: keys.Deactivated, 5: keys.Deactivated, 6: keys.Active} {
				if v := w.Stored(in, n); v.State != want || !v.Imported || v.CreatedAt != testbed.ImportedAt.UnixMilli() {
					t.Errorf("version %d: state %v, imported %t, created at %d", n, v.State, v.Imported, v.CreatedAt)
				}
			}
			load, want := derive.HMACKey, testbed.ImportedBytes(106, 32)
			if keyType == entity.TransitHMAC {
				load, want = derive.Material, testbed.ImportedBytes(6, 38)
			}
			if got, err := load(t.Context(), testbed.SharedHSM, w.Stored(in, 6)); err != nil || !bytes.Equal(got.Reveal(), want) {
				t.Errorf("wrong HMAC key, or error %v", err)
			}
		})
	}
}

func TestTransitImportConflicts(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	w := newImportFixture(t)
	aes := func(first, last uint32) *transit.Import {
		return w.Request("orders", entity.TransitAES256, first, last)
	}
	w.Imports(aes(1, 2), "{true [1 2] [] [] 1}")

	in := aes(1, 3)
	in.Versions[0].WrappedKey = w.Wrap(testbed.ImportedBytes(9, 32))
	w.Rejects(in, fault.Conflict, "version 1 exists with different key material")
	in = aes(1, 3)
	in.Versions[1].WrappedHMACKey = w.Wrap(testbed.ImportedBytes(9, 32))
	w.Rejects(in, fault.Conflict, "version 2 exists with different key material")
	in = aes(1, 3)
	in.Derived = true
	w.Rejects(in, fault.Conflict, "a different transit key")
	w.Rejects(w.Request("orders", entity.TransitChaCha20, 1, 3), fault.Conflict, "a different transit key")
	w.Rejects(aes(3, 4), fault.Conflict, "no version in common")

	w.Rotate("orders")
	w.Imports(aes(1, 2), "{false [] [1 2] [] 1}")
	w.Rejects(aes(2, 4), fault.Conflict, "version 3 was generated on the appliance")

	w.NewContext(w.Tenant, contexts.ContextSpec{Name: "native"})
	w.Rejects(w.Request("native", entity.TransitAES256, 1, 1), fault.Conflict, "not a transit key")

	in = w.Request("deleted", entity.TransitAES256, 1, 1)
	in.DeletionAllowed = true
	w.Imports(in, "{true [1] [] [] 1}")
	w.Propose(command.DeleteTransitKey{Tenant: w.Tenant, Name: "deleted", At: w.Now().UnixMilli(), Wait: 1})
	in.KeepDeleted = true
	w.Rejects(in, fault.Conflict, "stays deleted")
	erased := w.Store.View().Tenant(w.Tenant).Context("deleted").ActiveKey
	w.Propose(command.DestroyVersion{Tenant: w.Tenant, Key: erased, At: w.Now().UnixMilli() + 1})
	w.Rejects(in, fault.Conflict, "stays deleted")
	in.KeepDeleted = false
	w.Imports(in, "{true [1] [] [] 1}")

	w.Imports(w.Request("cards", entity.TransitAES256, 1, 1), "{true [1] [] [] 1}")
	w.SetSettings(func(s *entity.Settings) { s.ForbidTransitFormat = true })
	w.Rejects(w.Request("cards", entity.TransitAES256, 1, 2), fault.AlgorithmDisallowed, "forbid_transit_format")
	w.Rejects(w.Request("new", entity.TransitAES256, 1, 1), fault.AlgorithmDisallowed, "forbid_transit_format")
	w.Imports(w.Request("signer", entity.TransitEd25519, 1, 1), "{true [1] [] [] 1}")
}

func TestImportedKeyStaysDeleted(t *testing.T) {
	t.Parallel()
	w := newImportFixture(t)
	w.App = w.NewTransitManager("manager", "t-")
	in := w.Request("t-key", entity.TransitAES256, 1, 1)
	in.KeepDeleted = true
	w.Imports(in, "{true [1] [] [] 1}")
	deleteTransitKey(w.Fixture, "t-key")
	namesake := w.CreateTransitKey(transit.KeySpec{Name: "t-key"}).ActiveKey()
	w.Rejects(in, fault.Conflict, "delete it if no data needs it")
	deleteTransitKey(w.Fixture, "t-key")
	due := w.Store.View().Tenant(w.Tenant).Version(namesake).DestroyAt
	w.Propose(command.DestroyVersion{Tenant: w.Tenant, Key: namesake, At: due})
	w.Rejects(in, fault.Conflict, "stays deleted")
	in.KeepDeleted = false
	w.Imports(in, "{true [1] [] [] 1}")
}

func TestIncompleteImportProtectsNothingBelowItsMinimum(t *testing.T) {
	t.Parallel()
	w := newImportFixture(t)
	w.App = w.NewTransitManager("manager", "t-")
	for name, keyType := range map[string]entity.TransitType{"t-aes": entity.TransitAES256, "t-ed": entity.TransitEd25519} {
		in := w.Request(name, keyType, 1, 2)
		in.Minimum = 3
		w.Imports(in, "{true [1 2] [] [] 2}")
		key, err := w.Engine.Transit.ReadKey(t.Context(), w.Call(), name)
		w.Check(err)
		if err := w.UseVersion(key, 2); !errors.Is(err, fault.KeyState) {
			t.Errorf("%s: got %v, want a key state error", name, err)
		}
		in = w.Request(name, keyType, 2, 3)
		in.Minimum = 3
		w.Imports(in, "{false [3] [2] [] 3}")
		w.Check(w.UseVersion(key, 3))
		if key, err = w.Engine.Transit.ReadKey(t.Context(), w.Call(), name); err != nil || key.MinEncryption() != 0 {
			t.Errorf("%s: got %v, or a min_encryption_version that the source does not have", name, err)
		}
	}
}

func TestTransitImportRejectsBadInput(t *testing.T) {
	t.Parallel()
	w := newImportFixture(t)
	for want, edit := range map[string]func(*transit.Import){
		"must be 1 to 128":         func(in *transit.Import) { in.Name = "a/b" },
		"must be one of":           func(in *transit.Import) { in.Type = "des" },
		"1 to 50 items":            func(in *transit.Import) { in.Versions = make([]transit.ImportVersion, 51) },
		"consecutive":              func(in *transit.Import) { in.Versions[1].Number = 3 },
		"requires key derivation":  func(in *transit.Import) { in.Convergent = true },
		"must have 16 bytes":       func(in *transit.Import) { in.Type = entity.TransitAES128 },
		"no separate HMAC key":     func(in *transit.Import) { in.Type = entity.TransitHMAC },
		"invalid key in version 1": func(in *transit.Import) { in.Type = entity.TransitECDSAP256 },
		"version 2: the wrapped":   func(in *transit.Import) { in.Versions[1].WrappedKey = testbed.ImportedBytes(2, 32) },
		"version 2: the HMAC key":  func(in *transit.Import) { in.Versions[1].WrappedHMACKey = w.Wrap(testbed.ImportedBytes(2, 33)) },
	} {
		in := w.Request("orders", entity.TransitAES256, 1, 2)
		edit(in)
		w.Rejects(in, fault.Malformed, want)
	}
	in := w.Request("orders", entity.TransitAES256, 1, 1)
	for _, in.DryRun = range []bool{true, false} {
		if _, err := w.Engine.Transit.ImportKey(t.Context(), w.UserCall(w.Tenant, entity.Developer), in); !errors.Is(err, fault.Forbidden) {
			t.Errorf("a developer got %v", err)
		}
	}
	w.SkipAhead(61 * time.Minute)
	w.Rejects(in, fault.NotFound, "expired")
}

func TestTransitImportInFIPSMode(t *testing.T) {
	t.Parallel()
	w := newImportFixture(t)
	w.Imports(w.Request("old", entity.TransitChaCha20, 1, 1), "{true [1] [] [] 1}")
	restart := func(config engine.Config) {
		config.HSM, config.Store, config.AuditLog, config.Now, config.FIPS = w.HSM, w.Store, w.Audit, w.Now, algs.Enabled
		var err error
		w.Engine, err = engine.New(config)
		w.Check(err)
		t.Cleanup(w.Engine.Close)
	}
	restart(engine.Config{})
	w.Imports(w.Request("aes", entity.TransitAES256, 1, 1), "{true [1] [] [] 1}")
	w.Rejects(w.Request("new", entity.TransitChaCha20, 1, 1), fault.AlgorithmNotApproved, "ChaCha20")
	w.Rejects(w.Request("old", entity.TransitChaCha20, 1, 2), fault.AlgorithmNotApproved, "ChaCha20")
	convergent := w.Request("index", entity.TransitAES256, 1, 1)
	convergent.Derived, convergent.Convergent = true, true
	w.Rejects(convergent, fault.AlgorithmNotApproved, "FIPS")
	restart(engine.Config{ValidatedOnly: true})
	w.Rejects(w.Request("aes", entity.TransitAES256, 1, 2), fault.AlgorithmNotApproved, "validated_only")
}
