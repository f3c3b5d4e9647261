package engine_test

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"cryptoserve/engine"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/fleet"
	"cryptoserve/engine/iam"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
	"cryptoserve/tools/dev/testenv"
)

// noticeOf returns the current notice with the given code.
func (w *fixture) noticeOf(code string) *fleet.Notice {
	w.skipAhead(noticeAge)
	list := w.engine.Notices()
	if i := slices.IndexFunc(list, func(n fleet.Notice) bool { return n.Code == code }); i >= 0 {
		return &list[i]
	}
	return nil
}

// noticeAge is how long notices are cached at most.
const noticeAge = time.Minute

// Only the appliance can admit a new operator and owner without an administrator, and all users are notified.
func TestRecoverAccess(t *testing.T) {
	t.Parallel()
	defer expectValues(t, "access.recover")
	w := newFixture(t)
	owner := w.account(w.tenant, "ann", entity.Owner, entity.Operator)
	both := []entity.Role{entity.Operator, entity.Owner}
	if _, err := w.engine.RecoverAccess(t.Context(), w.signedIn(owner), "first", both, randomHash()); fault.Of(err) != fault.Forbidden {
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
		if _, err := w.engine.RecoverAccess(t.Context(), w.appliance(""), c.tenant, c.roles, randomHash()); fault.Of(err) != c.want {
			t.Errorf("%s: %v", name, err)
		}
	}
	if w.noticeOf("access-recovered") != nil {
		t.Error("told of a recovery that was refused")
	}

	records, hash := w.watchAudit(), randomHash()
	invitation, err := w.engine.RecoverAccess(t.Context(), w.appliance(""), "first", both, hash)
	if err != nil {
		t.Fatal(err)
	}
	if !slices.ContainsFunc(*records, func(r audit.Record) bool {
		return r.Action == "access.recover" && r.Resource == invitation.ID && r.Result == audit.Success
	}) {
		t.Errorf("recorded %+v", *records)
	}
	if n := w.noticeOf("access-recovered"); n == nil || !strings.Contains(strings.Join(n.Names, " "), invitation.ID) {
		t.Errorf("told %+v", n)
	}
	back, err := w.engine.AcceptInvitation(t.Context(), callFrom("192.0.2.1"), &iam.AcceptRequest{
		Invitation: hash, Name: "back", Password: []byte(goodPassword), Session: randomHash(),
	})
	if err != nil || !slices.Equal(back.User.Roles, both) {
		t.Fatalf("came back as %+v, %v", back.User, err)
	}
	n := w.noticeOf("access-recovered")
	if n == nil || !slices.Equal(n.Names, []string{"back in first"}) || strings.Contains(n.Detail+n.NextStep, "back") {
		t.Errorf("told %+v", n)
	}
}

// Notices recommend a second operator, and a second owner for each tenant.
func TestNoticesForSoleOperatorAndOwner(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	w.account(w.tenant, "ann", entity.Owner, entity.Operator)
	ben := w.account(w.tenant, "ben", entity.Operator)
	if w.noticeOf("one-operator") != nil || w.noticeOf("one-owner") == nil {
		t.Errorf("with one owner: %+v", w.engine.Notices())
	}
	w.account(w.tenant, "cat", entity.Owner)
	if n := w.noticeOf("one-owner"); n != nil {
		t.Errorf("with two: %+v", n)
	}
	if _, err := w.store.Propose(t.Context(), command.SetUserStatus{Tenant: w.tenant, User: ben.ID, Status: entity.Disabled}); err != nil {
		t.Fatal(err)
	}
	if w.noticeOf("one-operator") == nil {
		t.Error("a disabled operator counts")
	}
}

// version2Store creates the cluster at protocol version 2.
type version2Store struct{ usecase.Store }

func (l *version2Store) Propose(ctx context.Context, c command.Command) (command.Outcome, error) {
	if made, ok := c.(command.CreateCluster); ok {
		made.Cluster.CommandVersion = 2
		c = made
	}
	return l.Store.Propose(ctx, c)
}

// The recovered user is flagged even if the upgrade is not finalized, which only an operator could do.
func TestRecoverAccessAfterAnUpgrade(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	w := newFixture(t, func(c *engine.Config) { c.Store = &version2Store{c.Store} })
	w.account(w.tenant, "ann", entity.Owner, entity.Operator)
	propose := func(c command.Command) {
		t.Helper()
		if _, err := w.store.Propose(t.Context(), c); err != nil {
			t.Fatal(err)
		}
	}
	first := entity.Member{ID: "node_1", Name: "host-1", Address: "192.0.2.1:8444", Key: [32]byte{1}, Status: entity.MemberActive, CommandVersion: 2, JoinedAt: 1}
	propose(command.AddMember{Member: first})
	hash := randomHash()
	_, err := w.engine.RecoverAccess(t.Context(), w.appliance(""), "first", iam.RecoveryRoles, hash)
	wantError(t, err, fault.Conflict, "host-1")
	if w.noticeOf("access-recovered") != nil {
		t.Error("told of a recovery that was refused")
	}
	propose(command.UpdateMember{ID: first.ID, Address: first.Address, CommandVersion: 3})
	invitation, err := w.engine.RecoverAccess(t.Context(), w.appliance(""), "first", iam.RecoveryRoles, hash)
	if err != nil {
		t.Fatal(err)
	}
	if c := w.store.View().Cluster(); c.CommandVersion != 3 || c.LegacyUsesSince != invitation.CreatedAt {
		t.Errorf("finalised as %+v", c)
	}
	if _, err := w.engine.AcceptInvitation(t.Context(), callFrom("192.0.2.1"), &iam.AcceptRequest{
		Invitation: hash, Name: "back", Password: []byte(goodPassword), Session: randomHash(),
	}); err != nil {
		t.Fatal(err)
	}
	if n := w.noticeOf("access-recovered"); n == nil || !slices.Equal(n.Names, []string{"back in first"}) {
		t.Errorf("told %+v", n)
	}
}

// recoverAccess recovers access to a tenant and returns a call by the new user.
func (w *fixture) recoverAccess(tenant, name string) *usecase.Call {
	w.t.Helper()
	hash := randomHash()
	if _, err := w.engine.RecoverAccess(w.t.Context(), w.appliance(""), tenant, iam.RecoveryRoles, hash); err != nil {
		w.t.Fatal(err)
	}
	info, err := w.engine.AcceptInvitation(w.t.Context(), callFrom("192.0.2.1"), &iam.AcceptRequest{
		Invitation: hash, Name: name, Password: []byte(goodPassword), Session: randomHash(),
	})
	if err != nil {
		w.t.Fatal(err)
	}
	return callOf(w.engine.SessionSubject(info.Record.Hash))
}

// Any operator can lock out a user created by an unauthorized recovery, in any tenant, even if that user is now the
// last owner. Other users cannot be locked out this way.
func TestIntruderByRecovery(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	w := newFixture(t)
	second := w.newTenant("second")
	dan := w.account(second, "dan", entity.Owner)
	operator := w.signedIn(w.account(w.tenant, "ann", entity.Operator))
	eve := w.recoverAccess("second", "eve")
	if _, err := w.store.Propose(t.Context(), command.SetUserStatus{Tenant: second, User: dan.ID, Status: entity.Disabled}); err != nil {
		t.Fatal(err)
	}
	end := func(c *usecase.Call, who string) error {
		_, err := w.engine.ContainRecovered(t.Context(), c, who, usecase.AnyPlan)
		return err
	}
	wantError(t, end(w.signedIn(w.account(w.tenant, "ben", entity.Owner)), "eve"), fault.Forbidden, "")
	wantError(t, end(operator, "dan"), fault.NotFound, "access recovery")
	wantError(t, end(eve, "eve"), fault.Forbidden, "another operator")
	w.recoverAccess("first", "eve")
	wantError(t, end(operator, "eve"), fault.Conflict, "NAME in TENANT")

	// The intruder adds credentials to an application of another user.
	app := w.newApplication(second, "shop")
	w.check(errorOf(w.engine.AddClientKey(t.Context(), eve, app.ID, *newClientKeySpec(1))))
	w.check(errorOf(w.engine.CreateIssuer(t.Context(), eve, iam.IssuerSpec{
		Name: "k8s", Issuer: "https://k8s.example.org", Audience: "keys",
		Keys: iam.KeySource{Static: []entity.IssuerKey{{ID: "1", PublicKey: []byte{1}}}},
	})))
	w.check(errorOf(w.engine.CreateBinding(t.Context(), eve, app.ID, iam.BindingSpec{Issuer: "k8s", Subject: "eve"})))

	plan, err := w.engine.ContainRecovered(t.Context(), operator, "eve in second", "")
	if err != nil || plan.ID != eve.Subject.ID {
		t.Fatalf("%+v, %v", plan, err)
	}
	for _, kind := range []string{"client keys", "workload bindings", "trusted issuers"} {
		if len(listed(plan.Revoked, kind)) != 1 {
			t.Errorf("the plan does not list the intruder's %s: %+v", kind, plan.Revoked)
		}
	}
	if text := fmt.Sprint(plan); regexp.MustCompile(`\beve\b|shop|k8s`).MatchString(text) {
		t.Errorf("the operator of another tenant sees names: %s", text)
	}
	if _, err := w.engine.ContainRecovered(t.Context(), operator, plan.ID+" in second", plan.Digest()); err != nil {
		t.Fatal(err)
	}
	w.wantCopy(second, "incident.recovery")
	if u := w.store.View().Tenant(second).User(eve.Subject.ID); u.Status == entity.Enabled || u.Password != "" {
		t.Error("the intruder can still sign in")
	}
	if v := w.store.View().Tenant(second); len(v.Application(app.ID).ClientKeys) != 0 ||
		len(v.ApplicationBindings(app.ID)) != 0 || len(v.IssuerNamed("k8s").Keys) != 0 {
		t.Error("a client key, binding or issuer key of the intruder remains")
	}
	if _, err := w.engine.WhoAmI(t.Context(), eve); fault.Of(err) != fault.Unauthenticated {
		t.Errorf("the intruder's session: %v", err)
	}
	n := w.noticeOf("access-recovered")
	if n == nil || !slices.Contains(n.Names, "eve in second, disabled") || !strings.Contains(n.NextStep, "incident recovery") {
		t.Errorf("told %+v", n)
	}

	hash := randomHash()
	invitation, err := w.engine.RecoverAccess(t.Context(), w.appliance(""), "first", iam.RecoveryRoles, hash)
	if err != nil {
		t.Fatal(err)
	}
	if err := end(operator, invitation.ID); err != nil {
		t.Fatal(err)
	}
	if _, err := w.engine.AcceptInvitation(t.Context(), callFrom("192.0.2.1"), &iam.AcceptRequest{
		Invitation: hash, Name: "mallory", Password: []byte(goodPassword), Session: randomHash(),
	}); err == nil {
		t.Error("an invitation that was withdrawn lets somebody in")
	}
}
