package applications_test

import (
	"crypto/ed25519"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/applications"
	"cryptoserve/engine/service/authn"
	"cryptoserve/engine/service/encryption"
	"cryptoserve/engine/usecase"
	"cryptoserve/tools/dev/testenv"
)

// TestApplicationPermissions runs each operation as each kind of subject and checks the audit records.
func TestApplicationPermissions(t *testing.T) {
	t.Parallel()
	a := testbed.NewAppFixture(t)
	ctx := t.Context()
	const ok, forbidden, missing = fault.Unknown, fault.Forbidden, fault.NotFound
	id := a.Mine.ID
	useCases := []struct {
		action  rbac.Action
		changes bool
		run     func(*usecase.Call) error
		// Expected errors for the application's creator, another developer, a viewer, and another tenant's owner.
		maker, developer, viewer, foreign fault.Kind
	}{
		{rbac.ListApplications, false, func(c *usecase.Call) error {
			_, err := testbed.ListAll(a.Engine.Applications.Applications)(ctx, c)
			return err
		}, ok, ok, ok, ok},
		{rbac.ReadApplication, false, func(c *usecase.Call) error { _, err := a.Engine.Applications.ReadApplication(ctx, c, id); return err }, ok, ok, ok, missing},
		{rbac.ReadTokens, false, func(c *usecase.Call) error { _, err := a.Engine.Authn.ApplicationTokens(ctx, c, id); return err }, ok, ok, ok, missing},
		{rbac.ChangeApplication, true, func(c *usecase.Call) error {
			_, err := a.Engine.Applications.ChangeApplication(ctx, c, id, applications.ApplicationChange{Team: "t", Grants: testbed.FullGrants("open")})
			return err
		}, ok, forbidden, forbidden, missing},
		{rbac.DisableApplication, true, func(c *usecase.Call) error {
			_, err := a.Engine.Applications.SetApplicationStatus(ctx, c, id, entity.Disabled)
			return err
		}, ok, forbidden, forbidden, missing},
		{rbac.EnableApplication, true, func(c *usecase.Call) error {
			_, err := a.Engine.Applications.SetApplicationStatus(ctx, c, id, entity.Enabled)
			return err
		}, ok, forbidden, forbidden, missing},
		{rbac.AddClientKey, true, func(c *usecase.Call) error {
			return testbed.ErrorOf(a.Engine.Applications.AddClientKey(ctx, c, id, *testbed.NewClientKeySpec(1)))
		}, ok, forbidden, forbidden, missing},
		{rbac.RemoveClientKey, true, func(c *usecase.Call) error {
			return a.Engine.Applications.RemoveClientKey(ctx, c, id, entity.ClientKeyID(testbed.NewClientKeySpec(1).PublicKey))
		}, ok, forbidden, forbidden, missing},
		{rbac.RotateTokens, true, func(c *usecase.Call) error {
			_, err := a.Engine.Authn.RotateTokens(ctx, c, id, authn.Rotation{})
			return err
		}, ok, forbidden, forbidden, missing},
		{rbac.RevokeTokens, true, func(c *usecase.Call) error { return a.Engine.Authn.RevokeTokens(ctx, c, id, false) }, ok, forbidden, forbidden, missing},
		{rbac.IssueToken, true, func(c *usecase.Call) error {
			family := a.Family(a.Mine, fmt.Sprintf("fam_%d", time.Now().UnixNano()), [32]byte{1})
			if c.Subject != nil {
				family.Tenant = c.Subject.Tenant
			}
			return a.Engine.Authn.StartRefresh(ctx, c, family)
		}, ok, forbidden, forbidden, missing},
		{rbac.DeleteApplication, true, func(c *usecase.Call) error { return a.Engine.Applications.DeleteApplication(ctx, c, id) }, ok, forbidden, forbidden, missing},
	}
	for _, u := range useCases {
		for _, by := range []struct {
			name string
			call *usecase.Call
			want fault.Kind
		}{
			{"nobody", testbed.CallOf(nil), fault.Unauthenticated},
			{"an application", a.Call(), forbidden},
			{"another developer", testbed.CallOf(a.Other), u.developer},
			{"a viewer", testbed.CallOf(a.Viewer), u.viewer},
			{"another tenant", testbed.CallOf(a.Foreign), u.foreign},
			{"its maker", testbed.CallOf(a.Developer), u.maker},
		} {
			var err error
			records := a.Records(func() { err = u.run(by.call) })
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
	if list, err := testbed.ListAll(a.Engine.Applications.Applications)(ctx, testbed.CallOf(a.Foreign)); err != nil || len(list) != 0 {
		t.Errorf("another tenant's owner lists %d applications: %v", len(list), err)
	}
}

// TestGrantPermissions creates and updates applications with each kind of grant.
func TestGrantPermissions(t *testing.T) {
	t.Parallel()
	a := testbed.NewAppFixture(t)
	budget := &entity.Budget{Records: 1, Seconds: 60}
	grant := func(edit func(*entity.Grant)) []entity.Grant {
		g := testbed.FullGrants("open")
		edit(&g[0])
		return g
	}
	for _, c := range []struct {
		name             string
		grants           []entity.Grant
		developer, admin fault.Kind
	}{
		{"open to developers", testbed.FullGrants("open"), fault.Unknown, fault.Unknown},
		{"not open", testbed.FullGrants("user-pii"), fault.Forbidden, fault.Unknown},
		{"one of two not open", testbed.FullGrants("open", "user-pii"), fault.Forbidden, fault.Unknown},
		{"compromised", grant(func(g *entity.Grant) { g.Compromised = true }), fault.Forbidden, fault.Unknown},
		{"a budget", grant(func(g *entity.Grant) { g.Budget = budget }), fault.Forbidden, fault.Unknown},
		{"a budget without a window", grant(func(g *entity.Grant) { g.Budget = &entity.Budget{Records: 1} }), fault.Malformed, fault.Malformed},
		{"nothing", []entity.Grant{{Context: "open"}}, fault.Malformed, fault.Malformed},
		{"compromised to encrypt", []entity.Grant{{Context: "open", Encrypt: true, Compromised: true}}, fault.Malformed, fault.Malformed},
		{"what does not exist", testbed.FullGrants("nowhere"), fault.NotFound, fault.NotFound},
		{"not a name", testbed.FullGrants("No Name"), fault.Malformed, fault.Malformed},
		{"twice", testbed.FullGrants("open", "open"), fault.Malformed, fault.Malformed},
	} {
		for who, by := range map[string]struct {
			s    *rbac.Subject
			want fault.Kind
		}{"developer": {a.Developer, c.developer}, "admin": {a.Admin, c.admin}} {
			spec := applications.ApplicationSpec{Name: c.name, Grants: c.grants}
			if _, err := a.Engine.Applications.CreateApplication(t.Context(), testbed.CallOf(by.s), spec); fault.Of(err) != by.want {
				t.Errorf("%s makes an application with %s: %v, want %v", who, c.name, err, by.want)
			}
			app := a.Create(by.s, applications.ApplicationSpec{Name: "changed to " + c.name})
			_, err := a.Engine.Applications.ChangeApplication(t.Context(), testbed.CallOf(by.s), app.ID, applications.ApplicationChange{Grants: c.grants})
			if fault.Of(err) != by.want {
				t.Errorf("%s changes an application to %s: %v, want %v", who, c.name, err, by.want)
			}
		}
	}
	// A developer can keep or narrow a grant from an administrator, but cannot widen it.
	given := []entity.Grant{{Context: "user-pii", Decrypt: true, Compromised: true, Budget: budget}}
	change := func(s *rbac.Subject, grants, before []entity.Grant) error {
		_, err := a.Engine.Applications.ChangeApplication(t.Context(), testbed.CallOf(s), a.Mine.ID, applications.ApplicationChange{Grants: grants, Before: before})
		return err
	}
	if err := change(a.Admin, given, nil); err != nil {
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
		if err := change(a.Developer, c.grants, nil); fault.Of(err) != c.want {
			t.Errorf("%s: %v, want %v", name, err, c.want)
		}
	}
	if err := change(a.Developer, given, testbed.FullGrants("open")); !errors.Is(err, fault.Conflict) {
		t.Errorf("a change of grants that were others: %v", err)
	}
	if err := change(a.Developer, edited(func(g *entity.Grant) { g.Compromised = false }), given); err != nil {
		t.Errorf("narrowing a grant: got %v, want no error", err)
	}
}

func TestBadApplications(t *testing.T) {
	t.Parallel()
	a := testbed.NewAppFixture(t)
	for name, spec := range map[string]applications.ApplicationSpec{
		"no name":                {},
		"long name":              {Name: strings.Repeat("a", entity.ApplicationNameMax+1)},
		"name of two lines":      {Name: "a\nb"},
		"name with a zero":       {Name: "a\x00b"},
		"name with bad UTF-8":    {Name: "a\xff"},
		"name of blanks":         {Name: " "},
		"long team":              {Name: "a", Team: strings.Repeat("a", entity.TeamMax+1)},
		"environment with zero":  {Name: "a", Environment: "a\x00b"},
		"long environment":       {Name: "a", Environment: strings.Repeat("a", entity.EnvironmentMax+1)},
		"long description":       {Name: "a", Description: strings.Repeat("a", entity.ApplicationDescriptionMax+1)},
		"short key":              {Name: "a", Key: applications.ApplicationKey{PublicKey: make([]byte, 31)}},
		"short certificate hash": {Name: "a", Key: applications.ApplicationKey{Certificate: make([]byte, 31)}},
	} {
		if _, err := a.Engine.Applications.CreateApplication(t.Context(), testbed.CallOf(a.Owner), spec); !errors.Is(err, fault.Malformed) {
			t.Errorf("%s: got %v, want %v", name, err, fault.Malformed)
		}
	}
	if _, err := a.Engine.Applications.CreateApplication(t.Context(), testbed.CallOf(a.Developer), applications.ApplicationSpec{Name: "mine"}); !errors.Is(err, fault.Conflict) {
		t.Errorf("a second application of the name: %v", err)
	}
	certificate := []byte(strings.Repeat("c", 32))
	proof := func(s *rbac.Subject, names ...string) (list []applications.KeyProof) {
		for _, name := range names {
			list = append(list, applications.KeyProof{Key: [32]byte(certificate), Tenant: s.Tenant, Application: name})
		}
		return list
	}
	spec := applications.ApplicationSpec{Name: "pinned", Key: applications.ApplicationKey{Certificate: certificate, Proofs: proof(a.Owner, "pinned")}}
	first := a.Create(a.Owner, spec)
	if len(first.PublicKey) != 0 || len(first.SealedKey) != 0 || a.Engine.Authn.ApplicationByCertificate([32]byte(certificate)) == nil {
		t.Errorf("an application with a certificate: %d bytes of a key", len(first.PublicKey))
	}
	spec.Name, spec.Key.Proofs = "pinned too", proof(a.Foreign, "pinned too")
	if _, err := a.Engine.Applications.CreateApplication(t.Context(), testbed.CallOf(a.Foreign), spec); !errors.Is(err, fault.Conflict) {
		t.Errorf("the certificate of an application of another tenant: %v", err)
	}
	spec.Key.Proofs = proof(a.Owner, a.Mine.ID)
	if _, err := a.Engine.Authn.RotateTokens(t.Context(), testbed.CallOf(a.Owner), a.Mine.ID, authn.Rotation{Key: spec.Key}); !errors.Is(err, fault.Conflict) {
		t.Errorf("rotating to the certificate of another application: %v", err)
	}
	if _, err := a.Engine.Authn.RotateTokens(t.Context(), testbed.CallOf(a.Owner), first.ID, authn.Rotation{}); !errors.Is(err, fault.Conflict) {
		t.Errorf("rotating without the next key: %v", err)
	}
}

// TestInvariant04TokensEnd revokes an application's tokens by each available method. Old tokens must lose access
// whether they were verified before or after the revocation, and new tokens must work.
func TestInvariant04TokensEnd(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(*testbed.AppFixture) error{
		"rotate": func(a *testbed.AppFixture) error {
			_, err := a.Engine.Authn.RotateTokens(a.T.Context(), testbed.CallOf(a.Developer), a.Mine.ID, authn.Rotation{})
			return err
		},
		"revoke": func(a *testbed.AppFixture) error {
			return a.Engine.Authn.RevokeTokens(a.T.Context(), testbed.CallOf(a.Developer), a.Mine.ID, false)
		},
		"disable": func(a *testbed.AppFixture) error {
			_, err := a.Engine.Applications.SetApplicationStatus(a.T.Context(), testbed.CallOf(a.Developer), a.Mine.ID, entity.Disabled)
			return err
		},
		"delete": func(a *testbed.AppFixture) error {
			return a.Engine.Applications.DeleteApplication(a.T.Context(), testbed.CallOf(a.Developer), a.Mine.ID)
		},
	} {
		t.Run(name, func(t *testing.T) {
			a := testbed.NewAppFixture(t)
			a.FreezeClock()
			at := func(ahead time.Duration) *rbac.Subject {
				s := testbed.Subject(a.Mine)
				s.IssuedAt = a.Now().Add(ahead).Unix()
				return s
			}
			encrypt := func(s *rbac.Subject) error {
				_, err := a.Engine.Encryption.Encrypt(t.Context(), testbed.CallOf(s), &encryption.EncryptRequest{Context: "open", Plaintext: []byte("p")})
				return err
			}
			used, ahead := at(0), at(authn.TokenLeeway)
			if err := encrypt(used); err != nil {
				t.Fatal(err)
			}
			if err := a.Engine.Authn.StartRefresh(t.Context(), testbed.CallOf(a.Developer), a.Family(a.Mine, "fam_1", [32]byte{1})); err != nil {
				t.Fatal(err)
			}
			info, err := a.Engine.Authn.ApplicationTokens(t.Context(), testbed.CallOf(a.Developer), a.Mine.ID)
			if err != nil || len(info.Families) != 1 || info.Families[0].ID != "fam_1" {
				t.Fatalf("token families: got %v, %v, want only fam_1", info.Families, err)
			}
			if err := end(a); err != nil {
				t.Fatal(err)
			}
			for what, s := range map[string]*rbac.Subject{"used before": used, "from a clock that is ahead": ahead, "not used before": at(0)} {
				if err := encrypt(s); !errors.Is(err, fault.Unauthenticated) {
					t.Errorf("a token %s: %v", what, err)
				}
			}
			if err := a.Engine.Authn.RotateRefresh(t.Context(), testbed.CallOf(nil), authn.RefreshRotation{
				Family: "fam_1", Presented: [32]byte{1}, Next: [32]byte{2}, ExpiresAt: time.Now().Add(time.Hour),
			}); !errors.Is(err, fault.Unauthenticated) {
				t.Errorf("the refresh token: %v", err)
			}
			switch name {
			case "revoke":
				if err := encrypt(at(authn.TokenLeeway + time.Second)); err != nil {
					t.Errorf("a new token: %v", err)
				}
				certified := at(0)
				certified.ByCertificate = true
				if err := encrypt(certified); err != nil {
					t.Errorf("a certificate: %v", err)
				}
			case "rotate":
				a.Mine = a.Engine.Authn.Application(a.Mine.ID)
				if err := encrypt(at(0)); err != nil {
					t.Errorf("a new token: %v", err)
				}
			}
		})
	}
}

func TestRevocationWorksWithoutHSM(t *testing.T) {
	t.Parallel()
	a := testbed.NewAppFixture(t)
	now := time.Now()
	a.HSM.Down.Store(&now)
	if err := a.Engine.Authn.RevokeTokens(t.Context(), testbed.CallOf(a.Developer), a.Mine.ID, false); err != nil {
		t.Error(err)
	}
	if _, err := a.Engine.Authn.RotateTokens(t.Context(), testbed.CallOf(a.Developer), a.Mine.ID, authn.Rotation{}); !errors.Is(err, fault.HSMUnavailable) {
		t.Errorf("RotateTokens: got %v, want %v", err, fault.HSMUnavailable)
	}
}

// TestVerifyTokenOfTheTenant checks that token verification reports only on currently valid tokens of the caller's
// tenant.
func TestVerifyTokenOfTheTenant(t *testing.T) {
	t.Parallel()
	a := testbed.NewAppFixture(t)
	good := testbed.Subject(a.Mine)
	good.IssuedAt = time.Now().Unix()
	old := *good
	old.Credential = "appkey_0"
	for name, c := range map[string]struct {
		call      *usecase.Call
		proved    *rbac.Subject
		committed bool
		want      fault.Kind
	}{
		"by an application": {a.Call(), good, true, fault.Unknown},
		"by a viewer":       {testbed.CallOf(a.Viewer), good, true, fault.Unknown},
		"by nobody":         {testbed.CallOf(nil), good, false, fault.Unauthenticated},
		"from elsewhere":    {testbed.CallOf(a.Foreign), good, false, fault.Unknown},
		"of an old key":     {a.Call(), &old, false, fault.Unknown},
		"of a user":         {a.Call(), a.Owner, false, fault.Unknown},
		"not good at all":   {a.Call(), nil, false, fault.Unknown},
	} {
		app, err := a.Engine.Authn.VerifyToken(t.Context(), c.call, c.proved)
		if fault.Of(err) != c.want || (app != nil) != c.committed {
			t.Errorf("%s: got application %t, error %v, want %t, %v",
				name, app != nil, err, c.committed, testbed.Outcome(c.want))
		}
		if r := a.Audit.Last.Load(); r.Action != string(rbac.VerifyToken) || (r.Resource == a.Mine.ID) != c.committed {
			t.Errorf("%s: recorded as %s of %q", name, r.Action, r.Resource)
		}
	}
}

// TestRevokeToken checks that revoking a refresh token family or a session requires possession of its token.
func TestRevokeToken(t *testing.T) {
	t.Parallel()
	a := testbed.NewAppFixture(t)
	if err := a.Engine.Authn.StartRefresh(t.Context(), a.Appliance(a.Tenant), a.Family(a.App, "fam_1", [32]byte{1})); err != nil {
		t.Fatal(err)
	}
	revoke := func(what authn.Revocation) audit.Record {
		t.Helper()
		if err := a.Engine.Authn.RevokeToken(t.Context(), testbed.CallOf(nil), what); err != nil {
			t.Error(err)
		}
		return *a.Audit.Last.Load()
	}
	writes := a.Store.Writes.Load()
	if r := revoke(authn.Revocation{Session: [32]byte{9}}); r.Cause != "unknown-token" || a.Store.Writes.Load() != writes {
		t.Errorf("an unknown session: %+v, %d writes", r, a.Store.Writes.Load()-writes)
	}
	revoke(authn.Revocation{Tenant: a.Foreign.Tenant, Family: "fam_1"})
	if f := a.Store.View().RefreshFamily("fam_1"); f.Revoked {
		t.Error("a family was revoked from another tenant")
	}
	if r := revoke(authn.Revocation{Tenant: a.Tenant, Family: "fam_1"}); r.Subject != a.App.ID || r.Tenant != a.Tenant {
		t.Errorf("recorded as %+v", r)
	}
	if f := a.Store.View().RefreshFamily("fam_1"); !f.Revoked {
		t.Error("the family is not revoked")
	}
	if r := revoke(authn.Revocation{Session: a.Viewer.Session}); r.Subject != a.Viewer.ID {
		t.Errorf("recorded as %+v", r)
	}
	if a.Engine.Authn.SessionSubject(a.Viewer.Session) != nil {
		t.Error("the session goes on")
	}
}

func TestTooManyFamilies(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	a := testbed.NewAppFixture(t)
	for i := range 1000 {
		_, err := a.Store.Propose(t.Context(), command.CreateRefresh{Family: a.Family(a.Mine, fmt.Sprintf("fam_%d", i), [32]byte{1})})
		if err != nil {
			t.Fatal(err)
		}
	}
	next := a.Family(a.Mine, "fam_next", [32]byte{1})
	if err := a.Engine.Authn.StartRefresh(t.Context(), testbed.CallOf(a.Developer), next); !errors.Is(err, fault.Conflict) {
		t.Errorf("the 1001st family: %v", err)
	}
	if _, err := a.Store.Propose(t.Context(), command.RevokeRefresh{Tenant: a.Tenant, Family: "fam_7"}); err != nil {
		t.Fatal(err)
	}
	if err := a.Engine.Authn.StartRefresh(t.Context(), testbed.CallOf(a.Developer), next); err != nil {
		t.Errorf("after one was revoked: %v", err)
	}
}

// With multiple tenants, registering a key requires proof of possession, bound to one application and tenant.
func TestKeyProofOfPossession(t *testing.T) {
	t.Parallel()
	a := testbed.NewAppFixture(t)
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
		proofs []applications.KeyProof
		as     string
		says   string
	}{
		"none":                   {nil, "shop", "openssl req -new"},
		"of another key":         {[]applications.KeyProof{{Key: [32]byte{1}, Tenant: a.Owner.Tenant, Application: "shop"}}, "shop", "different key"},
		"for another tenant":     {[]applications.KeyProof{{Key: key, Tenant: a.Foreign.Tenant, Application: "shop"}}, "shop", "this tenant"},
		"for no tenant":          {[]applications.KeyProof{{Key: key, Application: "shop"}}, "shop", "this tenant"},
		"for another one":        {[]applications.KeyProof{{Key: key, Tenant: a.Owner.Tenant, Application: "till"}}, "shop", "this application"},
		"good":                   {[]applications.KeyProof{{Key: key, Tenant: a.Owner.Tenant, Application: "shop"}}, "shop", ""},
		"good, with a long name": {[]applications.KeyProof{{Key: key, Tenant: a.Owner.Tenant, Application: long[:64]}}, long, ""},
	} {
		spec := applications.ApplicationSpec{Name: c.as, Key: applications.ApplicationKey{PublicKey: public, Proofs: c.proofs}}
		_, err := a.Engine.Applications.CreateApplication(t.Context(), testbed.CallOf(a.Owner), spec)
		if c.says == "" {
			if err != nil {
				t.Errorf("%s: got %v, want no error", name, err)
			}
			continue
		}
		var e *fault.Error
		if !errors.As(err, &e) || len(e.Fields) != 1 || e.Fields[0].Name != "proof" || !strings.Contains(e.Fields[0].Detail, c.says) {
			t.Errorf("%s: got %#v, want an error for the field proof containing %q", name, err, c.says)
		}
	}
}
