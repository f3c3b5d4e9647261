package engine_test

import (
	"context"
	"errors"
	"runtime"
	"slices"
	"strings"
	"testing"

	"cryptoserve/engine"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/keyops"
	"cryptoserve/tools/dev/testenv"
)

// TestInvariant03NoUseCaseAnswersWithoutItsRecord breaks the audit log for every use case.
func TestInvariant03NoUseCaseAnswersWithoutItsRecord(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	w := testbed.New(t)
	for _, u := range w.UseCases(t, testbed.Subject(w.App)) {
		if out, err := u.Run(); err != nil || out == nil {
			t.Errorf("%s: got %v, want a result and no error", u.Name, err)
		}
		w.Audit.Fail.Store(true)
		out, err := u.Run()
		w.Audit.Fail.Store(false)
		if !errors.Is(err, fault.AuditUnavailable) || out != nil {
			t.Errorf("%s without a record: %v, %v", u.Name, out, err)
		}
	}
}

// TestInvariant04EveryUseCaseLosesItsRight revokes each permission of an application either before an operation starts
// or between its first and final authorization checks.
func TestInvariant04EveryUseCaseLosesItsRight(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	w, l := testbed.NewEditedFixture(t)
	grants := func(g ...entity.Grant) testbed.Edits {
		return testbed.Edits{Application: func(a *entity.Application) { a.Grants = g }}
	}
	table := []struct {
		name  string
		edits testbed.Edits
		want  func(testbed.UseCase) fault.Kind
	}{
		{"tenant disabled", testbed.Edits{Tenant: func(r *entity.Tenant) { r.Status = entity.Disabled }},
			func(testbed.UseCase) fault.Kind { return fault.Unauthenticated }},
		{"application disabled", testbed.Edits{Application: func(r *entity.Application) { r.Status = entity.Disabled }},
			func(testbed.UseCase) fault.Kind { return fault.Unauthenticated }},
		{"application's key replaced", testbed.Edits{Application: func(r *entity.Application) { r.KeyID = "appkey_2" }},
			func(testbed.UseCase) fault.Kind { return fault.Unauthenticated }},
		{"every grant taken", grants(), func(u testbed.UseCase) fault.Kind {
			switch {
			case u.Free:
				return fault.Unknown
			case u.Name == "read a key": // the key's existence is not revealed
				return fault.NotFound
			default:
				return fault.Forbidden
			}
		}},
		{"grant to decrypt taken", grants(entity.Grant{Context: "user-pii", Encrypt: true}), func(u testbed.UseCase) fault.Kind {
			if u.Process {
				return fault.Forbidden
			}
			return fault.Unknown
		}},
		{"grant to encrypt taken", grants(entity.Grant{Context: "user-pii", Decrypt: true}), func(u testbed.UseCase) fault.Kind {
			if u.Protects {
				return fault.Forbidden
			}
			return fault.Unknown
		}},
		{"context disabled", testbed.Edits{Context: func(r *entity.Context) { r.Status = entity.Disabled }}, func(u testbed.UseCase) fault.Kind {
			if u.Free || u.Name == "read a key" {
				return fault.Unknown
			}
			return fault.Forbidden
		}},
	}
	useCases := w.UseCases(t, testbed.Subject(w.App))
	for _, right := range table {
		for _, u := range useCases {
			for _, when := range []testbed.EditTrigger{testbed.Early, testbed.Late} {
				if when == testbed.Late && (u.Free || u.Name == "read a key") {
					continue // checked only once, and uses no appliance state afterward
				}
				t.Run(right.name+"/"+u.Name+"/"+string(when), func(t *testing.T) {
					if _, err := u.Run(); err != nil {
						t.Fatalf("before: %v", err)
					}
					l.ApplyEdits(&right.edits, when)
					out, err := u.Run()
					l.Restore()
					if want := right.want(u); fault.Of(err) != want || (want != fault.Unknown) != (out == nil) {
						t.Errorf("got %v, %v, want %v", out, err, want)
					}
				})
			}
		}
	}
}

// versionCondition is a state of a key version or its owner, and whether the version can then protect and process data.
type versionCondition struct {
	name                string
	edits               testbed.Edits
	protects, processes bool
}

// versionConditions returns every key state and the other conditions that restrict a version.
func versionConditions() []versionCondition {
	state := func(s keys.State) func(*keys.Version) { return func(v *keys.Version) { v.State = s } }
	waiting := func(s keys.State) func(*keys.Version) {
		return func(v *keys.Version) { v.State, v.DestroyAt = s, 1<<60 }
	}
	permitted := func(a *entity.Application) {
		a.Grants = slices.Clone(a.Grants)
		for i := range a.Grants {
			a.Grants[i].Compromised = true
		}
	}
	minimum := testbed.Edits{
		Context: func(c *entity.Context) { c.MinimumVersion = 2 }, NamedKey: func(o *keys.NamedKey) { o.MinimumVersion = 2 },
	}
	with := func(version func(*keys.Version)) testbed.Edits {
		return testbed.Edits{Version: version, Application: permitted}
	}
	return []versionCondition{
		{"deactivated", testbed.Edits{Version: state(keys.Deactivated)}, false, true},
		{"suspended", testbed.Edits{Version: state(keys.Suspended)}, false, false},
		{"compromised", testbed.Edits{Version: state(keys.Compromised)}, false, false},
		{"destroyed", testbed.Edits{Version: state(keys.Destroyed)}, false, false},
		{"pre-activation", testbed.Edits{Version: state(keys.PreActivation)}, false, false},
		{"unknown", testbed.Edits{Version: state(keys.StateUnknown)}, false, false},
		{"compromised, with the permission", with(state(keys.Compromised)), false, true},
		{"suspended, with the permission", with(state(keys.Suspended)), false, false},
		{"destroyed, with the permission", with(state(keys.Destroyed)), false, false},
		{"deactivated and waiting", testbed.Edits{Version: waiting(keys.Deactivated)}, false, false},
		{"compromised and waiting, with the permission", with(waiting(keys.Compromised)), false, false},
		{"active and waiting", testbed.Edits{Version: waiting(keys.Active)}, false, false}, // not reachable through commands
		{"below the minimum", minimum, true, false},
	}
}

// TestInvariant05KeyObjectStates puts a named key's version into each condition, both before and during an operation.
func TestInvariant05KeyObjectStates(t *testing.T) {
	t.Parallel()
	w, l := testbed.NewEditedFixture(t)
	useCases := w.UseCases(t, testbed.Subject(w.App))
	for _, c := range versionConditions() {
		for _, u := range useCases {
			protects := false
			switch u.Name {
			case "sign", "sign in the HSM", "mac", "mac a batch", "encapsulate", "encrypt to a key":
				protects = true
			case "verify", "verify a mac", "decapsulate", "agree", "decrypt with a key":
			case "mac by version": // allowed where verification is, except with a compromised version
				protects = strings.HasPrefix(c.name, "compromised")
			default:
				continue
			}
			for _, when := range []testbed.EditTrigger{testbed.Early, testbed.Late} {
				t.Run(c.name+"/"+u.Name+"/"+string(when), func(t *testing.T) {
					l.ApplyEdits(&c.edits, when)
					out, err := u.Run()
					l.Restore()
					if protects && c.protects || !protects && c.processes {
						if err != nil {
							t.Errorf("it may be used: %v", err)
						}
						return
					}
					if !errors.Is(err, fault.KeyState) || out != nil {
						t.Errorf("got %v, %v, want no result and key-state", out, err)
					}
				})
			}
		}
	}
}

// TestInvariant05ContextConditions puts a context's key version into each condition for every operation, including
// streams, batches, and rewrap.
func TestInvariant05ContextConditions(t *testing.T) {
	t.Parallel()
	w, l := testbed.NewEditedFixture(t)
	useCases := w.UseCases(t, testbed.Subject(w.App))
	for _, c := range versionConditions() {
		for _, u := range useCases {
			switch u.Name {
			case "encrypt a batch", "data key", "wrapped data key", "encrypt a stream",
				"decrypt a batch", "rewrap", "decrypt a stream":
			default:
				continue
			}
			allowed := (!u.Protects || c.protects) && (!u.Process || c.processes)
			for _, when := range []testbed.EditTrigger{testbed.Early, testbed.Late} {
				t.Run(c.name+"/"+u.Name+"/"+string(when), func(t *testing.T) {
					l.ApplyEdits(&c.edits, when)
					out, err := u.Run()
					l.Restore()
					// A running stream continues if its version is deactivated, as after a rotation. It is aborted if
					// the version can no longer process data.
					if u.Name == "encrypt a stream" && when == testbed.Late {
						allowed := c.processes
						if (err == nil) != allowed {
							t.Errorf("got %v, want allowed: %v", err, allowed)
						}
						return
					}
					if allowed {
						if err != nil || out == nil {
							t.Errorf("it may be used: %v", err)
						}
						return
					}
					if k := fault.Of(err); k != fault.KeyState && k != fault.DecryptFailed || out != nil && u.Name != "decrypt a stream" {
						t.Errorf("got %v, %v, want key-state or decrypt-failed, and no result except from a stream",
							out, err)
					}
				})
			}
		}
	}
}

// The verifier, not the MAC itself, determines the required MAC length.
func TestShortMACsOnlyWhenAskedFor(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	for _, p := range []keys.Protection{keys.Host, keys.HSM} {
		name := w.NewKey(algs.HMACSHA256, p)
		code := keyops.MACRequest{Key: name, Message: []byte("m")}
		full, err := w.Engine.KeyOps.MAC(t.Context(), w.Call(), &code)
		if err != nil {
			t.Fatal(err)
		}
		for bytes, want := range map[int]bool{0: false, 16: true} {
			code.OutputBytes = bytes
			got, err := w.Engine.KeyOps.VerifyMAC(t.Context(), w.Call(), &keyops.MACVerifyRequest{MACRequest: code, MAC: full.MAC[:16]})
			if err != nil || got.Valid != want {
				t.Errorf("%s, %d bytes asked for: %+v, %v", p, bytes, got, err)
			}
		}
		code.OutputBytes = 15
		if _, err := w.Engine.KeyOps.VerifyMAC(t.Context(), w.Call(), &keyops.MACVerifyRequest{MACRequest: code, MAC: full.MAC[:15]}); !errors.Is(err, fault.Malformed) {
			t.Errorf("VerifyMAC with 15 bytes: got %v, want %v", err, fault.Malformed)
		}
	}
}

// SLH-DSA signing queues for a slot and stops if the caller cancels. Other operations are not blocked.
func TestSlowComputationsTakeTurns(t *testing.T) {
	w := testbed.New(t)
	slow, quick := w.NewKey(algs.SLHDSASHA2128f, keys.Host), w.NewKey(algs.Ed25519, keys.Host)
	release := holdSlow(w.Engine)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := w.Engine.KeyOps.Sign(ctx, w.Call(), &keyops.SignRequest{Key: slow, Message: []byte("m")}); !errors.Is(err, fault.Unavailable) {
		t.Errorf("a caller that hung up: %v", err)
	}
	if _, err := w.Engine.KeyOps.Sign(t.Context(), w.Call(), &keyops.SignRequest{Key: quick, Message: []byte("m")}); err != nil {
		t.Errorf("another algorithm: %v", err)
	}
	release()
	if _, err := w.Engine.KeyOps.Sign(t.Context(), w.Call(), &keyops.SignRequest{Key: slow, Message: []byte("m")}); err != nil {
		t.Errorf("when there is a turn: %v", err)
	}
}

// holdSlow occupies every slot for slow computations until release is called.
func holdSlow(e *engine.Engine) (release func()) {
	var ends []func()
	for range max(1, runtime.GOMAXPROCS(0)/2) {
		end, err := e.Admission.SlowWork(context.Background())
		if err != nil {
			panic(err)
		}
		ends = append(ends, end)
	}
	return func() {
		for _, end := range ends {
			end()
		}
	}
}
