package engine_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"cryptoserve/engine"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/iam"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/secrets"
	"cryptoserve/engine/usecase"
)

// grantFixture has a secret store "kv", and an application that may use and manage the prefix "pay" and write "kv/pay/*".
type grantFixture struct {
	*fixture
	owner *rbac.Subject
}

func newGrantFixture(t *testing.T) *grantFixture {
	w := &grantFixture{fixture: newFixture(t)}
	w.owner = w.user(entity.Owner)
	w.must(errorOf(w.engine.CreateSecretStore(t.Context(), callOf(w.owner), "kv")))
	w.newPayApplication("pay")
	return w
}

func (w *grantFixture) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

// newPayApplication replaces the fixture's application.
func (w *grantFixture) newPayApplication(name string) {
	w.t.Helper()
	app, err := w.engine.CreateApplication(w.t.Context(), callOf(w.owner), iam.ApplicationSpec{
		Name: name, ClientKey: newClientKeySpec(1),
		PrefixGrants: []entity.PrefixGrant{{Prefix: "pay", Encrypt: true, Decrypt: true, Manage: true, MaxKeys: 2}},
		SecretGrants: []entity.SecretGrant{{Store: "kv", Path: "pay/*", Write: true}},
	})
	w.must(err)
	w.app = app
}

func (w *grantFixture) change(by *rbac.Subject, c iam.ApplicationChange) error {
	return errorOf(w.engine.ChangeApplication(w.t.Context(), callOf(by), w.app.ID, c))
}

func (w *grantFixture) createKey(s *rbac.Subject, name string) error {
	return errorOf(w.engine.CreateTransitKey(w.t.Context(), callOf(s), engine.TransitKeySpec{Name: name}))
}

func TestPrefixGrantsApplyToTheNativeAPI(t *testing.T) {
	t.Parallel()
	w, ctx := newGrantFixture(t), t.Context()
	w.must(errorOf(w.decrypt("payment-data", w.mustEncrypt("payment-data", "x", "").Ciphertext, "")))
	wantError(t, errorOf(w.encrypt("payroll", "x", "")), fault.NotFound, `"payroll" not found`)
	exists, missing := errorOf(w.encrypt("closed", "x", "")), errorOf(w.encrypt("absent", "x", ""))
	wantError(t, exists, fault.Forbidden, "permission denied")
	wantError(t, exists, fault.Forbidden, " closed --add --encrypt'")
	if strings.ReplaceAll(exists.Error(), "closed", "absent") != missing.Error() {
		t.Errorf("a denial reveals whether the context exists:\n%v\n%v", exists, missing)
	}

	// The prefix applies to a key's context. A key in another context looks like a missing key.
	for name, context := range map[string]string{"seal": "payment-data", "pay-hidden": "closed", "other": "closed"} {
		w.must(errorOf(w.engine.CreateKey(ctx, callOf(w.owner), engine.KeySpec{Name: name, Context: context, Algorithm: "Ed25519"})))
	}
	sign := func(key string) error {
		return errorOf(w.engine.Sign(ctx, w.call(), &engine.SignRequest{Key: key, Message: []byte("x")}))
	}
	w.must(sign("seal"))
	for key, want := range map[string]fault.Kind{
		"pay-hidden": fault.NotFound, "pay-absent": fault.NotFound, "other": fault.Forbidden, "absent": fault.Forbidden,
	} {
		wantError(t, sign(key), want, `"`+key+`"`)
	}
	list, err := w.engine.Contexts(ctx, w.call(), usecase.Range{})
	w.must(err)
	var names []string
	for name := range list {
		names = append(names, name)
	}
	if want := []string{"payment-data"}; !slices.Equal(names, want) || !slices.Equal(w.engine.UsableContexts(w.app), want) {
		t.Errorf("listed %v, usable %v", names, w.engine.UsableContexts(w.app))
	}

	// Narrowing the grant invalidates the cached decision of the same subject.
	s := subject(w.app)
	encrypt := func() error {
		return errorOf(w.engine.Encrypt(ctx, callOf(s), &engine.EncryptRequest{Context: "payment-data", Plaintext: []byte("x")}))
	}
	w.must(encrypt())
	w.must(w.change(w.owner, iam.ApplicationChange{PrefixGrants: &[]entity.PrefixGrant{{Prefix: "pay", Manage: true}}}))
	wantError(t, encrypt(), fault.Forbidden, "permission denied")
}

func TestPlansCountPatternGrants(t *testing.T) {
	t.Parallel()
	w := newGrantFixture(t)
	w.newContext(w.tenant, engine.ContextSpec{Name: "payroll"})
	w.must(w.change(w.owner, iam.ApplicationChange{Grants: []entity.Grant{{Context: "payroll", Decrypt: true}}}))
	for _, c := range []struct{ action, target, says, omits string }{
		{"context.disable", "payment-data", "2 applications", ""},
		{"application.delete", w.app.ID, "No other application may decrypt in 1 context (payroll)", ""},
		{"application.disable", w.app.ID, "kv/pay/*", ""},
		{"application.revoke-grant", w.app.ID + "/payroll", "A prefix grant also covers", "No other application"},
		{"application.revoke-grant", w.app.ID + "/pay*", "2 contexts", "No other application"},
		{"application.revoke-grant", w.app.ID + "/kv/pay/*", "these secrets", ""},
	} {
		plan, err := w.engine.PlanAction(t.Context(), callOf(w.owner), c.action, c.target)
		w.must(err)
		if text := effects(plan); !strings.Contains(text, c.says) || c.omits != "" && strings.Contains(text, c.omits) {
			t.Errorf("%s of %s: %s", c.action, c.target, text)
		}
	}
}

func TestOnlyAdministratorsChangePatternGrants(t *testing.T) {
	t.Parallel()
	w, ctx := newGrantFixture(t), t.Context()
	developer := w.user(entity.Developer)
	prefixes, paths := w.app.PrefixGrants, w.app.SecretGrants
	for _, spec := range []iam.ApplicationSpec{{Name: "a", PrefixGrants: prefixes}, {Name: "b", SecretGrants: paths}} {
		wantError(t, errorOf(w.engine.CreateApplication(ctx, callOf(developer), spec)), fault.Forbidden, "only administrators")
	}
	var err error
	w.app, err = w.engine.CreateApplication(ctx, callOf(developer), iam.ApplicationSpec{Name: "mine"})
	w.must(err)
	grant := iam.ApplicationChange{PrefixGrants: &prefixes, SecretGrants: &paths}
	wantError(t, w.change(developer, grant), fault.Forbidden, "only administrators")

	earlier, err := engine.New(engine.Config{HSM: w.hsm, Store: version3Store{w.store}, Audit: w.audit, Now: w.now})
	w.must(err)
	defer earlier.Close()
	wantError(t, errorOf(earlier.ChangeApplication(ctx, callOf(w.owner), w.app.ID, grant)), fault.Conflict, "cluster finalise")

	// The creator can still edit the application, whether the request repeats the grants or does not know them.
	w.must(w.change(w.owner, grant))
	w.must(w.change(developer, grant))
	w.must(w.change(developer, iam.ApplicationChange{Team: "web"}))
	if got := w.store.View().Application(w.app.ID); len(got.PrefixGrants) != 1 || len(got.SecretGrants) != 1 {
		t.Errorf("a change of team dropped grants: %+v", got.PatternGrants())
	}
	none := new([]entity.SecretGrant)
	wantError(t, w.change(developer, iam.ApplicationChange{SecretGrants: none}), fault.Forbidden, "only administrators")
	wantError(t, w.change(w.owner, iam.ApplicationChange{SecretGrants: none, SecretGrantsBefore: none}), fault.Conflict, "read them again")

	// A later store with the same name is not covered.
	w.must(w.engine.DeleteSecretStore(ctx, callOf(w.owner), "kv"))
	if got := w.store.View().Application(w.app.ID).SecretGrants; len(got) != 0 {
		t.Errorf("grants outlived their store: %+v", got)
	}
	wantError(t, w.change(w.owner, grant), fault.NotFound, "secret store create")
}

func TestInvalidPatternGrants(t *testing.T) {
	t.Parallel()
	field := func(err error) string {
		if invalid, ok := errors.AsType[*fault.Error](err); ok {
			return invalid.Fields[0].Name
		}
		return ""
	}
	type prefixes = []entity.PrefixGrant
	for _, c := range []struct {
		grants prefixes
		field  string
	}{
		{prefixes{{Prefix: entity.PrefixOf("*"), Manage: true}, {Prefix: entity.PrefixOf("a.*"), Encrypt: true}}, ""},
		{prefixes{{Prefix: entity.PrefixOf(""), Encrypt: true}}, "prefix_grants[0].pattern"},
		{prefixes{{Prefix: entity.PrefixOf("a*b*"), Encrypt: true}}, "prefix_grants[0].pattern"},
		{prefixes{{Encrypt: true}, {Decrypt: true}}, "prefix_grants[1].pattern"},
		{prefixes{{}}, "prefix_grants[0]"},
		{prefixes{{Encrypt: true, Compromised: true}}, "prefix_grants[0].compromised"},
		{prefixes{{Encrypt: true, MaxKeys: 1}}, "prefix_grants[0].max_keys"},
		{prefixes{{Decrypt: true, Budget: &entity.Budget{Records: 1}}}, "prefix_grants[0].budget"},
		{make(prefixes, entity.MaxPatternGrants+1), "prefix_grants"},
	} {
		if got := field(iam.CheckPrefixGrants(c.grants)); got != c.field {
			t.Errorf("%+v: field %q, want %q", c.grants[0], got, c.field)
		}
	}
	for path, valid := range map[string]bool{
		"*": true, "a": true, "a/*": true, "a/.*": true, "": false, "a/": false, "/a": false, "a//*": false, "a/../*": false,
		"*/a": false, "a**": false, strings.Repeat("a", 240): false,
	} {
		if got := field(iam.CheckSecretGrants([]entity.SecretGrant{{Store: "kv", Path: path, Read: true}})); (got == "") != valid {
			t.Errorf("path %q: field %q", path, got)
		}
	}
}

func TestKeyQuota(t *testing.T) {
	t.Parallel()
	w := newGrantFixture(t)
	var records []audit.Record
	w.audit.onAppend = func(r *audit.Record) { records = append(records, *r) }
	first := subject(w.app)
	w.must(w.createKey(first, "pay-1")) // the context payment-data does not count
	w.audit.onAppend = nil
	if len(records) != 2 || records[0].Result != audit.Started || records[1].Result != audit.Success ||
		records[0].Administrative || records[1].Administrative {
		t.Errorf("audit records: %+v", records)
	}

	// Two requests pass every check on their nodes, but only one fits.
	other := w.secondEngine()
	w.beforeNext(func() {
		w.must(errorOf(other.CreateTransitKey(t.Context(), callOf(first), engine.TransitKeySpec{Name: "pay-2"})))
	})
	wantError(t, w.createKey(first, "pay-3"), fault.Forbidden, "--max-keys")
	w.must(w.createKey(first, "pay-2"))
	w.must(errorOf(w.engine.RotateTransitKey(t.Context(), callOf(first), "pay-2")))
	wantError(t, w.createKey(first, "other"), fault.Forbidden, "permission denied")

	w.newPayApplication("second")
	w.must(w.createKey(subject(w.app), "pay-3"))
}

// TestApplicationWritesAreRechecked revokes a credential or grant between the authorization of a write and its commit.
func TestApplicationWritesAreRechecked(t *testing.T) {
	t.Parallel()
	w, ctx := newGrantFixture(t), t.Context()
	w.must(errorOf(w.engine.CreateIssuer(ctx, callOf(w.owner), iam.IssuerSpec{
		Name: "k8s", Issuer: "https://k8s.example.org", Audience: "keys",
		Keys: iam.KeySource{Discovery: true, Discoverable: func(string) bool { return true }},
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
			s.ByClientKey, s.Credential = true, w.app.ClientKeys[0].ID
			return command.RemoveClientKey{Tenant: s.Tenant, Application: s.ID, Key: s.Credential}
		},
		"binding": func(s *rbac.Subject) command.Command {
			binding, err := w.engine.CreateBinding(ctx, callOf(w.owner), s.ID, iam.BindingSpec{Issuer: "k8s", Subject: "ns:pay"})
			w.must(err)
			s.Workload, s.Credential = &rbac.Workload{}, binding.Record.ID
			return command.DeleteBinding{Tenant: s.Tenant, Binding: s.Credential}
		},
		"opaque token": func(s *rbac.Subject) command.Command {
			hash := [32]byte{8}
			w.must(errorOf(w.engine.IssueOpaqueToken(ctx, callOf(w.owner), s.ID, iam.OpaqueTokenSpec{Hash: hash})))
			found, err := w.engine.OpaqueSubject(hash)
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
		s, ref := subject(w.app), secrets.Ref{Store: "kv", Path: "pay/" + name}
		revocation := prepare(s)
		w.must(errorOf(w.engine.WriteSecret(ctx, callOf(s), ref, []byte("{}"), nil)))
		w.beforeNext(func() { w.must(errorOf(w.store.Propose(ctx, revocation))) })
		want := fault.Unauthenticated
		if name == "grant" {
			want = fault.Forbidden
		}
		if _, err := w.engine.WriteSecret(ctx, callOf(s), ref, []byte("{}"), nil); fault.Of(err) != want {
			t.Errorf("%s: %v", name, err)
		}
	}

	w.newPayApplication("manager")
	w.beforeNext(func() {
		w.must(w.change(w.owner, iam.ApplicationChange{PrefixGrants: &[]entity.PrefixGrant{{Prefix: "pay", Encrypt: true}}}))
	})
	wantError(t, w.createKey(subject(w.app), "pay-1"), fault.Forbidden, "grant was revoked")
}
