package engine_test

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"cryptoserve/engine"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/iam"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
	"cryptoserve/tools/dev/testenv"
)

// newUserSubject creates a user with the given roles and returns the subject of a new session for that user.
func (w *fixture) newUserSubject(tenant, name string, roles ...entity.Role) *rbac.Subject {
	w.t.Helper()
	u, err := w.engine.CreateUser(w.t.Context(), w.appliance(tenant), iam.UserSpec{Name: name, Roles: roles})
	if err != nil {
		w.t.Fatal(err)
	}
	now := w.now()
	session := entity.Session{User: u.ID, Tenant: tenant, CreatedAt: now.UnixMilli(), ExpiresAt: now.Add(7 * 24 * time.Hour).UnixMilli()}
	rand.Read(session.Hash[:])
	if err := w.engine.StartSession(w.t.Context(), w.appliance(tenant), session); err != nil {
		w.t.Fatal(err)
	}
	s := w.engine.SessionSubject(session.Hash)
	if s == nil {
		w.t.Fatal("the session stands for nobody")
	}
	return s
}

// records returns the audit records written during run.
func (w *fixture) records(run func()) []audit.Record {
	var mu sync.Mutex
	var list []audit.Record
	w.audit.onAppend = func(r *audit.Record) {
		mu.Lock()
		defer mu.Unlock()
		list = append(list, *r)
	}
	run()
	w.audit.onAppend = nil
	return list
}

// appFixture is a fixture with users in several roles for testing application management.
type appFixture struct {
	*fixture
	owner, admin, developer, other, viewer *rbac.Subject
	foreign                                *rbac.Subject // the owner of another tenant
	mine                                   *entity.Application
}

func newAppFixture(t *testing.T) *appFixture {
	w := newFixture(t)
	a := &appFixture{
		fixture: w, owner: w.newUserSubject(w.tenant, "ow", entity.Owner), admin: w.newUserSubject(w.tenant, "ad", entity.Admin),
		developer: w.newUserSubject(w.tenant, "de", entity.Developer), other: w.newUserSubject(w.tenant, "ot", entity.Developer),
		viewer: w.newUserSubject(w.tenant, "vi", entity.Viewer), foreign: w.newUserSubject(w.newTenant("second"), "fo", entity.Owner),
	}
	w.selfService("open")
	w.selfService("default")
	a.mine = a.create(a.developer, iam.ApplicationSpec{Name: "mine", Grants: fullGrants("open")})
	return a
}

// selfService creates a context that developers can grant to their applications.
func (w *fixture) selfService(name string) {
	w.t.Helper()
	w.newContext(w.tenant, engine.ContextSpec{Name: name})
	c := *w.store.View().Tenant(w.tenant).Context(name)
	c.SelfService, c.Revision = true, c.Revision+1
	if _, err := w.store.Propose(w.t.Context(), command.ChangeContext{Context: c}); err != nil {
		w.t.Fatal(err)
	}
}

func fullGrants(contexts ...string) []entity.Grant {
	var list []entity.Grant
	for _, c := range contexts {
		list = append(list, entity.Grant{Context: c, Encrypt: true, Decrypt: true})
	}
	return list
}

func (a *appFixture) create(s *rbac.Subject, spec iam.ApplicationSpec) *entity.Application {
	a.t.Helper()
	app, err := a.engine.CreateApplication(a.t.Context(), callOf(s), spec)
	if err != nil {
		a.t.Fatal(err)
	}
	return app
}

// TestApplicationPermissions runs each operation as each kind of subject and checks the audit records.
func TestApplicationPermissions(t *testing.T) {
	t.Parallel()
	a := newAppFixture(t)
	ctx := t.Context()
	const ok, forbidden, missing = fault.Unknown, fault.Forbidden, fault.NotFound
	id := a.mine.ID
	useCases := []struct {
		action  rbac.Action
		changes bool
		run     func(*usecase.Call) error
		// Expected errors for the application's creator, another developer, a viewer, and another tenant's owner.
		maker, developer, viewer, foreign fault.Kind
	}{
		{rbac.ListApplications, false, func(c *usecase.Call) error { _, err := listAll(a.engine.Applications)(ctx, c); return err }, ok, ok, ok, ok},
		{rbac.ReadApplication, false, func(c *usecase.Call) error { _, err := a.engine.ReadApplication(ctx, c, id); return err }, ok, ok, ok, missing},
		{rbac.ReadTokens, false, func(c *usecase.Call) error { _, err := a.engine.ApplicationTokens(ctx, c, id); return err }, ok, ok, ok, missing},
		{rbac.ChangeApplication, true, func(c *usecase.Call) error {
			_, err := a.engine.ChangeApplication(ctx, c, id, iam.ApplicationChange{Team: "t", Grants: fullGrants("open")})
			return err
		}, ok, forbidden, forbidden, missing},
		{rbac.DisableApplication, true, func(c *usecase.Call) error {
			_, err := a.engine.SetApplicationStatus(ctx, c, id, entity.Disabled)
			return err
		}, ok, forbidden, forbidden, missing},
		{rbac.EnableApplication, true, func(c *usecase.Call) error {
			_, err := a.engine.SetApplicationStatus(ctx, c, id, entity.Enabled)
			return err
		}, ok, forbidden, forbidden, missing},
		{rbac.AddClientKey, true, func(c *usecase.Call) error {
			return errorOf(a.engine.AddClientKey(ctx, c, id, *newClientKeySpec(1)))
		}, ok, forbidden, forbidden, missing},
		{rbac.RemoveClientKey, true, func(c *usecase.Call) error {
			return a.engine.RemoveClientKey(ctx, c, id, entity.ClientKeyID(newClientKeySpec(1).PublicKey))
		}, ok, forbidden, forbidden, missing},
		{rbac.RotateTokens, true, func(c *usecase.Call) error {
			_, err := a.engine.RotateTokens(ctx, c, id, iam.Rotation{})
			return err
		}, ok, forbidden, forbidden, missing},
		{rbac.RevokeTokens, true, func(c *usecase.Call) error { return a.engine.RevokeTokens(ctx, c, id) }, ok, forbidden, forbidden, missing},
		{rbac.IssueToken, true, func(c *usecase.Call) error {
			family := a.family(a.mine, fmt.Sprintf("fam_%d", time.Now().UnixNano()), [32]byte{1})
			if c.Subject != nil {
				family.Tenant = c.Subject.Tenant
			}
			return a.engine.StartRefresh(ctx, c, family)
		}, ok, forbidden, forbidden, missing},
		{rbac.DeleteApplication, true, func(c *usecase.Call) error { return a.engine.DeleteApplication(ctx, c, id) }, ok, forbidden, forbidden, missing},
	}
	for _, u := range useCases {
		for _, by := range []struct {
			name string
			call *usecase.Call
			want fault.Kind
		}{
			{"nobody", callOf(nil), fault.Unauthenticated},
			{"an application", a.call(), forbidden},
			{"another developer", callOf(a.other), u.developer},
			{"a viewer", callOf(a.viewer), u.viewer},
			{"another tenant", callOf(a.foreign), u.foreign},
			{"its maker", callOf(a.developer), u.maker},
		} {
			var err error
			records := a.records(func() { err = u.run(by.call) })
			if fault.Of(err) != by.want {
				t.Errorf("%s by %s: %v, want %v", u.action, by.name, err, by.want)
			}
			wanted := []audit.Result{audit.Success}
			switch {
			case by.want != ok:
				wanted = []audit.Result{audit.Denied}
			case u.changes:
				wanted = []audit.Result{audit.Started, audit.Success}
			}
			var results []audit.Result
			for _, r := range records {
				results = append(results, r.Result)
				if r.Action != string(u.action) || by.want == ok && u.action != rbac.ListApplications && r.Resource != id {
					t.Errorf("%s by %s: recorded as %s of %q", u.action, by.name, r.Action, r.Resource)
				}
			}
			if !slices.Equal(results, wanted) {
				t.Errorf("%s by %s: recorded %v, want %v", u.action, by.name, results, wanted)
			}
		}
	}
	if list, err := listAll(a.engine.Applications)(ctx, callOf(a.foreign)); err != nil || len(list) != 0 {
		t.Errorf("another tenant's owner lists %d applications: %v", len(list), err)
	}
}

// TestGrantPermissions creates and updates applications with each kind of grant.
func TestGrantPermissions(t *testing.T) {
	t.Parallel()
	a := newAppFixture(t)
	budget := &entity.Budget{Records: 1, Seconds: 60}
	grant := func(edit func(*entity.Grant)) []entity.Grant {
		g := fullGrants("open")
		edit(&g[0])
		return g
	}
	for _, c := range []struct {
		name             string
		grants           []entity.Grant
		developer, admin fault.Kind
	}{
		{"open to developers", fullGrants("open"), fault.Unknown, fault.Unknown},
		{"not open", fullGrants("user-pii"), fault.Forbidden, fault.Unknown},
		{"one of two not open", fullGrants("open", "user-pii"), fault.Forbidden, fault.Unknown},
		{"compromised", grant(func(g *entity.Grant) { g.Compromised = true }), fault.Forbidden, fault.Unknown},
		{"a budget", grant(func(g *entity.Grant) { g.Budget = budget }), fault.Forbidden, fault.Unknown},
		{"a budget without a window", grant(func(g *entity.Grant) { g.Budget = &entity.Budget{Records: 1} }), fault.Malformed, fault.Malformed},
		{"nothing", []entity.Grant{{Context: "open"}}, fault.Malformed, fault.Malformed},
		{"compromised to encrypt", []entity.Grant{{Context: "open", Encrypt: true, Compromised: true}}, fault.Malformed, fault.Malformed},
		{"what does not exist", fullGrants("nowhere"), fault.NotFound, fault.NotFound},
		{"not a name", fullGrants("No Name"), fault.Malformed, fault.Malformed},
		{"twice", fullGrants("open", "open"), fault.Malformed, fault.Malformed},
	} {
		for who, by := range map[string]struct {
			s    *rbac.Subject
			want fault.Kind
		}{"developer": {a.developer, c.developer}, "admin": {a.admin, c.admin}} {
			spec := iam.ApplicationSpec{Name: c.name, Grants: c.grants}
			if _, err := a.engine.CreateApplication(t.Context(), callOf(by.s), spec); fault.Of(err) != by.want {
				t.Errorf("%s makes an application with %s: %v, want %v", who, c.name, err, by.want)
			}
			app := a.create(by.s, iam.ApplicationSpec{Name: "changed to " + c.name})
			_, err := a.engine.ChangeApplication(t.Context(), callOf(by.s), app.ID, iam.ApplicationChange{Grants: c.grants})
			if fault.Of(err) != by.want {
				t.Errorf("%s changes an application to %s: %v, want %v", who, c.name, err, by.want)
			}
		}
	}
	// A developer can keep or narrow a grant from an administrator, but cannot widen it.
	given := []entity.Grant{{Context: "user-pii", Decrypt: true, Compromised: true, Budget: budget}}
	change := func(s *rbac.Subject, grants, before []entity.Grant) error {
		_, err := a.engine.ChangeApplication(t.Context(), callOf(s), a.mine.ID, iam.ApplicationChange{Grants: grants, Before: before})
		return err
	}
	if err := change(a.admin, given, nil); err != nil {
		t.Fatal(err)
	}
	edited := func(edit func(*entity.Grant)) []entity.Grant {
		g := slices.Clone(given)
		edit(&g[0])
		return g
	}
	for name, c := range map[string]struct {
		grants []entity.Grant
		want   fault.Kind
	}{
		"kept":           {given, fault.Unknown},
		"to encrypt too": {edited(func(g *entity.Grant) { g.Encrypt = true }), fault.Forbidden},
		"another budget": {edited(func(g *entity.Grant) { g.Budget = &entity.Budget{Records: 2, Seconds: 60} }), fault.Forbidden},
		"no budget":      {edited(func(g *entity.Grant) { g.Budget = nil }), fault.Forbidden},
	} {
		if err := change(a.developer, c.grants, nil); fault.Of(err) != c.want {
			t.Errorf("%s: %v, want %v", name, err, c.want)
		}
	}
	if err := change(a.developer, given, fullGrants("open")); !errors.Is(err, fault.Conflict) {
		t.Errorf("a change of grants that were others: %v", err)
	}
	if err := change(a.developer, edited(func(g *entity.Grant) { g.Compromised = false }), given); err != nil {
		t.Errorf("less: %v", err)
	}
}

func TestBadApplications(t *testing.T) {
	t.Parallel()
	a := newAppFixture(t)
	for name, spec := range map[string]iam.ApplicationSpec{
		"no name":                {},
		"long name":              {Name: strings.Repeat("a", entity.ApplicationNameMax+1)},
		"name of two lines":      {Name: "a\nb"},
		"name with a zero":       {Name: "a\x00b"},
		"name with bad UTF-8":    {Name: "a\xff"},
		"name of blanks":         {Name: " "},
		"long team":              {Name: "a", Team: strings.Repeat("a", entity.TeamMax+1)},
		"environment with zero":  {Name: "a", Environment: "a\x00b"},
		"long environment":       {Name: "a", Environment: strings.Repeat("a", entity.EnvironmentMax+1)},
		"long description":       {Name: "a", Description: strings.Repeat("a", iam.ApplicationDescriptionMax+1)},
		"short key":              {Name: "a", Key: iam.ApplicationKey{PublicKey: make([]byte, 31)}},
		"short certificate hash": {Name: "a", Key: iam.ApplicationKey{Certificate: make([]byte, 31)}},
	} {
		if _, err := a.engine.CreateApplication(t.Context(), callOf(a.owner), spec); !errors.Is(err, fault.Malformed) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if _, err := a.engine.CreateApplication(t.Context(), callOf(a.developer), iam.ApplicationSpec{Name: "mine"}); !errors.Is(err, fault.Conflict) {
		t.Errorf("a second application of the name: %v", err)
	}
	certificate := []byte(strings.Repeat("c", 32))
	proof := func(s *rbac.Subject, names ...string) (list []iam.KeyProof) {
		for _, name := range names {
			list = append(list, iam.KeyProof{Key: [32]byte(certificate), Tenant: s.Tenant, Application: name})
		}
		return list
	}
	spec := iam.ApplicationSpec{Name: "pinned", Key: iam.ApplicationKey{Certificate: certificate, Proofs: proof(a.owner, "pinned")}}
	first := a.create(a.owner, spec)
	if len(first.PublicKey) != 0 || len(first.SealedKey) != 0 || a.engine.ApplicationByCertificate([32]byte(certificate)) == nil {
		t.Errorf("an application with a certificate: %d bytes of a key", len(first.PublicKey))
	}
	spec.Name, spec.Key.Proofs = "pinned too", proof(a.foreign, "pinned too")
	if _, err := a.engine.CreateApplication(t.Context(), callOf(a.foreign), spec); !errors.Is(err, fault.Conflict) {
		t.Errorf("the certificate of an application of another tenant: %v", err)
	}
	spec.Key.Proofs = proof(a.owner, a.mine.ID)
	if _, err := a.engine.RotateTokens(t.Context(), callOf(a.owner), a.mine.ID, iam.Rotation{Key: spec.Key}); !errors.Is(err, fault.Conflict) {
		t.Errorf("rotating to the certificate of another application: %v", err)
	}
	if _, err := a.engine.RotateTokens(t.Context(), callOf(a.owner), first.ID, iam.Rotation{}); !errors.Is(err, fault.Conflict) {
		t.Errorf("rotating without the next key: %v", err)
	}
}

// TestInvariant04TokensEnd revokes an application's tokens by each available method. Old tokens must lose access
// whether they were verified before or after the revocation, and new tokens must work.
func TestInvariant04TokensEnd(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(*appFixture) error{
		"rotate": func(a *appFixture) error {
			_, err := a.engine.RotateTokens(a.t.Context(), callOf(a.developer), a.mine.ID, iam.Rotation{})
			return err
		},
		"revoke": func(a *appFixture) error { return a.engine.RevokeTokens(a.t.Context(), callOf(a.developer), a.mine.ID) },
		"disable": func(a *appFixture) error {
			_, err := a.engine.SetApplicationStatus(a.t.Context(), callOf(a.developer), a.mine.ID, entity.Disabled)
			return err
		},
		"delete": func(a *appFixture) error {
			return a.engine.DeleteApplication(a.t.Context(), callOf(a.developer), a.mine.ID)
		},
	} {
		t.Run(name, func(t *testing.T) {
			a := newAppFixture(t)
			at := func(ahead time.Duration) *rbac.Subject {
				s := subject(a.mine)
				s.IssuedAt = a.now().Add(ahead).Unix()
				return s
			}
			encrypt := func(s *rbac.Subject) error {
				_, err := a.engine.Encrypt(t.Context(), callOf(s), &engine.EncryptRequest{Context: "open", Plaintext: []byte("p")})
				return err
			}
			used, ahead := at(0), at(iam.TokenLeeway)
			if err := encrypt(used); err != nil {
				t.Fatal(err)
			}
			if err := a.engine.StartRefresh(t.Context(), callOf(a.developer), a.family(a.mine, "fam_1", [32]byte{1})); err != nil {
				t.Fatal(err)
			}
			info, err := a.engine.ApplicationTokens(t.Context(), callOf(a.developer), a.mine.ID)
			if err != nil || len(info.Families) != 1 || info.Families[0].ID != "fam_1" {
				t.Fatalf("families %v, %v", info.Families, err)
			}
			if err := end(a); err != nil {
				t.Fatal(err)
			}
			for what, s := range map[string]*rbac.Subject{"used before": used, "from a clock that is ahead": ahead, "not used before": at(0)} {
				if err := encrypt(s); !errors.Is(err, fault.Unauthenticated) {
					t.Errorf("a token %s: %v", what, err)
				}
			}
			if err := a.engine.RotateRefresh(t.Context(), callOf(nil), iam.RefreshRotation{
				Family: "fam_1", Presented: [32]byte{1}, Next: [32]byte{2}, ExpiresAt: time.Now().Add(time.Hour),
			}); !errors.Is(err, fault.Unauthenticated) {
				t.Errorf("the refresh token: %v", err)
			}
			switch name {
			case "revoke":
				if err := encrypt(at(iam.TokenLeeway + time.Second)); err != nil {
					t.Errorf("a new token: %v", err)
				}
				certified := at(0)
				certified.ByCertificate = true
				if err := encrypt(certified); err != nil {
					t.Errorf("a certificate: %v", err)
				}
			case "rotate":
				a.mine = a.engine.Application(a.mine.ID)
				if err := encrypt(at(0)); err != nil {
					t.Errorf("a new token: %v", err)
				}
			}
		})
	}
}

func TestRevocationWorksWithoutHSM(t *testing.T) {
	t.Parallel()
	a := newAppFixture(t)
	now := time.Now()
	a.hsm.down.Store(&now)
	if err := a.engine.RevokeTokens(t.Context(), callOf(a.developer), a.mine.ID); err != nil {
		t.Error(err)
	}
	if _, err := a.engine.RotateTokens(t.Context(), callOf(a.developer), a.mine.ID, iam.Rotation{}); !errors.Is(err, fault.HSMUnavailable) {
		t.Errorf("rotating: %v", err)
	}
}

// TestVerifyTokenOfTheTenant checks that token verification reports only on currently valid tokens of the caller's
// tenant.
func TestVerifyTokenOfTheTenant(t *testing.T) {
	t.Parallel()
	a := newAppFixture(t)
	good := subject(a.mine)
	good.IssuedAt = time.Now().Unix()
	old := *good
	old.Credential = "appkey_0"
	for name, c := range map[string]struct {
		call      *usecase.Call
		proved    *rbac.Subject
		committed bool
		want      fault.Kind
	}{
		"by an application": {a.call(), good, true, fault.Unknown},
		"by a viewer":       {callOf(a.viewer), good, true, fault.Unknown},
		"by nobody":         {callOf(nil), good, false, fault.Unauthenticated},
		"from elsewhere":    {callOf(a.foreign), good, false, fault.Unknown},
		"of an old key":     {a.call(), &old, false, fault.Unknown},
		"of a user":         {a.call(), a.owner, false, fault.Unknown},
		"not good at all":   {a.call(), nil, false, fault.Unknown},
	} {
		app, err := a.engine.VerifyToken(t.Context(), c.call, c.proved)
		if fault.Of(err) != c.want || (app != nil) != c.committed {
			t.Errorf("%s: %v, %v", name, app != nil, err)
		}
		if r := a.audit.last.Load(); r.Action != string(rbac.VerifyToken) || (r.Resource == a.mine.ID) != c.committed {
			t.Errorf("%s: recorded as %s of %q", name, r.Action, r.Resource)
		}
	}
}

// TestRevokeToken checks that revoking a refresh token family or a session requires possession of its token.
func TestRevokeToken(t *testing.T) {
	t.Parallel()
	a := newAppFixture(t)
	if err := a.engine.StartRefresh(t.Context(), a.appliance(a.tenant), a.family(a.app, "fam_1", [32]byte{1})); err != nil {
		t.Fatal(err)
	}
	revoke := func(what iam.Revocation) audit.Record {
		t.Helper()
		if err := a.engine.RevokeToken(t.Context(), callOf(nil), what); err != nil {
			t.Error(err)
		}
		return *a.audit.last.Load()
	}
	writes := a.store.writes.Load()
	if r := revoke(iam.Revocation{Session: [32]byte{9}}); r.Cause != "unknown-token" || a.store.writes.Load() != writes {
		t.Errorf("an unknown session: %+v, %d writes", r, a.store.writes.Load()-writes)
	}
	revoke(iam.Revocation{Tenant: a.foreign.Tenant, Family: "fam_1"})
	if f := a.store.View().RefreshFamily("fam_1"); f.Revoked {
		t.Error("a family was revoked from another tenant")
	}
	if r := revoke(iam.Revocation{Tenant: a.tenant, Family: "fam_1"}); r.Subject != a.app.ID || r.Tenant != a.tenant {
		t.Errorf("recorded as %+v", r)
	}
	if f := a.store.View().RefreshFamily("fam_1"); !f.Revoked {
		t.Error("the family is not revoked")
	}
	if r := revoke(iam.Revocation{Session: a.viewer.Session}); r.Subject != a.viewer.ID {
		t.Errorf("recorded as %+v", r)
	}
	if a.engine.SessionSubject(a.viewer.Session) != nil {
		t.Error("the session goes on")
	}
}

func TestTooManyFamilies(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	a := newAppFixture(t)
	for i := range 1000 {
		_, err := a.store.Propose(t.Context(), command.CreateRefresh{Family: a.family(a.mine, fmt.Sprintf("fam_%d", i), [32]byte{1})})
		if err != nil {
			t.Fatal(err)
		}
	}
	next := a.family(a.mine, "fam_next", [32]byte{1})
	if err := a.engine.StartRefresh(t.Context(), callOf(a.developer), next); !errors.Is(err, fault.Conflict) {
		t.Errorf("the 1001st family: %v", err)
	}
	if _, err := a.store.Propose(t.Context(), command.RevokeRefresh{Tenant: a.tenant, Family: "fam_7"}); err != nil {
		t.Fatal(err)
	}
	if err := a.engine.StartRefresh(t.Context(), callOf(a.developer), next); err != nil {
		t.Errorf("after one was revoked: %v", err)
	}
}

// With multiple tenants, registering a key requires proof of possession, bound to one application and tenant.
func TestKeyProofOfPossession(t *testing.T) {
	t.Parallel()
	a := newAppFixture(t)
	public, _, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	spki, err := x509.MarshalPKIXPublicKey(public)
	if err != nil {
		t.Fatal(err)
	}
	long := strings.Repeat("n", 70)
	key := sha256.Sum256(spki)
	for name, c := range map[string]struct {
		proofs []iam.KeyProof
		as     string
		says   string
	}{
		"none":                   {nil, "shop", "openssl req -new"},
		"of another key":         {[]iam.KeyProof{{Key: [32]byte{1}, Tenant: a.owner.Tenant, Application: "shop"}}, "shop", "different key"},
		"for another tenant":     {[]iam.KeyProof{{Key: key, Tenant: a.foreign.Tenant, Application: "shop"}}, "shop", "this tenant"},
		"for no tenant":          {[]iam.KeyProof{{Key: key, Application: "shop"}}, "shop", "this tenant"},
		"for another one":        {[]iam.KeyProof{{Key: key, Tenant: a.owner.Tenant, Application: "till"}}, "shop", "this application"},
		"good":                   {[]iam.KeyProof{{Key: key, Tenant: a.owner.Tenant, Application: "shop"}}, "shop", ""},
		"good, with a long name": {[]iam.KeyProof{{Key: key, Tenant: a.owner.Tenant, Application: long[:64]}}, long, ""},
	} {
		spec := iam.ApplicationSpec{Name: c.as, Key: iam.ApplicationKey{PublicKey: public, Proofs: c.proofs}}
		_, err := a.engine.CreateApplication(t.Context(), callOf(a.owner), spec)
		if c.says == "" {
			if err != nil {
				t.Errorf("%s: %v", name, err)
			}
			continue
		}
		var e *fault.Error
		if !errors.As(err, &e) || len(e.Fields) != 1 || e.Fields[0].Name != "proof" || !strings.Contains(e.Fields[0].Detail, c.says) {
			t.Errorf("%s: %+v", name, e)
		}
	}
}
