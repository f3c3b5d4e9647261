package membership_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

// inBothModes runs a test on a cluster whose owners, ann and bob, have their passwords from setup.
func inBothModes(t *testing.T, test func(t *testing.T, w *team)) {
	for _, mode := range []string{"inferred", "recorded"} {
		t.Run(mode, func(t *testing.T) {
			w := newTeam(t)
			w.addInitialOwner("ann")
			w.addInitialOwner("bob")
			if mode == "recorded" {
				both := entity.ApproverChange{Add: []string{"user_ann", "user_bob"}}
				w.Apply(command.ChangeApprovers{Change: both, At: w.now()})
			}
			test(t, w)
		})
	}
}

func (w *team) addInitialOwner(name string) {
	w.AddUser(entity.User{ID: "user_" + name, Name: name, Roles: ownerAndOperator, Password: "seen", InitialPassword: true})
}

func (w *team) choosePassword(name string) {
	w.Check(w.propose(name, command.SetPassword{Tenant: enginetest.TenantID, User: "user_" + name, Password: "own"}))
}

func wantPasswdAdvice(t *testing.T, what string, err error) {
	t.Helper()
	if !errors.Is(err, fault.Forbidden) || !strings.Contains(err.Error(), "'cryptoserve passwd'") {
		t.Errorf("%s: got %v, want a denial that names 'cryptoserve passwd'", what, err)
	}
}

func TestInitialPasswordNeitherRequestsNorApproves(t *testing.T) {
	inBothModes(t, func(t *testing.T, w *team) {
		w.choosePassword("ann")
		if w.completes("ann") || w.completes("ann", "bob") || w.completes("bob", "ann") {
			t.Error("a change was completed without bob's own password")
		}
		if got := w.status().Summary; strings.Contains(got, "act alone") || !strings.HasSuffix(got, ": bob") {
			t.Errorf("got summary %q, want one that only names bob", got)
		}

		wantPasswdAdvice(t, "request", testbed.Second(w.request("bob")))
		wantPasswdAdvice(t, "change of approvers", w.change("bob", "enable", "ann", "bob"))
		_, _, err := w.Engine.Membership.InviteMember(t.Context(), w.as("bob"), 0)
		wantPasswdAdvice(t, "join invitation", err)

		change, err := w.request("ann")
		w.Check(err)
		wantPasswdAdvice(t, "approval", w.approve("bob", change.Request))

		w.choosePassword("bob")
		w.Check(w.approve("bob", change.Request))
		if got := w.status().Summary; !strings.HasPrefix(got, "in force") {
			t.Errorf("got summary %q after both chose a password", got)
		}
	})
}

func TestAccountsFromAnInitialPasswordNeverCount(t *testing.T) {
	inBothModes(t, func(t *testing.T, w *team) {
		w.Check(w.invite("ann", "cyd"))
		w.Check(w.invite("cyd", "dee"))

		robot := entity.User{
			ID: "user_robot", Tenant: enginetest.TenantID, Name: "robot", Roles: ownerAndOperator, Status: entity.Enabled,
		}
		w.Check(w.propose("ann", command.CreateServiceUser{User: robot, By: "user_ann"}))

		for _, name := range []string{"ann", "bob", "cyd"} {
			w.choosePassword(name)
		}

		rule := entity.DualControl{
			Cluster: w.State.View().Cluster(), Operators: []*entity.User{w.user("ann"), w.user("bob")}, At: w.now(),
			First: func(string) string { return "user_ann" },
		}
		for _, name := range []string{"cyd", "dee", "robot"} {
			if rule.Satisfied(w.user(name), w.user("bob")) || rule.Satisfied(w.user("bob"), w.user(name)) {
				t.Errorf("%s counts as one of two operators", name)
			}
		}
		wantPasswdAdvice(t, "request", testbed.Second(w.request("cyd")))

		w.Check(w.invite("ann", "eve"))
		if w.user("eve").HolderUnknown() {
			t.Error("an account that was invited with a chosen password does not count")
		}
	})
}

func TestRecordingAnApproverEstablishesItsHolder(t *testing.T) {
	w := newTeam(t)
	w.addInitialOwner("ann")
	if !w.completes("ann") {
		t.Error("the only operator cannot act alone")
	}

	w.Check(w.invite("ann", "bob"))
	w.choosePassword("ann")
	w.Check(w.change("ann", "enable", "ann", "bob"))
	if w.user("bob").HolderUnknown() || !w.completes("bob", "ann") {
		t.Error("the recorded approver does not count")
	}
}

// joinInvitedBy returns a waiting join whose invitation a user created.
func (w *team) joinInvitedBy(name string) entity.Join {
	before := w.State.Snapshot()
	join := w.RequestJoin(2, testbed.RandomHash(), entity.JoinWrap)
	w.State.Rollback(before)

	invitation := entity.JoinInvitation{
		ID: join.Invitation, Hash: join.Hash, CreatedBy: "user_" + name, CreatedAt: join.CreatedAt, ExpiresAt: join.ExpiresAt,
	}
	w.Apply(command.CreateJoinInvitation{Invitation: invitation}, command.RequestJoin{Join: join})
	return join
}

func TestJoinFromAnInitialPasswordNeedsTwoApprovals(t *testing.T) {
	inBothModes(t, func(t *testing.T, w *team) {
		join := w.joinInvitedBy("ann")
		approve := func(by string) error {
			return testbed.Second(w.Engine.Membership.ApproveJoin(t.Context(), w.as(by), join.ID, fmt.Sprintf("%x", join.Fingerprint())))
		}
		wantPasswdAdvice(t, "approval", approve("bob"))

		w.choosePassword("ann")
		w.choosePassword("bob")
		if err := approve("bob"); !errors.Is(err, fault.Forbidden) || fault.CauseOf(err) != "approval-recorded" {
			t.Errorf("first approval: got %v, want it to wait for a second", err)
		}
		w.Check(approve("ann"))
	})
}

func TestOperatorWhoNeverCountsIsNoSecondApprover(t *testing.T) {
	w := newTeam(t, "ann")
	w.addInitialOwner("bob")
	w.Check(w.invite("bob", "cyd"))

	change, err := w.request("ann")
	w.Check(err)
	if fmt.Sprint(change.Approvers) != "[bob]" {
		t.Errorf("the eligible approvers are %v, want only bob", change.Approvers)
	}
	w.Check(w.Engine.Settings.RejectClusterSettings(t.Context(), w.as("ann"), change.Request))

	w.Check(w.disable("ann", "bob", true))
	w.wantAlone()

	w.Clock.Advance(25 * time.Hour)
	w.wantAlone("ann")
	if !w.completes("ann") || w.completes("cyd") || !strings.HasPrefix(w.status().Summary, "not in force") {
		t.Errorf("want only ann to act alone; the summary is %q", w.status().Summary)
	}
}

func TestOperatorsWhoNeverCountGainNoWaiver(t *testing.T) {
	w := newTeam(t)
	w.addInitialOwner("ann")
	w.Check(w.invite("ann", "bob"))
	w.Check(w.invite("ann", "cyd"))
	w.Check(w.disable("bob", "ann", true))

	w.Clock.Advance(25 * time.Hour)
	w.wantAlone()

	w.Check(w.disable("bob", "cyd", true))
	w.wantAlone()
}

func TestResetWithAnInitialPasswordStartsTheWaitingPeriod(t *testing.T) {
	w := newTeam(t, "ann")
	w.AddUser(entity.User{ID: "user_help", Name: "help", Roles: []entity.Role{entity.Owner}, Password: "seen", InitialPassword: true})
	w.AddUser(entity.User{ID: "user_bob", Name: "bob", Roles: ownerAndOperator, Password: "own"})
	w.Check(w.propose("help", command.SetUserRoles{Tenant: enginetest.TenantID, User: "user_bob", Roles: ownerAndOperator}))

	w.Check(w.reset("help", "bob")) // bob was a second approver for ann, but not for help
	w.wantAlone()

	w.Clock.Advance(25 * time.Hour)
	w.wantAlone("ann")
}

func TestResetClearsTheMarkOfAnAccountWithPasskeys(t *testing.T) {
	w := newTeam(t, "ann")
	w.addInitialOwner("bob")
	w.Check(w.invite("bob", "cyd"))

	passkey := testbed.PasskeyOf("cyd's")
	passkey.ID, passkey.RelyingParty, passkey.CreatedAt = "passkey_0123456789abcdef", "keys.example.org", w.now()
	w.Apply(command.AddPasskey{Tenant: enginetest.TenantID, User: "user_cyd", Passkey: passkey, Session: w.as("cyd").Subject.Session})

	w.Check(w.reset("ann", "cyd"))
	if u := w.user("cyd"); u.FromInitialPassword() || len(u.Passkeys) > 0 {
		t.Errorf("after the reset, the controls are %v, with %d passkeys", u.Controls, len(u.Passkeys))
	}
}

func TestApprovedNarrowingLogsOutTheProvidersUsers(t *testing.T) {
	w := newTeam(t, "ann", "bob")
	setMapping := func(mapping map[string]any) (request string) {
		provider := map[string]any{"name": "corp", "preset": "ldap", "tenant": "default", "role_mapping": mapping}
		set := map[string]any{"sign_in.providers": []any{provider}}
		change, err := w.Engine.Settings.ChangeClusterSettings(t.Context(), testbed.Forced(w.as("ann")), set, nil, confirmed)
		w.Check(err)
		return change.Request
	}
	w.Check(w.approve("bob", setMapping(map[string]any{"staff": []any{"viewer"}, "admins": []any{"admin"}})))

	w.AddUser(entity.User{ID: "user_cyd", Name: "cyd", Roles: []entity.Role{entity.Admin}, Issuer: "ldap:corp", Subject: "cyd"})
	session := w.as("cyd").Subject.Session

	request := setMapping(map[string]any{"staff": []any{"viewer"}})
	if w.State.View().Session(session) == nil {
		t.Error("the request alone ended the session")
	}

	w.Check(w.approve("bob", request))
	if w.State.View().Session(session) != nil {
		t.Error("the session outlasts the approval")
	}
}
