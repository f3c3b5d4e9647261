package state

import (
	"testing"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

// robot is the number of the service user in these tests.
const robot = 9

func userA(n int) string { return statetest.UserID("ten-a", n) }

func createRobot(by int) command.Command {
	u := statetest.User("ten-a", robot, entity.Owner, entity.Operator).User
	u.Password = ""
	return command.CreateServiceUser{User: u, By: userA(by)}
}

func credentialHash(n byte) [32]byte { return [32]byte{0xcc, n} }

func issueToRobot(by int, n byte) command.Command {
	return command.IssueCredential{Credential: entity.Session{
		Hash: credentialHash(n), User: userA(robot), Tenant: "ten-a", CreatedAt: 10, ExpiresAt: entity.NoExpiry,
		IssuedBy: userA(by),
	}}
}

// worldWithRobot returns a state in which user 2 has created the service user and user 3 has issued credential 1.
func worldWithRobot(t *testing.T) *memdb.MemDB {
	t.Helper()
	db := worldAtProtocol(t, 4)
	mustApply(t, db, createRobot(2), issueToRobot(3, 1))
	return db
}

func TestServiceUserIsNotInteractive(t *testing.T) {
	db := worldWithRobot(t)
	for _, c := range []command.Command{
		vote(robot, 200), vote(robot, 200, voteAgainst),
		statetest.NewSession("ten-a", userA(robot), 7, 10, 20),
		command.SetPassword{Tenant: "ten-a", User: userA(robot), Password: "hash"},
		command.AddPasskey{Tenant: "ten-a", User: userA(robot)},
		command.DecideDevice{Tenant: "ten-a", User: userA(robot), Approve: true},
	} {
		if out := applyAll(t, db, c)[0]; out.Detail != notInteractive.Detail {
			t.Errorf("%T: got %+v, want detail %q", c, out, notInteractive.Detail)
		}
	}
}

func TestServiceUserRequestsCountAsItsHolders(t *testing.T) {
	const id = "approval_2"
	for user, eligible := range map[int]bool{2: false, 3: false, 4: true} {
		db := worldWithRobot(t)
		mustApply(t, db, statetest.NewRequest("ten-a", id, userA(robot), 2, entity.ActionDestroyKey,
			statetest.Destruction("ten-a", statetest.OrchardKey(1, 1))),
			command.RevokeCredential{Tenant: "ten-a", User: userA(robot), Hash: credentialHash(1)})
		out := applyAll(t, db, vote(user, 200, func(c *command.DecideApproval) { c.ID = id }))[0]
		if (out.Refused == 0) != eligible {
			t.Errorf("approval by user %d: %+v", user, out)
		}
	}
}

// A service user can begin an operation that an operator completes, unless a holder of its credentials could have
// logged in as that operator.
func TestServiceUserUnderDualControl(t *testing.T) {
	founder, peer := &entity.User{ID: "founder"}, &entity.User{ID: "peer"}
	service := &entity.User{ID: "service", Service: true, Controls: entity.ControlBy(founder, false)}
	invited := &entity.User{ID: "invited", Controls: entity.ControlBy(founder, true)}
	p := entity.DualControl{
		Cluster: &entity.Cluster{TwoPeople: true, CommandVersion: 4}, First: func(string) string { return founder.ID },
		Operators: []*entity.User{founder, peer, service, invited},
	}
	for approver, want := range map[*entity.User]bool{founder: false, invited: true, peer: true} {
		if got := p.Satisfied(service, approver); got != want {
			t.Errorf("completed by %s: %t", approver.ID, got)
		}
	}
	ofPeer := &entity.User{ID: "of-peer", Service: true, Controls: entity.ControlBy(peer, false)}
	if p.Satisfied(ofPeer, &entity.User{ID: "puppet", Controls: entity.ControlBy(peer, true)}) {
		t.Error("an account that the credential's issuer invited completed an operation")
	}
	if p.Operators = []*entity.User{founder, service}; p.Satisfied(peer, service) || p.Satisfied(nil, service) {
		t.Error("a service user completed an operation")
	}
	if invited.PasswordBy = founder.ID; entity.CommonController(service, invited, founder.ID) == "" {
		t.Error("the credential's issuer may approve with an account whose password they set")
	}
}

func TestServiceUserIsNotTheLastOwner(t *testing.T) {
	db := worldWithRobot(t)
	mustApply(t, db, command.DeleteUser{Tenant: "ten-a", User: userA(2)})
	if out := applyAll(t, db, command.DeleteUser{Tenant: "ten-a", User: userA(1)})[0]; out.Detail != lastOwner.Detail {
		t.Errorf("deleting the last person with the owner role: %+v", out)
	}
	mustApply(t, db, command.DeleteUser{Tenant: "ten-a", User: userA(robot)})
}

func TestServiceUserIsExemptFromPasskeys(t *testing.T) {
	db := worldWithRobot(t)
	settings := statetest.Settings(2)
	settings.Settings.PasskeyRoles = []entity.Role{entity.Owner}
	mustApply(t, db, settings, statetest.ByOwner(statetest.NewPolicy("ten-a", "other"), func(g *command.Guarded) {
		g.User, g.Session, g.NoPasskey = userA(robot), credentialHash(1), true
	}))
}

func TestCredentialRevocation(t *testing.T) {
	for name, c := range map[string]struct {
		command command.Command
		second  bool // the credential that user 4 issued stays valid
	}{
		"revoke":          {command.RevokeCredential{Tenant: "ten-a", User: userA(robot), Hash: credentialHash(1)}, true},
		"issuer incident": {command.ContainUser{Tenant: "ten-a", User: userA(3)}, true},
		"own incident":    {command.ContainUser{Tenant: "ten-a", User: userA(robot)}, false},
		"disable":         {command.SetUserStatus{Tenant: "ten-a", User: userA(robot), Status: entity.Disabled}, false},
	} {
		db := worldWithRobot(t)
		mustApply(t, db, issueToRobot(4, 2))
		backup := takeBackup(t, db)
		mustApply(t, db, c.command)
		for _, v := range []*View{NewView(db, 60), restoreConsistently(t, backup, NewView(db, 60))} {
			if v.Session(credentialHash(1)) != nil || (v.Session(credentialHash(2)) != nil) != c.second {
				t.Errorf("%s: remaining credentials %+v", name, v.Tenant("ten-a").Sessions(userA(robot)))
			}
		}
	}
}

// A user must not outlast an incident response by issuing a credential through a chain of service users.
func TestIncidentRevokesIndirectCredentials(t *testing.T) {
	for _, deleted := range []bool{false, true} {
		db := worldWithRobot(t)
		second := statetest.User("ten-a", robot-1, entity.Admin).User
		second.Password = ""
		credential := issueToRobot(robot, 2).(command.IssueCredential)
		credential.Credential.User = second.ID
		mustApply(t, db, command.CreateServiceUser{User: second, By: userA(robot)}, credential)
		if deleted {
			mustApply(t, db, command.DeleteUser{Tenant: "ten-a", User: userA(robot)})
		}
		for _, user := range []int{4, 3} { // only user 3 held a credential of the first service user
			mustApply(t, db, command.ContainUser{Tenant: "ten-a", User: userA(user)})
			if valid := NewView(db, 60).Session(credentialHash(2)) != nil; valid != (user == 4) {
				t.Errorf("issuer deleted: %t, incident for user %d: credential valid: %t", deleted, user, valid)
			}
		}
	}
}

// Protocol version 4 fixes this order, because the closed request is part of the state digest.
func TestIncidentWithdrawsApprovalsBeforeItClosesRequests(t *testing.T) {
	const id = "approval_2"
	db := worldWithRobot(t)
	mustApply(t, db, statetest.NewRequest("ten-a", id, userA(robot), 2, entity.ActionDestroyKey,
		statetest.Destruction("ten-a", statetest.OrchardKey(1, 1))),
		vote(4, 200, func(c *command.DecideApproval) { c.ID = id }), issueToRobot(4, 2),
		command.ContainUser{Tenant: "ten-a", User: userA(4)})
	if a := tenantA(db).Approval(id); a.State != entity.ApprovalCanceled || len(a.Decisions) > 0 {
		t.Errorf("request: got %+v, want ApprovalCanceled without decisions", a)
	}
}
