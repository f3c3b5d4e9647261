package authn_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"cryptoserve/engine"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/applications"
	"cryptoserve/engine/service/authn"
	"cryptoserve/engine/service/contexts"
	"cryptoserve/engine/service/namedkeys"
	"cryptoserve/engine/service/policies"
	"cryptoserve/engine/service/transit"
)

func TestManageReachesOnlyTransitKeys(t *testing.T) {
	t.Parallel()
	w := testbed.NewTransitKeyFixture(t)
	ctx, e := t.Context(), w.Engine
	w.NewContext(w.Tenant, contexts.ContextSpec{Name: "t-context"})
	w.NewContext(w.Tenant, contexts.ContextSpec{Name: "t-same"})
	w.Rotate("t-context")
	w.CreateTransitKey(transit.KeySpec{Name: "t-transit"})
	w.Check(testbed.Second(w.ConfigureTransitKey("t-transit", transit.KeyConfig{DeletionAllowed: new(true)})))
	for name, context := range map[string]string{"signer": "t-context", "t-same": "t-same", "guest": "t-transit"} {
		w.Check(testbed.Second(e.NamedKeys.CreateKey(ctx, w.Owner(), namedkeys.KeySpec{Name: name, Context: context, Algorithm: "Ed25519"})))
		w.Check(testbed.Second(e.NamedKeys.RotateKey(ctx, w.Owner(), name)))
	}
	for _, name := range []string{"t-context", "signer", "t-same", "guest"} {
		for _, err := range []error{
			testbed.Second(e.Transit.RotateKey(ctx, w.Call(), name)),
			testbed.Second(w.ConfigureTransitKey(name, transit.KeyConfig{MinDecryptionVersion: new(uint32(2))})),
			testbed.Second(w.ConfigureTransitKey(name, transit.KeyConfig{RotationPeriod: new(time.Hour)})),
			testbed.Second(w.ConfigureTransitKey(name, transit.KeyConfig{DeletionAllowed: new(true)})),
			e.Transit.DeleteKey(ctx, w.Call(), name),
		} {
			testbed.WantError(t, err, fault.Forbidden, "native API")
		}
		if k := w.CreateTransitKey(transit.KeySpec{Name: name}); k.Latest() != 2 || k.Minimum() != 1 {
			t.Errorf("%s has %d versions and the minimum %d", name, k.Latest(), k.Minimum())
		}
	}
	// The deletion would take the context out of service, and with it the administrator's key.
	testbed.WantError(t, e.Transit.DeleteKey(ctx, w.Call(), "t-transit"), fault.Forbidden, "administrator's key")
}

func TestFIPSModeRotatesNoUnapprovedKey(t *testing.T) {
	t.Parallel()
	w := testbed.NewTransitKeyFixture(t)
	ctx := t.Context()
	strict, err := engine.New(engine.Config{HSM: w.HSM, Store: w.Store, AuditLog: w.Audit, Now: w.Now, FIPS: algs.Enabled})
	w.Check(err)
	defer strict.Close()
	for _, c := range []struct {
		spec     transit.KeySpec
		want     error
		versions uint32
	}{
		{transit.KeySpec{Name: "t-derived", Derived: true}, nil, 4},
		{transit.KeySpec{Name: "t-convergent", Derived: true, Convergent: true}, fault.AlgorithmNotApproved, 1},
		{transit.KeySpec{Name: "t-chacha", Type: "chacha20-poly1305"}, fault.AlgorithmNotApproved, 1},
	} {
		c.spec.RotationPeriod = time.Hour
		w.CreateTransitKey(c.spec)
		manual := testbed.Second(strict.Contexts.RotateContext(ctx, w.Appliance(w.Tenant), c.spec.Name))
		vault := testbed.Second(strict.Transit.RotateKey(ctx, w.Call(), c.spec.Name))
		w.SkipAhead(25 * time.Hour)
		automatic := strict.Periodic.RunTasks(ctx)
		if n := w.Rotations(c.spec.Name); n != c.versions ||
			!errors.Is(manual, c.want) || !errors.Is(vault, c.want) || !errors.Is(automatic, c.want) {
			t.Errorf("%s has %d versions: %v; %v; %v", c.spec.Name, n, manual, vault, automatic)
		}
	}
}

// certificateFixture has a single tenant, so a certificate needs no proof of possession.
type certificateFixture struct {
	*testbed.Fixture
	user *rbac.Subject
}

func newCertificateFixture(t *testing.T) certificateFixture {
	w := certificateFixture{Fixture: testbed.New(t)}
	w.user = w.UserNamed("ada", entity.Admin).Subject
	w.Propose(command.CreateIssuer{Issuer: entity.WorkloadIssuer{
		ID: "issuer_1", Tenant: w.Tenant, Name: "k8s", Issuer: "https://k8s.example.org", Audience: "keys",
	}})
	return w
}

func (w certificateFixture) bind(app string) (applications.Binding, error) {
	return w.Engine.Applications.CreateBinding(w.T.Context(), testbed.CallOf(w.user), app, entity.BindingSpec{Issuer: "k8s", Subject: "pod"})
}

func TestCertificateOnlyApplicationGetsNoOtherCredential(t *testing.T) {
	t.Parallel()
	w := newCertificateFixture(t)
	ctx, e, key := t.Context(), w.Engine, testbed.NewClientKeySpec(1)
	spec := applications.ApplicationSpec{Name: "pinned", Environment: "development", Key: testbed.PinnedCertificate, ClientKey: key}
	testbed.WantError(t, testbed.Second(e.Applications.CreateApplication(ctx, testbed.CallOf(w.user), spec)), fault.Conflict, "certificate")
	spec.Key, spec.Keyless, spec.ClientKey = applications.ApplicationKey{}, true, nil
	app, err := e.Applications.CreateApplication(ctx, testbed.CallOf(w.user), spec)
	w.Check(err)
	w.Check(testbed.Second(e.Applications.AddClientKey(ctx, testbed.CallOf(w.user), app.ID, *key)))
	w.Check(testbed.Second(w.bind(app.ID)))

	w.Check(testbed.Second(e.Authn.RotateTokens(ctx, testbed.CallOf(w.user), app.ID, authn.Rotation{Key: testbed.PinnedCertificate, KeepClientKeys: true})))
	tenant := w.Store.View().Tenant(w.Tenant)
	if keys, bindings := tenant.Application(app.ID).ClientKeys, tenant.ApplicationBindings(app.ID); len(keys)+len(bindings) > 0 {
		t.Errorf("the application kept %d client keys and %d bindings", len(keys), len(bindings))
	}
	for _, err := range []error{
		testbed.Second(w.bind(app.ID)),
		testbed.Second(e.Applications.AddClientKey(ctx, testbed.CallOf(w.user), app.ID, *key)),
		testbed.Second(e.Authn.RotateTokens(ctx, testbed.CallOf(w.user), app.ID, authn.Rotation{Key: testbed.PinnedCertificate, ClientKey: key})),
		testbed.Second(e.Authn.IssueOpaqueToken(ctx, testbed.CallOf(w.user), app.ID, authn.OpaqueTokenSpec{Hash: testbed.RandomHash()})),
		testbed.Second(e.Authn.IssueOpaqueToken(ctx, testbed.CallOf(w.user), app.ID, authn.OpaqueTokenSpec{Hash: testbed.RandomHash(), SecretID: true})),
	} {
		testbed.WantError(t, err, fault.Conflict, "certificate")
	}
	registered, err := e.Applications.RegisterApplication(ctx, testbed.CallOf(w.user), applications.RegisterSpec{Name: "pinned", ClientKey: key})
	w.Check(err)
	if len(registered.Application.ClientKeys)+len(w.Store.View().Application(app.ID).ClientKeys) > 0 {
		t.Error("a registration added a client key")
	}
}

func TestDeveloperCannotChangePolicyInput(t *testing.T) {
	t.Parallel()
	a := testbed.NewAppFixture(t)
	change := func(by *rbac.Subject, in applications.ApplicationChange) error {
		in.IsCurrent = testbed.JustRead
		return testbed.Second(a.Engine.Applications.ChangeApplication(t.Context(), testbed.CallOf(by), a.Mine.ID, in))
	}
	open, closed := testbed.FullGrants("open"), testbed.FullGrants("open", "closed")
	none, prefixes := &[]entity.PrefixGrant{}, &[]entity.PrefixGrant{{Prefix: "pay-", Decrypt: true}}

	// The team is free while no policy reads it, or while the developer could create an equal application.
	a.PutPolicy(policies.PolicySpec{Expression: "identity.name != 'team'"})
	a.Check(change(a.Admin, applications.ApplicationChange{Grants: closed}))
	a.Check(change(a.Developer, applications.ApplicationChange{Team: "web", Grants: closed}))
	a.PutPolicy(policies.PolicySpec{Expression: "identity.team == 'web'"})
	a.Check(change(a.Developer, applications.ApplicationChange{Team: "batch", Grants: open}))

	for _, granted := range []applications.ApplicationChange{
		{Grants: closed, PrefixGrants: none},
		{Grants: open, PrefixGrants: prefixes},
		{Grants: []entity.Grant{{Context: "open", Decrypt: true, Compromised: true}}, PrefixGrants: none},
	} {
		granted.Team = "batch"
		a.Check(change(a.Admin, granted))
		for _, team := range []string{"web", ""} {
			testbed.WantError(t, change(a.Developer, applications.ApplicationChange{Team: team, Grants: granted.Grants}), fault.Forbidden, "identity.team")
		}
		a.Check(change(a.Developer, applications.ApplicationChange{Team: "batch", Description: "changed", Grants: granted.Grants}))
	}

	// A developer's update does not overwrite a concurrent decision of an administrator.
	for _, c := range []struct {
		before, admin applications.ApplicationChange
	}{
		{applications.ApplicationChange{Team: "web", Grants: closed}, applications.ApplicationChange{Team: "batch", Grants: closed}},
		{applications.ApplicationChange{Team: "batch", Grants: open}, applications.ApplicationChange{Team: "batch", Grants: open, PrefixGrants: prefixes}},
	} {
		a.Check(change(a.Admin, c.before))
		a.BeforeNext(func() { a.Check(change(a.Admin, c.admin)) })
		if err := change(a.Developer, applications.ApplicationChange{Team: "web", Grants: c.before.Grants}); !errors.Is(err, fault.Conflict) {
			t.Errorf("after a concurrent change: %v", err)
		}
	}
}

func TestPolicyThatTrustsDevelopersWarns(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	admin := w.UserNamed("ada", entity.Admin).Subject
	created, err := w.Engine.Policies.CreatePolicy(t.Context(), testbed.CallOf(admin), policies.PolicySpec{Name: "p", Expression: "identity.team == 'web'"})
	w.Check(err)
	changed, err := w.Engine.Policies.ChangePolicy(t.Context(), testbed.CallOf(admin), policies.PolicySpec{Name: "p", Expression: "identity.name == 'web'"})
	w.Check(err)
	if !strings.Contains(strings.Join(created.Warnings, ""), "identity.team") || !strings.Contains(strings.Join(changed.Warnings, ""), "identity.name") {
		t.Errorf("got warnings %q and %q, want them to name identity.team and identity.name",
			created.Warnings, changed.Warnings)
	}
}
