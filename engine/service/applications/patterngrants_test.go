package applications_test

import (
	"slices"
	"strings"
	"testing"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/applications"
	"cryptoserve/engine/service/authn"
	"cryptoserve/engine/service/contexts"
	"cryptoserve/engine/service/encryption"
	"cryptoserve/engine/service/keyops"
	"cryptoserve/engine/service/namedkeys"
	"cryptoserve/engine/service/secrets"
	"cryptoserve/engine/service/transit"
	"cryptoserve/engine/usecase"
)

// grantFixture has a secret store "kv", and an application that may use and manage the prefix "pay" and write "kv/pay/*".
type grantFixture struct {
	*testbed.Fixture
	owner *rbac.Subject
}

func newGrantFixture(t *testing.T) *grantFixture {
	w := &grantFixture{Fixture: testbed.New(t)}
	w.owner = w.User(entity.Owner)
	w.must(testbed.ErrorOf(w.Engine.Secrets.CreateSecretStore(t.Context(), testbed.CallOf(w.owner), "kv")))
	w.newPayApplication("pay")
	return w
}

func (w *grantFixture) must(err error) {
	w.T.Helper()
	if err != nil {
		w.T.Fatal(err)
	}
}

// newPayApplication replaces the fixture's application.
func (w *grantFixture) newPayApplication(name string) {
	w.T.Helper()
	app, err := w.Engine.Applications.CreateApplication(w.T.Context(), testbed.CallOf(w.owner), applications.ApplicationSpec{
		Name: name, ClientKey: testbed.NewClientKeySpec(1),
		PrefixGrants: []entity.PrefixGrant{{Prefix: "pay", Encrypt: true, Decrypt: true, Manage: true, MaxKeys: 2}},
		SecretGrants: []entity.SecretGrant{{Store: "kv", Path: "pay/*", Write: true}},
	})
	w.must(err)
	w.App = app
}

func (w *grantFixture) change(by *rbac.Subject, c applications.ApplicationChange) error {
	c.IsCurrent = testbed.JustRead
	return testbed.ErrorOf(w.Engine.Applications.ChangeApplication(w.T.Context(), testbed.CallOf(by), w.App.ID, c))
}

func (w *grantFixture) createKey(s *rbac.Subject, name string) error {
	return testbed.ErrorOf(w.Engine.Transit.CreateKey(w.T.Context(), testbed.CallOf(s), transit.KeySpec{Name: name}))
}

func TestPrefixGrantsApplyToTheNativeAPI(t *testing.T) {
	t.Parallel()
	w, ctx := newGrantFixture(t), t.Context()
	w.must(testbed.ErrorOf(w.Decrypt("payment-data", w.MustEncrypt("payment-data", "x", "").Ciphertext, "")))
	testbed.WantError(t, testbed.ErrorOf(w.Encrypt("payroll", "x", "")), fault.NotFound, `"payroll" not found`)
	exists, missing := testbed.ErrorOf(w.Encrypt("closed", "x", "")), testbed.ErrorOf(w.Encrypt("absent", "x", ""))
	testbed.WantError(t, exists, fault.Forbidden, "permission denied")
	testbed.WantError(t, exists, fault.Forbidden, " closed --add --encrypt'")
	if strings.ReplaceAll(exists.Error(), "closed", "absent") != missing.Error() {
		t.Errorf("a denial reveals whether the context exists:\n%v\n%v", exists, missing)
	}

	// The prefix applies to a key's context. A key in another context looks like a missing key.
	for name, context := range map[string]string{"seal": "payment-data", "pay-hidden": "closed", "other": "closed"} {
		w.must(testbed.ErrorOf(w.Engine.NamedKeys.CreateKey(ctx, testbed.CallOf(w.owner), namedkeys.KeySpec{Name: name, Context: context, Algorithm: "Ed25519"})))
	}
	sign := func(key string) error {
		return testbed.ErrorOf(w.Engine.KeyOps.Sign(ctx, w.Call(), &keyops.SignRequest{Key: key, Message: []byte("x")}))
	}
	w.must(sign("seal"))
	for key, want := range map[string]fault.Kind{
		"pay-hidden": fault.NotFound, "pay-absent": fault.NotFound, "other": fault.Forbidden, "absent": fault.Forbidden,
	} {
		testbed.WantError(t, sign(key), want, `"`+key+`"`)
	}
	list, err := w.Engine.Contexts.Contexts(ctx, w.Call(), usecase.Range{})
	w.must(err)
	var names []string
	for name := range list {
		names = append(names, name)
	}
	if want := []string{"payment-data"}; !slices.Equal(names, want) || !slices.Equal(w.Engine.Applications.UsableContexts(w.App), want) {
		t.Errorf("listed %v, usable %v", names, w.Engine.Applications.UsableContexts(w.App))
	}

	// Narrowing the grant invalidates the cached decision of the same subject.
	s := testbed.Subject(w.App)
	encrypt := func() error {
		return testbed.ErrorOf(w.Engine.Encryption.Encrypt(ctx, testbed.CallOf(s), &encryption.EncryptRequest{Context: "payment-data", Plaintext: []byte("x")}))
	}
	w.must(encrypt())
	w.must(w.change(w.owner, applications.ApplicationChange{PrefixGrants: &[]entity.PrefixGrant{{Prefix: "pay", Manage: true}}}))
	testbed.WantError(t, encrypt(), fault.Forbidden, "permission denied")
}

func TestPlansCountPatternGrants(t *testing.T) {
	t.Parallel()
	w := newGrantFixture(t)
	w.NewContext(w.Tenant, contexts.ContextSpec{Name: "payroll"})
	w.must(w.change(w.owner, applications.ApplicationChange{Grants: []entity.Grant{{Context: "payroll", Decrypt: true}}}))
	for _, c := range []struct{ action, target, says, omits string }{
		{"context.disable", "payment-data", "2 applications", ""},
		{"application.delete", w.App.ID, "No other application may decrypt in 1 context (payroll)", ""},
		{"application.disable", w.App.ID, "kv/pay/*", ""},
		{"application.revoke-grant", w.App.ID + "/payroll", "A prefix grant also covers", "No other application"},
		{"application.revoke-grant", w.App.ID + "/pay*", "2 contexts", "No other application"},
		{"application.revoke-grant", w.App.ID + "/kv/pay/*", "these secrets", ""},
	} {
		plan, err := w.Engine.Confirmation.PlanAction(t.Context(), testbed.CallOf(w.owner), c.action, c.target, nil)
		w.must(err)
		if text := testbed.Effects(plan); !strings.Contains(text, c.says) || c.omits != "" && strings.Contains(text, c.omits) {
			t.Errorf("%s of %s: got effects %q, want them to contain %q and omit %q",
				c.action, c.target, text, c.says, c.omits)
		}
	}
}

func TestOnlyAdministratorsChangePatternGrants(t *testing.T) {
	t.Parallel()
	w, ctx := newGrantFixture(t), t.Context()
	developer := w.User(entity.Developer)
	prefixes, paths := w.App.PrefixGrants, w.App.SecretGrants
	for _, spec := range []applications.ApplicationSpec{{Name: "a", PrefixGrants: prefixes}, {Name: "b", SecretGrants: paths}} {
		testbed.WantError(t, testbed.ErrorOf(w.Engine.Applications.CreateApplication(ctx, testbed.CallOf(developer), spec)), fault.Forbidden, "only administrators")
	}
	var err error
	w.App, err = w.Engine.Applications.CreateApplication(ctx, testbed.CallOf(developer), applications.ApplicationSpec{Name: "mine"})
	w.must(err)
	grant := applications.ApplicationChange{PrefixGrants: &prefixes, SecretGrants: &paths}
	testbed.WantError(t, w.change(developer, grant), fault.Forbidden, "only administrators")

	// The creator can still edit the application, whether the request repeats the grants or does not know them.
	w.must(w.change(w.owner, grant))
	w.must(w.change(developer, grant))
	w.must(w.change(developer, applications.ApplicationChange{Team: "web"}))
	if got := w.Store.View().Application(w.App.ID); len(got.PrefixGrants) != 1 || len(got.SecretGrants) != 1 {
		t.Errorf("a change of team dropped grants: %+v", got.PatternGrants())
	}
	none := new([]entity.SecretGrant)
	testbed.WantError(t, w.change(developer, applications.ApplicationChange{SecretGrants: none}), fault.Forbidden, "only administrators")
	testbed.WantError(t, w.change(w.owner, applications.ApplicationChange{SecretGrants: none, SecretGrantsBefore: none}), fault.Conflict, "read them again")

	// A later store with the same name is not covered.
	w.must(w.Engine.Secrets.DeleteSecretStore(ctx, testbed.CallOf(w.owner), "kv"))
	if got := w.Store.View().Application(w.App.ID).SecretGrants; len(got) != 0 {
		t.Errorf("grants outlived their store: %+v", got)
	}
	testbed.WantError(t, w.change(w.owner, grant), fault.NotFound, "secret store create")
}

func TestKeyQuota(t *testing.T) {
	t.Parallel()
	w := newGrantFixture(t)
	var records []audit.Record
	w.Audit.OnAppend = func(r *audit.Record) { records = append(records, *r) }
	first := testbed.Subject(w.App)
	w.must(w.createKey(first, "pay-1")) // the context payment-data does not count
	w.Audit.OnAppend = nil
	if len(records) != 2 || records[0].Result != audit.Started || records[1].Result != audit.Success ||
		records[0].Reserve != audit.ReserveNone || records[1].Reserve != audit.ReserveNone {
		t.Errorf("audit records: %+v", records)
	}

	// Two requests pass every check on their nodes, but only one fits.
	other := w.SecondEngine()
	w.BeforeNext(func() {
		w.must(testbed.ErrorOf(other.Transit.CreateKey(t.Context(), testbed.CallOf(first), transit.KeySpec{Name: "pay-2"})))
	})
	testbed.WantError(t, w.createKey(first, "pay-3"), fault.Forbidden, "--max-keys")
	w.must(w.createKey(first, "pay-2"))
	w.must(testbed.ErrorOf(w.Engine.Transit.RotateKey(t.Context(), testbed.CallOf(first), "pay-2")))
	testbed.WantError(t, w.createKey(first, "other"), fault.Forbidden, "permission denied")

	w.newPayApplication("second")
	w.must(w.createKey(testbed.Subject(w.App), "pay-3"))
}

// TestApplicationWritesAreRechecked revokes a credential or grant between the authorization of a write and its commit.
func TestApplicationWritesAreRechecked(t *testing.T) {
	t.Parallel()
	w, ctx := newGrantFixture(t), t.Context()
	w.must(testbed.ErrorOf(w.Engine.Applications.CreateIssuer(ctx, testbed.CallOf(w.owner), applications.IssuerSpec{
		Name: "k8s", Issuer: "https://k8s.example.org", Audience: "keys",
		Keys: applications.KeySource{Discovery: true, Discoverable: func(string) bool { return true }},
	})))
	// Each case may modify the subject, and returns the revocation.
	for name, prepare := range map[string]func(s *rbac.Subject) command.Command{
		"disabled": func(s *rbac.Subject) command.Command {
			return command.SetApplicationStatus{Tenant: s.Tenant, Application: s.ID, Status: entity.Disabled}
		},
		"deleted": func(s *rbac.Subject) command.Command {
			return command.DeleteApplication{Tenant: s.Tenant, Application: s.ID}
		},
		"all tokens": func(s *rbac.Subject) command.Command {
			s.IssuedAt = 5
			return command.RevokeApplicationTokens{Tenant: s.Tenant, Application: s.ID, NotBefore: 5999}
		},
		"one token": func(s *rbac.Subject) command.Command {
			s.Token = [32]byte{7}
			return command.RevokeAccess{At: 1, Token: entity.RevokedToken{Token: s.Token, Tenant: s.Tenant, Application: s.ID, ExpiresAt: 9}}
		},
		"certificate": func(s *rbac.Subject) command.Command {
			s.ByCertificate = true
			return command.SetApplicationKey{Tenant: s.Tenant, Application: s.ID, KeyID: "next", PublicKey: make([]byte, 32)}
		},
		"client key": func(s *rbac.Subject) command.Command {
			s.ByClientKey, s.Credential = true, w.App.ClientKeys[0].ID
			return command.RemoveClientKey{Tenant: s.Tenant, Application: s.ID, Key: s.Credential}
		},
		"binding": func(s *rbac.Subject) command.Command {
			binding, err := w.Engine.Applications.CreateBinding(ctx, testbed.CallOf(w.owner), s.ID, entity.BindingSpec{Issuer: "k8s", Subject: "ns:pay"})
			w.must(err)
			s.Workload, s.Credential = &rbac.Workload{}, binding.Record.ID
			return command.DeleteBinding{Tenant: s.Tenant, Binding: s.Credential}
		},
		"opaque token": func(s *rbac.Subject) command.Command {
			hash := [32]byte{8}
			w.must(testbed.ErrorOf(w.Engine.Authn.IssueOpaqueToken(ctx, testbed.CallOf(w.owner), s.ID, authn.OpaqueTokenSpec{Hash: hash})))
			found, err := w.Engine.Authn.OpaqueSubject(hash)
			w.must(err)
			*s = *found
			return command.RevokeOpaqueToken{Hash: hash}
		},
		"grant": func(s *rbac.Subject) command.Command {
			return command.ChangeApplication{Tenant: s.Tenant, Application: s.ID, Patterns: &entity.PatternGrants{
				Secrets: []entity.SecretGrant{{Store: "kv", Path: "*", Read: true}},
			}}
		},
	} {
		w.newPayApplication(name)
		s, ref := testbed.Subject(w.App), secrets.Ref{Store: "kv", Path: "pay/" + name}
		revocation := prepare(s)
		w.must(testbed.ErrorOf(w.Engine.Secrets.WriteSecret(ctx, testbed.CallOf(s), ref, []byte("{}"), nil)))
		w.BeforeNext(func() { w.must(testbed.ErrorOf(w.Store.Propose(ctx, revocation))) })
		want := fault.Unauthenticated
		if name == "grant" {
			want = fault.Forbidden
		}
		if _, err := w.Engine.Secrets.WriteSecret(ctx, testbed.CallOf(s), ref, []byte("{}"), nil); fault.Of(err) != want {
			t.Errorf("WriteSecret, %s: got %v, want %v", name, err, testbed.Outcome(want))
		}
	}

	w.newPayApplication("manager")
	w.BeforeNext(func() {
		w.must(w.change(w.owner, applications.ApplicationChange{PrefixGrants: &[]entity.PrefixGrant{{Prefix: "pay", Encrypt: true}}}))
	})
	testbed.WantError(t, w.createKey(testbed.Subject(w.App), "pay-1"), fault.Forbidden, "grant was revoked")
}
