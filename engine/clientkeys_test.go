package engine_test

import (
	"bytes"
	"crypto/ed25519"
	"errors"
	"testing"

	"cryptoserve/engine"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/iam"
	"cryptoserve/engine/record/entity"
	"cryptoserve/tools/dev/testenv"
)

// newClientKeySpec returns the same client key for the same number.
func newClientKeySpec(n byte) *iam.ClientKeySpec {
	private := ed25519.NewKeyFromSeed(bytes.Repeat([]byte{n}, ed25519.SeedSize))
	return &iam.ClientKeySpec{PublicKey: private.Public().(ed25519.PublicKey)}
}

// addClientKey adds a client key to an application and returns the subject of a token that the key signed.
func (a *appFixture) addClientKey(by *rbac.Subject, app *entity.Application, n byte) *rbac.Subject {
	a.t.Helper()
	spec := newClientKeySpec(n)
	app, err := a.engine.AddClientKey(a.t.Context(), callOf(by), app.ID, *spec)
	if err != nil {
		a.t.Fatal(err)
	}
	s := subject(app)
	s.Credential, s.ByClientKey, s.IssuedAt = spec.IDIn(app), true, 1
	return s
}

func (a *appFixture) encryptAs(s *rbac.Subject) error {
	return errorOf(a.engine.Encrypt(a.t.Context(), callOf(s), &engine.EncryptRequest{Context: "open"}))
}

// encryptStreamAs encrypts a stream on the given node and calls midway when half of the input has been read.
func (a *appFixture) encryptStreamAs(node *engine.Engine, s *rbac.Subject, midway func()) error {
	return node.EncryptStream(a.t.Context(), callOf(s), &engine.StreamRequest{Context: "open", Length: -1},
		&chunkedReader{data: pattern(1 << 20), part: 64 << 10, hook: midway, at: 8},
		beginInto(new(bytes.Buffer), new(engine.StreamInfo)))
}

func (a *appFixture) containUser(user *rbac.Subject, in iam.UserIncident) error {
	plan, err := a.engine.ContainUser(a.t.Context(), callOf(a.owner), user.ID, in, "")
	if err != nil {
		return err
	}
	return errorOf(a.engine.ContainUser(a.t.Context(), callOf(a.owner), user.ID, in, plan.Digest()))
}

// TestInvariant04ClientKeysEnd gives an application two client keys, one added by its creator and one by an
// administrator, and checks which of them each operation revokes. The operation runs while a second node is
// encrypting a stream for the first key.
func TestInvariant04ClientKeysEnd(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	a := newAppFixture(t)
	ctx := t.Context()
	second, err := engine.New(engine.Config{HSM: a.hsm, Store: a.store, Audit: a.audit, Now: a.now})
	a.check(err)
	defer second.Close()
	rotate := func(in iam.Rotation) func(string, *rbac.Subject) error {
		return func(id string, _ *rbac.Subject) error {
			return errorOf(a.engine.RotateTokens(ctx, callOf(a.owner), id, in))
		}
	}
	for _, c := range []struct {
		name                   string
		run                    func(application string, creator *rbac.Subject) error
		creatorKept, adminKept bool
	}{
		{"remove", func(id string, _ *rbac.Subject) error {
			return a.engine.RemoveClientKey(ctx, callOf(a.owner), id, entity.ClientKeyID(newClientKeySpec(1).PublicKey))
		}, false, true},
		{"rotate", rotate(iam.Rotation{ClientKey: newClientKeySpec(3)}), false, false},
		{"overlap", rotate(iam.Rotation{ClientKey: newClientKeySpec(3), KeepClientKeys: true}), true, true},
		{"revoke", func(id string, _ *rbac.Subject) error { return a.engine.RevokeTokens(ctx, callOf(a.owner), id) }, false, false},
		{"disable", func(id string, _ *rbac.Subject) error {
			return errorOf(a.engine.SetApplicationStatus(ctx, callOf(a.owner), id, entity.Disabled))
		}, false, false},
		{"delete", func(id string, _ *rbac.Subject) error { return a.engine.DeleteApplication(ctx, callOf(a.owner), id) }, false, false},
		{"incident", func(id string, _ *rbac.Subject) error {
			plan, err := a.engine.ContainApplication(ctx, callOf(a.owner), id, false, "")
			if err != nil {
				return err
			}
			return errorOf(a.engine.ContainApplication(ctx, callOf(a.owner), id, false, plan.Digest()))
		}, false, false},
		{"offboard-creator", func(_ string, creator *rbac.Subject) error {
			return a.containUser(creator, iam.UserIncident{Offboard: true, Revoke: true})
		}, false, false},
		{"offboard-without-revoking", func(_ string, creator *rbac.Subject) error {
			return a.containUser(creator, iam.UserIncident{Offboard: true})
		}, true, true},
		// This case is last because it revokes the administrator's session.
		{"offboard-administrator", func(string, *rbac.Subject) error {
			return a.containUser(a.admin, iam.UserIncident{Offboard: true, Revoke: true})
		}, true, false},
	} {
		creator := a.newUserSubject(a.tenant, c.name, entity.Developer)
		app := a.create(creator, iam.ApplicationSpec{Name: c.name, Grants: fullGrants("open")})
		streaming := a.addClientKey(creator, app, 1)
		kept := map[*rbac.Subject]bool{streaming: c.creatorKept, a.addClientKey(a.admin, app, 2): c.adminKept}
		for s := range kept {
			if err := a.encryptAs(s); err != nil { // caches the authorization
				t.Fatalf("%s: %v", c.name, err)
			}
		}
		err := a.encryptStreamAs(second, streaming, func() {
			if err := c.run(app.ID, creator); err != nil {
				t.Errorf("%s: %v", c.name, err)
			}
		})
		if c.creatorKept && err != nil || !c.creatorKept && !errors.Is(err, fault.Unauthenticated) {
			t.Errorf("%s: stream: %v, want complete = %t", c.name, err, c.creatorKept)
		}
		for s, want := range kept {
			if err := a.encryptAs(s); want && err != nil || !want && !errors.Is(err, fault.Unauthenticated) {
				t.Errorf("%s: key %s: %v, want valid = %t", c.name, s.Credential, err, want)
			}
		}
	}
}

// A key that is added after a revocation must work immediately, although its client backdates tokens.
func TestClientKeyIgnoresRevocationTime(t *testing.T) {
	t.Parallel()
	a := newAppFixture(t)
	if err := a.engine.RevokeTokens(t.Context(), callOf(a.developer), a.mine.ID); err != nil {
		t.Fatal(err)
	}
	s := a.addClientKey(a.developer, a.mine, 1)
	var err error
	records := a.records(func() { err = a.encryptAs(s) })
	if err != nil || records[len(records)-1].Credential != s.Credential {
		t.Errorf("%v: %+v", err, records)
	}
}

func TestClientKeyLimit(t *testing.T) {
	t.Parallel()
	a := newAppFixture(t)
	register := func(n byte) (*entity.Application, string) {
		t.Helper()
		spec := newClientKeySpec(n)
		out, err := a.engine.RegisterApplication(t.Context(), callOf(a.developer), iam.RegisterSpec{Name: "job", ClientKey: spec})
		if err != nil {
			t.Fatal(err)
		}
		return out.Application, spec.IDIn(a.engine.Application(out.Application.ID))
	}
	app, first := register(0)
	if _, second := register(1); first == "" || second == "" || first == second {
		t.Fatalf("registered keys %q and %q", first, second)
	}
	for n := range byte(entity.MaxClientKeys) { // adding the first two again changes nothing
		a.addClientKey(a.developer, app, n)
	}
	_, err := a.engine.AddClientKey(t.Context(), callOf(a.admin), app.ID, *newClientKeySpec(0))
	if !errors.Is(err, fault.Conflict) {
		t.Errorf("adding another user's key again: %v", err)
	}
	_, err = a.engine.AddClientKey(t.Context(), callOf(a.developer), app.ID, *newClientKeySpec(200))
	if !errors.Is(err, fault.Conflict) {
		t.Errorf("adding a key beyond the limit: %v", err)
	}
	if _, id := register(201); id != "" {
		t.Errorf("registration added key %s beyond the limit", id)
	}
}

// Before version 4, requests that offer a client key succeed without it, and adding a key alone fails.
func TestClientKeysRequireVersion4(t *testing.T) {
	t.Parallel()
	a := newAppFixture(t)
	earlier, err := engine.New(engine.Config{HSM: a.hsm, Store: version3Store{a.store}, Audit: a.audit, Now: a.now})
	a.check(err)
	defer earlier.Close()
	ctx, key := t.Context(), newClientKeySpec(1)
	_, err = earlier.AddClientKey(ctx, callOf(a.developer), a.mine.ID, *key)
	wantError(t, err, fault.Conflict, "cluster finalise")
	a.check(errorOf(earlier.CreateApplication(ctx, callOf(a.developer), iam.ApplicationSpec{Name: "new", ClientKey: key})))
	a.check(errorOf(earlier.RotateTokens(ctx, callOf(a.developer), a.mine.ID, iam.Rotation{ClientKey: key})))
	for range 2 { // the second registration finds the application
		a.check(errorOf(earlier.RegisterApplication(ctx, callOf(a.developer), iam.RegisterSpec{Name: "job", ClientKey: key})))
	}
	for _, app := range a.store.View().Tenant(a.tenant).Applications() {
		if app.ClientKeysAdded != 0 {
			t.Errorf("application %s has a client key", app.Name)
		}
	}
}
