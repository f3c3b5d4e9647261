package engine_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"cryptoserve/engine"
	"cryptoserve/engine/access/incident"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/iam"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

// listed returns the objects of the plan items whose text contains word.
func listed(items []incident.Item, word string) []string {
	var things []string
	for _, i := range items {
		if strings.Contains(i.Description, word) {
			things = append(things, i.Names...)
		}
	}
	return things
}

// TestPersonIncident checks that a stale incident plan is rejected and a fresh one is executed.
func TestPersonIncident(t *testing.T) {
	t.Parallel()
	a := newAppFixture(t)
	contain := func(by *rbac.Subject, in iam.UserIncident, seen string) (*incident.Plan, error) {
		return a.engine.ContainUser(t.Context(), callOf(by), a.developer.ID, in, seen)
	}
	left := iam.UserIncident{Offboard: true, Revoke: true, NewOwner: a.other.ID}
	plan, err := contain(a.admin, left, "")
	if err != nil || a.engine.SessionSubject(a.developer.Session) == nil {
		t.Fatalf("the plan changed something: %v", err)
	}
	if made := listed(plan.Revoked, "tokens of applications"); !slices.Equal(made, []string{"mine (" + a.mine.ID + ")"}) || len(listed(plan.Revoked, "sessions")) != 1 {
		t.Fatalf("%+v", plan)
	}
	a.create(a.developer, iam.ApplicationSpec{Name: "late", Grants: fullGrants("open")})
	_, err = contain(a.admin, left, plan.Digest())
	changed, ok := errors.AsType[*usecase.PlanChanged](err)
	if !ok || !errors.Is(err, fault.Conflict) || len(listed(changed.Plan.Revoked, "tokens of applications")) != 2 ||
		a.engine.SessionSubject(a.developer.Session) == nil {
		t.Fatalf("%v", err)
	}
	if _, err := contain(a.admin, left, changed.Plan.Digest()); err != nil {
		t.Fatal(err)
	}
	u := a.store.View().Tenant(a.tenant).User(a.developer.ID)
	app := a.engine.Application(a.mine.ID)
	if u.Status != entity.Disabled || a.engine.SessionSubject(a.developer.Session) != nil || app.CreatedBy != a.other.ID || app.NotBefore == 0 {
		t.Errorf("%+v, %+v", u, app)
	}
	for name, c := range map[string]struct {
		by   *rbac.Subject
		id   string
		in   iam.UserIncident
		want fault.Kind
	}{
		"a developer":               {a.other, a.viewer.ID, iam.UserIncident{}, fault.Forbidden},
		"an administrator an owner": {a.admin, a.owner.ID, iam.UserIncident{}, fault.Forbidden},
		"himself":                   {a.owner, a.owner.ID, iam.UserIncident{}, fault.Forbidden},
		"of another tenant":         {a.foreign, a.viewer.ID, iam.UserIncident{}, fault.NotFound},
		"to one who may not":        {a.owner, a.other.ID, iam.UserIncident{NewOwner: a.viewer.ID}, fault.Malformed},
	} {
		for _, seen := range []string{"", usecase.AnyPlan} {
			if _, err := a.engine.ContainUser(t.Context(), callOf(c.by), c.id, c.in, seen); fault.Of(err) != c.want {
				t.Errorf("%s, %q: %v", name, seen, err)
			}
		}
	}
}

// TestApplicationIncident checks that an incident revokes the application's tokens and optionally disables it. Only an
// administrator can then re-enable it.
func TestApplicationIncident(t *testing.T) {
	t.Parallel()
	defer expectValues(t, "incident.application")
	a := newAppFixture(t)
	used := subject(a.mine)
	used.IssuedAt = a.now().Unix()
	encrypt := func() error {
		_, err := a.engine.Encrypt(t.Context(), callOf(used), &engine.EncryptRequest{Context: "open", Plaintext: []byte("p")})
		return err
	}
	if err := encrypt(); err != nil {
		t.Fatal(err)
	}
	encrypting := a.create(a.admin, iam.ApplicationSpec{Name: "sealing", Grants: fullGrants("open", "user-pii")})
	plan, err := a.engine.ContainApplication(t.Context(), callOf(a.admin), encrypting.ID, true, "")
	if err != nil || !slices.Equal(listed(plan.Unchanged, "message keys"), []string{"user-pii"}) {
		t.Errorf("an application that can have message keys: %+v, %v", plan, err)
	}
	if _, err := a.engine.ContainApplication(t.Context(), callOf(a.other), a.mine.ID, false, usecase.AnyPlan); !errors.Is(err, fault.Forbidden) {
		t.Errorf("another developer: %v", err)
	}
	if _, err := a.engine.ContainApplication(t.Context(), callOf(a.developer), a.mine.ID, false, usecase.AnyPlan); err != nil {
		t.Fatal(err)
	}
	if err := encrypt(); !errors.Is(err, fault.Unauthenticated) {
		t.Errorf("the token: %v", err)
	}
	if _, err := a.engine.ContainApplication(t.Context(), callOf(a.admin), a.mine.ID, true, usecase.AnyPlan); err != nil {
		t.Fatal(err)
	}
	for _, by := range []*rbac.Subject{a.developer, a.admin} {
		_, err := a.engine.SetApplicationStatus(t.Context(), callOf(by), a.mine.ID, entity.Enabled)
		if (err == nil) != (by == a.admin) {
			t.Errorf("enabling: %v", err)
		}
	}
}

// An access token that is revoked, alone or with its family, loses access. Other tokens are unaffected.
func TestInvariant04RevokedAccessToken(t *testing.T) {
	t.Parallel()
	a := newAppFixture(t)
	token := func(b byte, family string) *rbac.Subject {
		s := subject(a.mine)
		s.IssuedAt, s.Token, s.Family = a.now().Unix(), [32]byte{b}, family
		return s
	}
	alone, withFamily, other := token(1, ""), token(2, "fam_1"), token(3, "fam_2")
	encrypt := func(s *rbac.Subject) error {
		_, err := a.engine.Encrypt(t.Context(), callOf(s), &engine.EncryptRequest{Context: "open", Plaintext: []byte("p")})
		return err
	}
	if err := a.engine.StartRefresh(t.Context(), callOf(a.developer), a.family(a.mine, "fam_1", [32]byte{1})); err != nil {
		t.Fatal(err)
	}
	for _, s := range []*rbac.Subject{alone, withFamily, other} {
		if err := encrypt(s); err != nil {
			t.Fatal(err)
		}
	}
	for _, what := range []iam.Revocation{
		{Access: &entity.RevokedToken{
			Token: alone.Token, Tenant: a.tenant, Application: a.mine.ID, ExpiresAt: a.now().UnixMilli() + 60_000,
		}},
		{Tenant: a.tenant, Family: "fam_1"},
	} {
		if err := a.engine.RevokeToken(t.Context(), callOf(nil), what); err != nil {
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
	app, err := n.Engine.CreateApplication(ctx, enginetest.UserCall("user_ivy"), iam.ApplicationSpec{Name: "shop"})
	n.Check(err)
	n.Apply(command.DeleteUser{Tenant: enginetest.TenantID, User: "user_eve"}, command.DeleteUser{Tenant: enginetest.TenantID, User: "user_ivy"})
	add("user_ivy3", "ivy", "", entity.Admin)
	n.Apply(command.DeleteUser{Tenant: enginetest.TenantID, User: "user_ivy3"}, command.CreateApplication{Application: entity.Application{
		ID: "app_old", Tenant: enginetest.TenantID, Name: "old", Status: entity.Enabled, CreatedBy: "user_forgotten",
	}})
	plan, err := n.Engine.ContainUser(ctx, enginetest.UserCall("user_owner"), "eve", iam.UserIncident{Revoke: true}, usecase.AnyPlan)
	n.Check(err)
	if !slices.Equal(listed(plan.Unchanged, "access tokens"), []string{"shop (" + app.ID + ")"}) ||
		!slices.Equal(listed(plan.FollowUps, "do not recognize"), []string{"ivy (user_ivy)"}) {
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
		_, err := n.Engine.ContainUser(ctx, enginetest.UserCall(c.by), c.who, iam.UserIncident{Revoke: true}, usecase.AnyPlan)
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
	plan, err := n.Engine.ContainUser(ctx, owner, "user_eve", iam.UserIncident{}, "")
	n.Check(err)
	n.Check(second(n.Engine.CreateApplication(ctx, enginetest.UserCall("user_ivy"), iam.ApplicationSpec{Name: "shop"})))
	done, err := n.Engine.ContainUser(ctx, enginetest.UserCall("user_owner"), "user_eve", iam.UserIncident{}, plan.Digest())
	if err != nil || len(listed(done.Unchanged, "access tokens")) != 1 {
		t.Errorf("%+v, %v", done, err)
	}
}

func TestIncidentPlanFollowsTheEnrollmentRule(t *testing.T) {
	t.Parallel()
	n := enginetest.New(t)
	n.AddUser(entity.User{ID: "user_owner", Name: "owner", Roles: []entity.Role{entity.Owner}})
	n.Apply(command.CreateApplication{Application: entity.Application{
		ID: "app_array", Tenant: enginetest.TenantID, Name: "array", Status: entity.Enabled, Certificate: pinnedCertificate.Certificate,
	}})
	for _, required := range []bool{false, true} {
		if required {
			n.Apply(command.ChangeSettings{Tenant: enginetest.TenantID, Settings: entity.Settings{
				Revision: 1, Approvals: []entity.ApprovalRule{{Act: entity.ActionEnrollKMIPClient, Approvers: 1}},
			}})
		}
		plan, err := n.Engine.ContainApplication(t.Context(), enginetest.UserCall("user_owner"), "app_array", false, "")
		n.Check(err)
		if slices.ContainsFunc(plan.FollowUps, func(i incident.Item) bool { return strings.Contains(i.Command, "kmip enroll") }) != required {
			t.Errorf("approval required: %t: %+v", required, plan.FollowUps)
		}
	}
}
