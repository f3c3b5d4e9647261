package tenants_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"cryptoserve/engine/audit"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/applications"
	"cryptoserve/engine/service/tenants"
	"cryptoserve/engine/service/users"
	"cryptoserve/engine/usecase"
	"cryptoserve/tools/dev/testenv"
)

// Only the appliance can admit a new operator and owner without an administrator, and all users are notified.
func TestRecoverAccess(t *testing.T) {
	t.Parallel()
	defer testbed.ExpectValues(t, "access.recover")
	w := testbed.New(t)
	owner := w.Account(w.Tenant, "ann", entity.Owner, entity.Operator)
	both := []entity.Role{entity.Operator, entity.Owner}
	if _, err := w.Engine.Tenants.RecoverAccess(t.Context(), w.SignedIn(owner), "first", both, testbed.RandomHash()); fault.Of(err) != fault.Forbidden {
		t.Errorf("an operator: %v", err)
	}
	for name, c := range map[string]struct {
		tenant string
		roles  []entity.Role
		want   fault.Kind
	}{
		"another role":   {"first", []entity.Role{entity.Admin}, fault.Malformed},
		"no role":        {"first", nil, fault.Malformed},
		"unknown tenant": {"second", both, fault.NotFound},
	} {
		if _, err := w.Engine.Tenants.RecoverAccess(t.Context(), w.Appliance(""), c.tenant, c.roles, testbed.RandomHash()); fault.Of(err) != c.want {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
	}
	if w.NoticeOf("access-recovered") != nil {
		t.Error("told of a recovery that was refused")
	}

	records, hash := w.WatchAudit(), testbed.RandomHash()
	invitation, err := w.Engine.Tenants.RecoverAccess(t.Context(), w.Appliance(""), "first", both, hash)
	if err != nil {
		t.Fatal(err)
	}
	if !slices.ContainsFunc(*records, func(r audit.Record) bool {
		return r.Action == "access.recover" && r.Resource == invitation.ID && r.Result == audit.Success
	}) {
		t.Errorf("got audit records %+v, want a successful access.recover for %s", *records, invitation.ID)
	}
	if n := w.NoticeOf("access-recovered"); n == nil || !strings.Contains(strings.Join(n.Names, " "), invitation.ID) {
		t.Errorf("access-recovered: got %+v, want a notice naming %s", n, invitation.ID)
	}
	back, err := w.Engine.Users.AcceptInvitation(t.Context(), testbed.CallFrom("192.0.2.1"), &users.AcceptRequest{
		Invitation: hash, Name: "back", Password: []byte(testbed.GoodPassword), Session: testbed.RandomHash(),
	})
	if err != nil || !slices.Equal(back.User.Roles, both) {
		t.Fatalf("came back as %+v, %v", back.User, err)
	}
	n := w.NoticeOf("access-recovered")
	if n == nil || !slices.Equal(n.Names, []string{"back in first"}) || strings.Contains(n.Detail+n.NextStep, "back") {
		t.Errorf("access-recovered: got %+v, want 'back in first' in Names, and the user named nowhere else", n)
	}
}

// Notices recommend a second operator, and a second owner for each tenant.
func TestNoticesForSoleOperatorAndOwner(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	w.Account(w.Tenant, "ann", entity.Owner, entity.Operator)
	ben := w.Account(w.Tenant, "ben", entity.Operator)
	if w.NoticeOf("one-operator") != nil || w.NoticeOf("one-owner") == nil {
		t.Errorf("with one owner: %+v", w.Engine.Membership.Notices())
	}
	w.Account(w.Tenant, "cat", entity.Owner)
	if n := w.NoticeOf("one-owner"); n != nil {
		t.Errorf("with two: %+v", n)
	}
	if _, err := w.Store.Propose(t.Context(), command.SetUserStatus{Tenant: w.Tenant, User: ben.ID, Status: entity.Disabled}); err != nil {
		t.Fatal(err)
	}
	if w.NoticeOf("one-operator") == nil {
		t.Error("a disabled operator counts")
	}
}

// recoverAccess recovers access to a tenant and returns a call by the new user.
func recoverAccess(w *testbed.Fixture, tenant, name string) *usecase.Call {
	w.T.Helper()
	hash := testbed.RandomHash()
	if _, err := w.Engine.Tenants.RecoverAccess(w.T.Context(), w.Appliance(""), tenant, tenants.RecoveryRoles, hash); err != nil {
		w.T.Fatal(err)
	}
	info, err := w.Engine.Users.AcceptInvitation(w.T.Context(), testbed.CallFrom("192.0.2.1"), &users.AcceptRequest{
		Invitation: hash, Name: name, Password: []byte(testbed.GoodPassword), Session: testbed.RandomHash(),
	})
	if err != nil {
		w.T.Fatal(err)
	}
	return testbed.CallOf(w.Engine.Authn.SessionSubject(info.Record.Hash))
}

// Any operator can lock out a user created by an unauthorized recovery, in any tenant, even if that user is now the
// last owner. Other users cannot be locked out this way.
func TestIntruderByRecovery(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	w := testbed.New(t)
	second := w.NewTenant("second")
	dan := w.Account(second, "dan", entity.Owner)
	operator := w.SignedIn(w.Account(w.Tenant, "ann", entity.Operator))
	eve := recoverAccess(w, "second", "eve")
	if _, err := w.Store.Propose(t.Context(), command.SetUserStatus{Tenant: second, User: dan.ID, Status: entity.Disabled}); err != nil {
		t.Fatal(err)
	}
	end := func(c *usecase.Call, who string) error {
		_, err := w.Engine.Incidents.ContainRecovered(t.Context(), c, who, usecase.AnyPlan)
		return err
	}
	testbed.WantError(t, end(w.SignedIn(w.Account(w.Tenant, "ben", entity.Owner)), "eve"), fault.Forbidden, "")
	testbed.WantError(t, end(operator, "dan"), fault.NotFound, "access recovery")
	testbed.WantError(t, end(eve, "eve"), fault.Forbidden, "another operator")
	recoverAccess(w, "first", "eve")
	testbed.WantError(t, end(operator, "eve"), fault.Conflict, "NAME in TENANT")

	// The intruder adds credentials to an application of another user.
	app := w.NewApplication(second, "shop")
	w.Check(testbed.ErrorOf(w.Engine.Applications.AddClientKey(t.Context(), eve, app.ID, *testbed.NewClientKeySpec(1))))
	w.Check(testbed.ErrorOf(w.Engine.Applications.CreateIssuer(t.Context(), eve, applications.IssuerSpec{
		Name: "k8s", Issuer: "https://k8s.example.org", Audience: "keys",
		Keys: applications.KeySource{Static: []entity.IssuerKey{{ID: "1", PublicKey: []byte{1}}}},
	})))
	w.Check(testbed.ErrorOf(w.Engine.Applications.CreateBinding(t.Context(), eve, app.ID, entity.BindingSpec{Issuer: "k8s", Subject: "eve"})))

	plan, err := w.Engine.Incidents.ContainRecovered(t.Context(), operator, "eve in second", "")
	if err != nil || plan.ID != eve.Subject.ID {
		t.Fatalf("ContainRecovered: got %+v, %v, want a plan for %s", plan, err, eve.Subject.ID)
	}
	for _, kind := range []string{"client keys", "workload bindings", "trusted issuers"} {
		if len(testbed.Listed(plan.Revoked, kind)) != 1 {
			t.Errorf("the plan does not list the intruder's %s: %+v", kind, plan.Revoked)
		}
	}
	if text := fmt.Sprint(plan); regexp.MustCompile(`\beve\b|shop|k8s`).MatchString(text) {
		t.Errorf("the operator of another tenant sees names: %s", text)
	}
	if _, err := w.Engine.Incidents.ContainRecovered(t.Context(), operator, plan.ID+" in second", plan.Digest()); err != nil {
		t.Fatal(err)
	}
	w.WantCopy(second, "incident.recovery")
	if u := w.Store.View().Tenant(second).User(eve.Subject.ID); u.Status == entity.Enabled || u.Password != "" {
		t.Error("the intruder can still sign in")
	}
	if v := w.Store.View().Tenant(second); len(v.Application(app.ID).ClientKeys) != 0 ||
		len(v.ApplicationBindings(app.ID)) != 0 || len(v.IssuerNamed("k8s").Keys) != 0 {
		t.Error("a client key, binding or issuer key of the intruder remains")
	}
	if _, err := w.Engine.Users.WhoAmI(t.Context(), eve); fault.Of(err) != fault.Unauthenticated {
		t.Errorf("the intruder's session: %v", err)
	}
	n := w.NoticeOf("access-recovered")
	if n == nil || !slices.Contains(n.Names, "eve in second, disabled") || !strings.Contains(n.NextStep, "incident recovery") {
		t.Errorf("access-recovered: got %+v, want 'eve in second, disabled' and the next step 'incident recovery'", n)
	}

	hash := testbed.RandomHash()
	invitation, err := w.Engine.Tenants.RecoverAccess(t.Context(), w.Appliance(""), "first", tenants.RecoveryRoles, hash)
	if err != nil {
		t.Fatal(err)
	}
	if err := end(operator, invitation.ID); err != nil {
		t.Fatal(err)
	}
	if _, err := w.Engine.Users.AcceptInvitation(t.Context(), testbed.CallFrom("192.0.2.1"), &users.AcceptRequest{
		Invitation: hash, Name: "mallory", Password: []byte(testbed.GoodPassword), Session: testbed.RandomHash(),
	}); err == nil {
		t.Error("an invitation that was withdrawn lets somebody in")
	}
}
