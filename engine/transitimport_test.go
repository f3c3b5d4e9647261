package engine_test

import (
	"bytes"
	"crypto/ed25519"
	"crypto/x509"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"cryptoserve/engine"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/derive"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// importFixture imports transit keys through one pending import.
type importFixture struct {
	*fixture
	wrap func([]byte) []byte
}

func newImportFixture(t *testing.T) importFixture {
	w := newFixture(t)
	create, wrap := enginetest.HostImport(t, sharedHSM, w.tenant, w.now())
	w.propose(create)
	return importFixture{w, wrap}
}

var importedAt = time.Date(2020, 1, 2, 3, 4, 5, 0, time.UTC)

func importedBytes(n uint32, size int) []byte { return bytes.Repeat([]byte{byte(n)}, size) }

// request returns an import of the versions first to last. Each key depends only on its version number.
func (w importFixture) request(name string, keyType entity.TransitType, first, last uint32) *engine.TransitImport {
	in := &engine.TransitImport{Import: enginetest.HostImportID, Name: name, Type: keyType}
	for n := first; n <= last; n++ {
		key, hmacKey := importedBytes(n, 32), w.wrap(importedBytes(100+n, 32))
		switch keyType {
		case entity.TransitEd25519:
			var err error
			key, err = x509.MarshalPKCS8PrivateKey(ed25519.NewKeyFromSeed(key))
			w.check(err)
		case entity.TransitHMAC:
			key, hmacKey = importedBytes(n, 32+int(n)), nil
		default:
		}
		in.Versions = append(in.Versions, engine.TransitImportVersion{
			Number: n, CreatedAt: importedAt, WrappedKey: w.wrap(key), WrappedHMACKey: hmacKey,
		})
	}
	return in
}

// imports checks the result of an import, which has the form "{created [added] [unchanged] [skipped] minimum}".
func (w importFixture) imports(in *engine.TransitImport, want string) {
	w.t.Helper()
	if res, err := w.engine.ImportTransitKey(w.t.Context(), w.owner(), in); err != nil || fmt.Sprint(res) != want {
		w.t.Fatalf("got %v and error %v, want %s", res, err, want)
	}
}

// rejects checks that an import and its dry run fail and change no key version.
func (w importFixture) rejects(in *engine.TransitImport, kind fault.Kind, want string) {
	w.t.Helper()
	before := w.store.View().Tenant(w.tenant).Versions()
	for _, in.DryRun = range []bool{true, false} {
		_, err := w.engine.ImportTransitKey(w.t.Context(), w.owner(), in)
		if f, ok := errors.AsType[*fault.Error](err); !ok || f.Kind != kind || !strings.Contains(fmt.Sprint(f.Detail, f.Fields), want) {
			w.t.Errorf("dry run %t: got %v, want %v with %q", in.DryRun, err, kind, want)
		}
	}
	if !reflect.DeepEqual(before, w.store.View().Tenant(w.tenant).Versions()) {
		w.t.Errorf("the import that failed with %q changed key versions", want)
	}
}

func (w importFixture) stored(in *engine.TransitImport, number uint32) *keys.Version {
	object := in.Name
	if in.Type.Symmetric() {
		object = ""
	}
	return w.store.View().Tenant(w.tenant).VersionNumbered(in.Name, object, number)
}

func TestTransitImportIsRepeatable(t *testing.T) {
	t.Parallel()
	for _, keyType := range []entity.TransitType{entity.TransitAES256, entity.TransitEd25519, entity.TransitHMAC} {
		t.Run(string(keyType), func(t *testing.T) {
			w := newImportFixture(t)
			in := w.request("Orders_1", keyType, 3, 5)
			in.Minimum, in.DryRun = 4, true
			w.imports(in, "{true [3 4 5] [] [] 4}")
			if w.stored(in, 5) != nil {
				t.Fatal("the dry run stored a version")
			}
			in.DryRun = false
			w.imports(in, "{true [3 4 5] [] [] 4}")
			in.Minimum = 5 // takes effect only together with new versions
			w.imports(in, "{false [] [3 4 5] [] 4}")

			w.propose(command.ScheduleDestruction{Tenant: w.tenant, Key: w.stored(in, 3).ID, At: w.now().UnixMilli()})
			w.imports(in, "{false [] [4 5] [3] 4}")
			w.mustRunTasks()
			later := w.request("Orders_1", keyType, 2, 6)
			later.Minimum = 9
			w.imports(later, "{false [6] [4 5] [2 3] 6}")

			w.mustRunTasks() // must not rotate the key, however old it is
			for n, want := range map[uint32]keys.State{3: keys.Destroyed, 4: keys.Deactivated, 5: keys.Deactivated, 6: keys.Active} {
				if v := w.stored(in, n); v.State != want || !v.Imported || v.CreatedAt != importedAt.UnixMilli() {
					t.Errorf("version %d: state %v, imported %t, created at %d", n, v.State, v.Imported, v.CreatedAt)
				}
			}
			load, want := derive.HMACKey, importedBytes(106, 32)
			if keyType == entity.TransitHMAC {
				load, want = derive.Material, importedBytes(6, 38)
			}
			if got, err := load(t.Context(), sharedHSM, w.stored(in, 6)); err != nil || !bytes.Equal(got.Reveal(), want) {
				t.Errorf("wrong HMAC key, or error %v", err)
			}
		})
	}
}

func TestTransitImportConflicts(t *testing.T) {
	t.Parallel()
	w := newImportFixture(t)
	aes := func(first, last uint32) *engine.TransitImport {
		return w.request("orders", entity.TransitAES256, first, last)
	}
	w.imports(aes(1, 2), "{true [1 2] [] [] 1}")

	in := aes(1, 3)
	in.Versions[0].WrappedKey = w.wrap(importedBytes(9, 32))
	w.rejects(in, fault.Conflict, "version 1 exists with different key material")
	in = aes(1, 3)
	in.Versions[1].WrappedHMACKey = w.wrap(importedBytes(9, 32))
	w.rejects(in, fault.Conflict, "version 2 exists with different key material")
	in = aes(1, 3)
	in.Derived = true
	w.rejects(in, fault.Conflict, "a different transit key")
	w.rejects(w.request("orders", entity.TransitChaCha20, 1, 3), fault.Conflict, "a different transit key")
	w.rejects(aes(3, 4), fault.Conflict, "no version in common")

	w.rotate("orders")
	w.imports(aes(1, 2), "{false [] [1 2] [] 1}")
	w.rejects(aes(2, 4), fault.Conflict, "version 3 was generated on the appliance")

	w.newContext(w.tenant, engine.ContextSpec{Name: "native"})
	w.rejects(w.request("native", entity.TransitAES256, 1, 1), fault.Conflict, "not a transit key")

	in = w.request("deleted", entity.TransitAES256, 1, 1)
	in.DeletionAllowed = true
	w.imports(in, "{true [1] [] [] 1}")
	w.propose(command.DeleteTransitKey{Tenant: w.tenant, Name: "deleted", At: w.now().UnixMilli(), Wait: 1})
	w.imports(in, "{true [1] [] [] 1}")

	w.imports(w.request("cards", entity.TransitAES256, 1, 1), "{true [1] [] [] 1}")
	w.setSettings(func(s *entity.Settings) { s.ForbidTransitFormat = true })
	w.rejects(w.request("cards", entity.TransitAES256, 1, 2), fault.AlgorithmDisallowed, "forbid_transit_format")
	w.rejects(w.request("new", entity.TransitAES256, 1, 1), fault.AlgorithmDisallowed, "forbid_transit_format")
	w.imports(w.request("signer", entity.TransitEd25519, 1, 1), "{true [1] [] [] 1}")
}

func TestTransitImportRejectsBadInput(t *testing.T) {
	t.Parallel()
	w := newImportFixture(t)
	for want, edit := range map[string]func(*engine.TransitImport){
		"must be 1 to 128":         func(in *engine.TransitImport) { in.Name = "a/b" },
		"must be one of":           func(in *engine.TransitImport) { in.Type = "des" },
		"1 to 50 items":            func(in *engine.TransitImport) { in.Versions = nil },
		"consecutive":              func(in *engine.TransitImport) { in.Versions[1].Number = 3 },
		"requires key derivation":  func(in *engine.TransitImport) { in.Convergent = true },
		"must have 16 bytes":       func(in *engine.TransitImport) { in.Type = entity.TransitAES128 },
		"no separate HMAC key":     func(in *engine.TransitImport) { in.Type = entity.TransitHMAC },
		"invalid key in version 1": func(in *engine.TransitImport) { in.Type = entity.TransitECDSAP256 },
		"version 2: the wrapped":   func(in *engine.TransitImport) { in.Versions[1].WrappedKey = importedBytes(2, 32) },
		"version 2: the HMAC key":  func(in *engine.TransitImport) { in.Versions[1].WrappedHMACKey = w.wrap(importedBytes(2, 33)) },
	} {
		in := w.request("orders", entity.TransitAES256, 1, 2)
		edit(in)
		w.rejects(in, fault.Malformed, want)
	}
	in := w.request("orders", entity.TransitAES256, 1, 1)
	for _, in.DryRun = range []bool{true, false} {
		if _, err := w.engine.ImportTransitKey(t.Context(), w.userCall(w.tenant, entity.Developer), in); !errors.Is(err, fault.Forbidden) {
			t.Errorf("a developer got %v", err)
		}
	}
	w.skipAhead(61 * time.Minute)
	w.rejects(in, fault.NotFound, "expired")
}

func TestTransitImportInFIPSMode(t *testing.T) {
	t.Parallel()
	w := newImportFixture(t)
	w.imports(w.request("old", entity.TransitChaCha20, 1, 1), "{true [1] [] [] 1}")
	restart := func(config engine.Config) {
		config.HSM, config.Store, config.Audit, config.Now, config.FIPS = w.hsm, w.store, w.audit, w.now, algs.Enabled
		var err error
		w.engine, err = engine.New(config)
		w.check(err)
		t.Cleanup(w.engine.Close)
	}
	restart(engine.Config{})
	w.imports(w.request("aes", entity.TransitAES256, 1, 1), "{true [1] [] [] 1}")
	w.rejects(w.request("new", entity.TransitChaCha20, 1, 1), fault.AlgorithmNotApproved, "ChaCha20")
	w.rejects(w.request("old", entity.TransitChaCha20, 1, 2), fault.AlgorithmNotApproved, "ChaCha20")
	convergent := w.request("index", entity.TransitAES256, 1, 1)
	convergent.Derived, convergent.Convergent = true, true
	w.rejects(convergent, fault.AlgorithmNotApproved, "FIPS")
	restart(engine.Config{ValidatedOnly: true})
	w.rejects(w.request("aes", entity.TransitAES256, 1, 2), fault.AlgorithmNotApproved, "validated_only")
}
