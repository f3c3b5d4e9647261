package engine_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"cryptoserve/engine"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/iam"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

func TestManageReachesOnlyTransitKeys(t *testing.T) {
	t.Parallel()
	w := newTransitKeyFixture(t)
	ctx, e := t.Context(), w.engine
	w.newContext(w.tenant, engine.ContextSpec{Name: "t-context"})
	w.newContext(w.tenant, engine.ContextSpec{Name: "t-same"})
	w.rotate("t-context")
	w.createTransitKey(engine.TransitKeySpec{Name: "t-transit"})
	w.check(second(w.configureTransitKey("t-transit", engine.TransitKeyConfig{DeletionAllowed: new(true)})))
	for name, context := range map[string]string{"signer": "t-context", "t-same": "t-same", "guest": "t-transit"} {
		w.check(second(e.CreateKey(ctx, w.owner(), engine.KeySpec{Name: name, Context: context, Algorithm: "Ed25519"})))
		w.check(second(e.RotateKey(ctx, w.owner(), name)))
	}
	for _, name := range []string{"t-context", "signer", "t-same", "guest"} {
		for _, err := range []error{
			second(e.RotateTransitKey(ctx, w.call(), name)),
			second(w.configureTransitKey(name, engine.TransitKeyConfig{MinDecryptionVersion: new(uint32(2))})),
			second(w.configureTransitKey(name, engine.TransitKeyConfig{RotationPeriod: new(time.Hour)})),
			second(w.configureTransitKey(name, engine.TransitKeyConfig{DeletionAllowed: new(true)})),
			e.DeleteTransitKey(ctx, w.call(), name),
		} {
			wantError(t, err, fault.Forbidden, "native API")
		}
		if k := w.createTransitKey(engine.TransitKeySpec{Name: name}); k.Latest() != 2 || k.Minimum() != 1 {
			t.Errorf("%s has %d versions and the minimum %d", name, k.Latest(), k.Minimum())
		}
	}
	// The deletion would take the context out of service, and with it the administrator's key.
	wantError(t, e.DeleteTransitKey(ctx, w.call(), "t-transit"), fault.Forbidden, "administrator's key")
}

func TestFIPSModeRotatesNoUnapprovedKey(t *testing.T) {
	t.Parallel()
	w := newTransitKeyFixture(t)
	ctx := t.Context()
	strict, err := engine.New(engine.Config{HSM: w.hsm, Store: w.store, Audit: w.audit, Now: w.now, FIPS: algs.Enabled})
	w.check(err)
	defer strict.Close()
	for _, c := range []struct {
		spec     engine.TransitKeySpec
		want     error
		versions uint32
	}{
		{engine.TransitKeySpec{Name: "t-derived", Derived: true}, nil, 4},
		{engine.TransitKeySpec{Name: "t-convergent", Derived: true, Convergent: true}, fault.AlgorithmNotApproved, 1},
		{engine.TransitKeySpec{Name: "t-chacha", Type: "chacha20-poly1305"}, fault.AlgorithmNotApproved, 1},
	} {
		c.spec.RotationPeriod = time.Hour
		w.createTransitKey(c.spec)
		manual := second(strict.RotateContext(ctx, w.appliance(w.tenant), c.spec.Name))
		vault := second(strict.RotateTransitKey(ctx, w.call(), c.spec.Name))
		w.skipAhead(25 * time.Hour)
		automatic := strict.RunTasks(ctx)
		if n := w.rotations(c.spec.Name); n != c.versions ||
			!errors.Is(manual, c.want) || !errors.Is(vault, c.want) || !errors.Is(automatic, c.want) {
			t.Errorf("%s has %d versions: %v; %v; %v", c.spec.Name, n, manual, vault, automatic)
		}
	}
}

// certificateFixture has a single tenant, so a certificate needs no proof of possession.
type certificateFixture struct {
	*fixture
	user *rbac.Subject
}

var pinnedCertificate = iam.ApplicationKey{Certificate: []byte(strings.Repeat("c", 32))}

func newCertificateFixture(t *testing.T) certificateFixture {
	w := certificateFixture{fixture: newFixture(t)}
	w.user = w.userNamed("ada", entity.Admin).Subject
	w.propose(command.CreateIssuer{Issuer: entity.WorkloadIssuer{
		ID: "issuer_1", Tenant: w.tenant, Name: "k8s", Issuer: "https://k8s.example.org", Audience: "keys",
	}})
	return w
}

func (w certificateFixture) bind(app string) (iam.Binding, error) {
	return w.engine.CreateBinding(w.t.Context(), callOf(w.user), app, iam.BindingSpec{Issuer: "k8s", Subject: "pod"})
}

func TestCertificateOnlyApplicationGetsNoOtherCredential(t *testing.T) {
	t.Parallel()
	w := newCertificateFixture(t)
	ctx, e, key := t.Context(), w.engine, newClientKeySpec(1)
	spec := iam.ApplicationSpec{Name: "pinned", Environment: "development", Key: pinnedCertificate, ClientKey: key}
	wantError(t, second(e.CreateApplication(ctx, callOf(w.user), spec)), fault.Conflict, "certificate")
	spec.Key, spec.Keyless, spec.ClientKey = iam.ApplicationKey{}, true, nil
	app, err := e.CreateApplication(ctx, callOf(w.user), spec)
	w.check(err)
	w.check(second(e.AddClientKey(ctx, callOf(w.user), app.ID, *key)))
	w.check(second(w.bind(app.ID)))

	w.check(second(e.RotateTokens(ctx, callOf(w.user), app.ID, iam.Rotation{Key: pinnedCertificate, KeepClientKeys: true})))
	tenant := w.store.View().Tenant(w.tenant)
	if keys, bindings := tenant.Application(app.ID).ClientKeys, tenant.ApplicationBindings(app.ID); len(keys)+len(bindings) > 0 {
		t.Errorf("the application kept %d client keys and %d bindings", len(keys), len(bindings))
	}
	for _, err := range []error{
		second(w.bind(app.ID)),
		second(e.AddClientKey(ctx, callOf(w.user), app.ID, *key)),
		second(e.RotateTokens(ctx, callOf(w.user), app.ID, iam.Rotation{Key: pinnedCertificate, ClientKey: key})),
		second(e.IssueOpaqueToken(ctx, callOf(w.user), app.ID, iam.OpaqueTokenSpec{Hash: randomHash()})),
		second(e.IssueOpaqueToken(ctx, callOf(w.user), app.ID, iam.OpaqueTokenSpec{Hash: randomHash(), SecretID: true})),
	} {
		wantError(t, err, fault.Conflict, "certificate")
	}
	registered, err := e.RegisterApplication(ctx, callOf(w.user), iam.RegisterSpec{Name: "pinned", ClientKey: key})
	w.check(err)
	if len(registered.Application.ClientKeys)+len(w.store.View().Application(app.ID).ClientKeys) > 0 {
		t.Error("a registration added a client key")
	}
}

func TestDeveloperCannotChangePolicyInput(t *testing.T) {
	t.Parallel()
	a := newAppFixture(t)
	change := func(by *rbac.Subject, in iam.ApplicationChange) error {
		return second(a.engine.ChangeApplication(t.Context(), callOf(by), a.mine.ID, in))
	}
	open, closed := fullGrants("open"), fullGrants("open", "closed")
	none, prefixes := &[]entity.PrefixGrant{}, &[]entity.PrefixGrant{{Prefix: "pay-", Decrypt: true}}

	// The team is free while no policy reads it, or while the developer could create an equal application.
	a.putPolicy(engine.PolicySpec{Expression: "identity.name != 'team'"})
	a.check(change(a.admin, iam.ApplicationChange{Grants: closed}))
	a.check(change(a.developer, iam.ApplicationChange{Team: "web", Grants: closed}))
	a.putPolicy(engine.PolicySpec{Expression: "identity.team == 'web'"})
	a.check(change(a.developer, iam.ApplicationChange{Team: "batch", Grants: open}))

	for _, granted := range []iam.ApplicationChange{
		{Grants: closed, PrefixGrants: none},
		{Grants: open, PrefixGrants: prefixes},
		{Grants: []entity.Grant{{Context: "open", Decrypt: true, Compromised: true}}, PrefixGrants: none},
	} {
		granted.Team = "batch"
		a.check(change(a.admin, granted))
		for _, team := range []string{"web", ""} {
			wantError(t, change(a.developer, iam.ApplicationChange{Team: team, Grants: granted.Grants}), fault.Forbidden, "identity.team")
		}
		a.check(change(a.developer, iam.ApplicationChange{Team: "batch", Description: "changed", Grants: granted.Grants}))
	}

	// A developer's update does not overwrite a concurrent decision of an administrator.
	for _, c := range []struct{ before, admin iam.ApplicationChange }{
		{iam.ApplicationChange{Team: "web", Grants: closed}, iam.ApplicationChange{Team: "batch", Grants: closed}},
		{iam.ApplicationChange{Team: "batch", Grants: open}, iam.ApplicationChange{Team: "batch", Grants: open, PrefixGrants: prefixes}},
	} {
		a.check(change(a.admin, c.before))
		a.beforeNext(func() { a.check(change(a.admin, c.admin)) })
		if err := change(a.developer, iam.ApplicationChange{Team: "web", Grants: c.before.Grants}); !errors.Is(err, fault.Conflict) {
			t.Errorf("after a concurrent change: %v", err)
		}
	}
}

func TestPolicyThatTrustsDevelopersWarns(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	admin := w.userNamed("ada", entity.Admin).Subject
	created, err := w.engine.CreatePolicy(t.Context(), callOf(admin), engine.PolicySpec{Name: "p", Expression: "identity.team == 'web'"})
	w.check(err)
	changed, err := w.engine.ChangePolicy(t.Context(), callOf(admin), engine.PolicySpec{Name: "p", Expression: "identity.name == 'web'"})
	w.check(err)
	if !strings.Contains(strings.Join(created.Warnings, ""), "identity.team") || !strings.Contains(strings.Join(changed.Warnings, ""), "identity.name") {
		t.Errorf("warnings: %q and %q", created.Warnings, changed.Warnings)
	}
}
