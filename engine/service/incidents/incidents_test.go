package incidents_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"cryptoserve/engine/access/incident"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/applications"
	"cryptoserve/engine/service/authn"
	"cryptoserve/engine/service/encryption"
	"cryptoserve/engine/service/incidents"
	"cryptoserve/engine/usecase"
)

// TestPersonIncident checks that a stale incident plan is rejected and a fresh one is executed.
func TestPersonIncident(t *testing.T) {
	t.Parallel()
	a := testbed.NewAppFixture(t)
	contain := func(by *rbac.Subject, in incidents.UserIncident, seen string) (*incident.Plan, error) {
		return a.Engine.Incidents.ContainUser(t.Context(), testbed.CallOf(by), a.Developer.ID, in, seen)
	}
	left := incidents.UserIncident{Offboard: true, Revoke: true, NewOwner: a.Other.ID}
	plan, err := contain(a.Admin, left, "")
	if err != nil || a.Engine.Authn.SessionSubject(a.Developer.Session) == nil {
		t.Fatalf("the plan changed something: %v", err)
	}
	if made := testbed.Listed(plan.Revoked, "tokens of applications"); !slices.Equal(made, []string{"mine (" + a.Mine.ID + ")"}) || len(testbed.Listed(plan.Revoked, "sessions")) != 1 {
		t.Fatalf("got plan %+v, want it to revoke one session and the tokens of %s", plan, a.Mine.ID)
	}
	a.Create(a.Developer, applications.ApplicationSpec{Name: "late", Grants: testbed.FullGrants("open")})
	_, err = contain(a.Admin, left, plan.Digest())
	changed, ok := errors.AsType[*usecase.PlanChanged](err)
	if !ok || !errors.Is(err, fault.Conflict) || len(testbed.Listed(changed.Plan.Revoked, "tokens of applications")) != 2 ||
		a.Engine.Authn.SessionSubject(a.Developer.Session) == nil {
		t.Fatalf("stale plan: got %v, want a PlanChanged conflict listing 2 applications, and the session intact", err)
	}
	if _, err := contain(a.Admin, left, changed.Plan.Digest()); err != nil {
		t.Fatal(err)
	}
	u := a.Store.View().Tenant(a.Tenant).User(a.Developer.ID)
	app := a.Engine.Authn.Application(a.Mine.ID)
	if u.Status != entity.Disabled || a.Engine.Authn.SessionSubject(a.Developer.Session) != nil || app.CreatedBy != a.Other.ID || app.NotBefore == 0 {
		t.Errorf("got %+v, %+v, want the user disabled and logged out, the tokens revoked and %s as creator",
			u, app, a.Other.ID)
	}
	for name, c := range map[string]struct {
		by   *rbac.Subject
		id   string
		in   incidents.UserIncident
		want fault.Kind
	}{
		"a developer":               {a.Other, a.Viewer.ID, incidents.UserIncident{}, fault.Forbidden},
		"an administrator an owner": {a.Admin, a.Owner.ID, incidents.UserIncident{}, fault.Forbidden},
		"himself":                   {a.Owner, a.Owner.ID, incidents.UserIncident{}, fault.Forbidden},
		"of another tenant":         {a.Foreign, a.Viewer.ID, incidents.UserIncident{}, fault.NotFound},
		"to one who may not":        {a.Owner, a.Other.ID, incidents.UserIncident{NewOwner: a.Viewer.ID}, fault.Malformed},
	} {
		for _, seen := range []string{"", usecase.AnyPlan} {
			if _, err := a.Engine.Incidents.ContainUser(t.Context(), testbed.CallOf(c.by), c.id, c.in, seen); fault.Of(err) != c.want {
				t.Errorf("%s, %q: got %v, want %v", name, seen, err, c.want)
			}
		}
	}
}

// TestApplicationIncident checks that an incident revokes the application's tokens and optionally disables it. Only an
// administrator can then re-enable it.
func TestApplicationIncident(t *testing.T) {
	t.Parallel()
	defer testbed.ExpectValues(t, "incident.application")
	a := testbed.NewAppFixture(t)
	used := testbed.Subject(a.Mine)
	used.IssuedAt = a.Now().Unix()
	encrypt := func() error {
		_, err := a.Engine.Encryption.Encrypt(t.Context(), testbed.CallOf(used), &encryption.EncryptRequest{Context: "open", Plaintext: []byte("p")})
		return err
	}
	if err := encrypt(); err != nil {
		t.Fatal(err)
	}
	encrypting := a.Create(a.Admin, applications.ApplicationSpec{Name: "sealing", Grants: testbed.FullGrants("open", "user-pii")})
	plan, err := a.Engine.Incidents.ContainApplication(t.Context(), testbed.CallOf(a.Admin), encrypting.ID, incidents.ApplicationIncident{Disable: true}, "")
	if err != nil || !slices.Equal(testbed.Listed(plan.Unchanged, "message keys"), []string{"user-pii"}) {
		t.Errorf("an application that can have message keys: %+v, %v", plan, err)
	}
	if _, err := a.Engine.Incidents.ContainApplication(t.Context(), testbed.CallOf(a.Other), a.Mine.ID, incidents.ApplicationIncident{}, usecase.AnyPlan); !errors.Is(err, fault.Forbidden) {
		t.Errorf("another developer: %v", err)
	}
	if _, err := a.Engine.Incidents.ContainApplication(t.Context(), testbed.CallOf(a.Developer), a.Mine.ID, incidents.ApplicationIncident{}, usecase.AnyPlan); err != nil {
		t.Fatal(err)
	}
	if err := encrypt(); !errors.Is(err, fault.Unauthenticated) {
		t.Errorf("encrypt with the token: got %v, want %v", err, fault.Unauthenticated)
	}
	if _, err := a.Engine.Incidents.ContainApplication(t.Context(), testbed.CallOf(a.Admin), a.Mine.ID, incidents.ApplicationIncident{Disable: true}, usecase.AnyPlan); err != nil {
		t.Fatal(err)
	}
	for _, by := range []*rbac.Subject{a.Developer, a.Admin} {
		_, err := a.Engine.Applications.SetApplicationStatus(t.Context(), testbed.CallOf(by), a.Mine.ID, entity.Enabled)
		if (err == nil) != (by == a.Admin) {
			t.Errorf("enabling as %s: got %v, want success for the administrator only", by.ID, err)
		}
	}
}

// An access token that is revoked, alone or with its family, loses access. Other tokens are unaffected.
func TestInvariant04RevokedAccessToken(t *testing.T) {
	t.Parallel()
	a := testbed.NewAppFixture(t)
	token := func(b byte, family string) *rbac.Subject {
		s := testbed.Subject(a.Mine)
		s.IssuedAt, s.Token, s.Family = a.Now().Unix(), [32]byte{b}, family
		return s
	}
	alone, withFamily, other := token(1, ""), token(2, "fam_1"), token(3, "fam_2")
	encrypt := func(s *rbac.Subject) error {
		_, err := a.Engine.Encryption.Encrypt(t.Context(), testbed.CallOf(s), &encryption.EncryptRequest{Context: "open", Plaintext: []byte("p")})
		return err
	}
	if err := a.Engine.Authn.StartRefresh(t.Context(), testbed.CallOf(a.Developer), a.Family(a.Mine, "fam_1", [32]byte{1})); err != nil {
		t.Fatal(err)
	}
	for _, s := range []*rbac.Subject{alone, withFamily, other} {
		if err := encrypt(s); err != nil {
			t.Fatal(err)
		}
	}
	for _, what := range []authn.Revocation{
		{Access: &entity.RevokedToken{
			Token: alone.Token, Tenant: a.Tenant, Application: a.Mine.ID, ExpiresAt: a.Now().UnixMilli() + 60_000,
		}},
		{Tenant: a.Tenant, Family: "fam_1"},
	} {
		if err := a.Engine.Authn.RevokeToken(t.Context(), testbed.CallOf(nil), what); err != nil {
			t.Fatal(err)
		}
	}
	if e1, e2, e3 := encrypt(alone), encrypt(withFamily), encrypt(other); !errors.Is(e1, fault.Unauthenticated) ||
		!errors.Is(e2, fault.Unauthenticated) || e3 != nil {
		t.Errorf("revoked: %v; of a revoked family: %v; another: %v", e1, e2, e3)
	}
}

// TestIncidentForDeletedUser checks how a deleted user is found, and that the plan follows a chain of deleted users.
func TestIncidentForDeletedUser(t *testing.T) {
	t.Parallel()
	n, ctx := enginetest.New(t), t.Context()
	add := func(id, name, by string, role entity.Role) {
		n.AddUser(entity.User{ID: id, Name: name, PasswordBy: by, Roles: []entity.Role{role}})
	}
	add("user_owner", "owner", "", entity.Owner)
	add("user_admin", "admin", "", entity.Admin)
	add("user_eve", "eve", "", entity.Owner)
	add("user_ivy", "ivy", "user_eve", entity.Admin)
	app, err := n.Engine.Applications.CreateApplication(ctx, enginetest.UserCall("user_ivy"), applications.ApplicationSpec{Name: "shop"})
	n.Check(err)
	n.Apply(command.DeleteUser{Tenant: enginetest.TenantID, User: "user_eve"}, command.DeleteUser{Tenant: enginetest.TenantID, User: "user_ivy"})
	add("user_ivy3", "ivy", "", entity.Admin)
	n.Apply(command.DeleteUser{Tenant: enginetest.TenantID, User: "user_ivy3"}, command.CreateApplication{Application: entity.Application{
		ID: "app_old", Tenant: enginetest.TenantID, Name: "old", Status: entity.Enabled, CreatedBy: "user_forgotten",
	}})
	plan, err := n.Engine.Incidents.ContainUser(ctx, enginetest.UserCall("user_owner"), "eve", incidents.UserIncident{Revoke: true}, usecase.AnyPlan)
	n.Check(err)
	if !slices.Equal(testbed.Listed(plan.Unchanged, "access tokens"), []string{"shop (" + app.ID + ")"}) ||
		!slices.Equal(testbed.Listed(plan.FollowUps, "do not recognize"), []string{"ivy (user_ivy)"}) {
		t.Errorf("the plan omits the deleted user whom eve created, or that user's application: %+v", plan)
	}
	for _, c := range []struct {
		by, who string
		want    error
	}{
		{"user_owner", "user_ivy", nil},
		{"user_owner", "user_forgotten", nil},
		{"user_owner", "ivy", fault.Conflict},
		{"user_owner", "user_unknown", fault.NotFound},
		{"user_admin", "user_eve", fault.Forbidden},
		{"user_admin", "user_forgotten", fault.Forbidden},
	} {
		_, err := n.Engine.Incidents.ContainUser(ctx, enginetest.UserCall(c.by), c.who, incidents.UserIncident{Revoke: true}, usecase.AnyPlan)
		if !errors.Is(err, c.want) {
			t.Errorf("%s for %s: got %v, want %v", c.by, c.who, err, c.want)
		}
	}
}

// Other users keep working during an incident, and their logins must not invalidate a reviewed plan.
func TestIncidentPlanIgnoresActivityOfOtherUsers(t *testing.T) {
	t.Parallel()
	n, ctx, owner := enginetest.New(t), t.Context(), enginetest.UserCall("user_owner")
	n.AddUser(entity.User{ID: "user_owner", Name: "owner", Roles: []entity.Role{entity.Owner}})
	n.AddUser(entity.User{ID: "user_eve", Name: "eve", Roles: []entity.Role{entity.Admin}})
	n.AddUser(entity.User{ID: "user_ivy", Name: "ivy", PasswordBy: "user_eve", Roles: []entity.Role{entity.Admin}})
	plan, err := n.Engine.Incidents.ContainUser(ctx, owner, "user_eve", incidents.UserIncident{}, "")
	n.Check(err)
	n.Check(testbed.Second(n.Engine.Applications.CreateApplication(ctx, enginetest.UserCall("user_ivy"), applications.ApplicationSpec{Name: "shop"})))
	done, err := n.Engine.Incidents.ContainUser(ctx, enginetest.UserCall("user_owner"), "user_eve", incidents.UserIncident{}, plan.Digest())
	if err != nil || len(testbed.Listed(done.Unchanged, "access tokens")) != 1 {
		t.Errorf("ContainUser: got %+v, %v, want one access tokens entry listed as unchanged", done, err)
	}
}

func TestIncidentPlanFollowsTheEnrollmentRule(t *testing.T) {
	t.Parallel()
	n := enginetest.New(t)
	n.AddUser(entity.User{ID: "user_owner", Name: "owner", Roles: []entity.Role{entity.Owner}})
	n.Apply(command.CreateApplication{Application: entity.Application{
		ID: "app_array", Tenant: enginetest.TenantID, Name: "array", Status: entity.Enabled, Certificate: testbed.PinnedCertificate.Certificate,
	}})
	for _, required := range []bool{false, true} {
		if required {
			n.Apply(command.ChangeSettings{Tenant: enginetest.TenantID, Settings: entity.Settings{
				Revision: 1, Approvals: []entity.ApprovalRule{{Act: entity.ActionEnrollKMIPClient, Approvers: 1}},
			}})
		}
		plan, err := n.Engine.Incidents.ContainApplication(t.Context(), enginetest.UserCall("user_owner"), "app_array", incidents.ApplicationIncident{}, "")
		n.Check(err)
		if slices.ContainsFunc(plan.FollowUps, func(i incident.Item) bool { return strings.Contains(i.Command, "kmip enroll") }) != required {
			t.Errorf("approval required: %t: %+v", required, plan.FollowUps)
		}
	}
}
