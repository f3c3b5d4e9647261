package membership_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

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
		if err := approve("bob"); !errors.Is(err, fault.Forbidden) {
			t.Errorf("first approval: got %v, want it to wait for a second", err)
		}
		w.Check(approve("ann"))
	})
}
