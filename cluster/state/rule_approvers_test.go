package state

import (
	"testing"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

// guardedBy returns c as issued by user n of ten-a. In these tests, user 1 is the requester.

func guardedBy(n int, c command.Command) command.Command {
	hash := [32]byte{0xbb, byte(n)}
	return command.Guarded{Tenant: "ten-a", User: statetest.UserID("ten-a", n), Session: hash, At: 50, Command: statetest.Encoded(c)}
}

func resetPassword(user, by int) command.Command {
	return command.SetPassword{Tenant: "ten-a", User: statetest.UserID("ten-a", user), Password: "$x", By: statetest.UserID("ten-a", by)}
}

func ownPassword(user int) command.Command {
	return command.SetPassword{Tenant: "ten-a", User: statetest.UserID("ten-a", user), Password: "$own"}
}

func createAccount(n, by int) command.Command {
	c := statetest.User("ten-a", n, entity.Admin)
	c.User.Password, c.User.PasswordBy, c.User.CreatedAt = "$x", statetest.UserID("ten-a", by), 60
	return c
}

// atVersion3 returns world at cluster protocol version 3. Its first user is user 9, who takes no part in the tests.
func atVersion3(t *testing.T) *memdb.MemDB {
	t.Helper()
	db := world(t)
	edit(db, func(txn *memdb.Txn) {
		cluster := *first[entity.Cluster](txn, tableCluster, indexID, "")
		cluster.CommandVersion = 3
		put(txn, tableCluster, &cluster)
		tenant := *first[entity.Tenant](txn, tableTenants, indexID, "ten-a")
		tenant.FirstUser = "usr-first"
		put(txn, tableTenants, &tenant)
		for n := 1; n <= 4; n++ {
			put(txn, tableSessions, &entity.Session{Hash: [32]byte{0xbb, byte(n)}, User: statetest.UserID("ten-a", n), Tenant: "ten-a", CreatedAt: 1, ExpiresAt: statetest.ExpiryTime})
		}
	})
	mustApply(t, db, statetest.Settings(2, statetest.Rule(entity.ActionDestroyKey, 1)))
	return db
}

// TestApproversAreIndependentOfRequester checks that requesters cannot approve their own requests through another
// account that they control.
func TestApproversAreIndependentOfRequester(t *testing.T) {
	code := [32]byte{0xcc}
	invite := func(by int) command.Command {
		c := statetest.NewInvitation("ten-a", "inv-x", code, 50, statetest.ExpiryTime)
		c.Invitation.CreatedBy, c.Invitation.Roles = statetest.UserID("ten-a", by), []entity.Role{entity.Admin}
		return c
	}
	accept := func(issuer string) command.Command {
		c := statetest.User("ten-a", 20, entity.Admin)
		if c.User.CreatedAt = 60; issuer != "" {
			c.User.Issuer, c.User.Subject, c.User.Password = issuer, "s", ""
		}
		return command.AcceptInvitation{Hash: code, User: c.User, At: 70}
	}
	for name, c := range map[string]struct {
		before  []command.Command
		wants   int
		decides int
		counts  bool
	}{
		"nobody did anything":                 {nil, 1, 3, true},
		"reset":                               {[]command.Command{resetPassword(3, 1)}, 1, 3, false},
		"reset, then a password of their own": {[]command.Command{resetPassword(3, 1), ownPassword(3)}, 1, 3, false},
		"reset, then by another":              {[]command.Command{resetPassword(3, 1), resetPassword(3, 2)}, 1, 3, true},
		"given a passkey, then reset again":   {[]command.Command{resetPassword(3, 1), newPasskey(3, "x"), resetPassword(3, 2)}, 1, 3, false},
		"the same, with the passkey removed":  {[]command.Command{resetPassword(3, 1), newPasskey(3, "x"), noPasskeys(3), resetPassword(3, 2)}, 1, 3, true},
		"reset by one who was reset":          {[]command.Command{resetPassword(2, 1), resetPassword(3, 2), ownPassword(3)}, 1, 3, false},
		"reset by one, who was reset later":   {[]command.Command{resetPassword(3, 2), resetPassword(2, 1)}, 1, 3, true},
		"made":                                {[]command.Command{createAccount(20, 1), ownPassword(20)}, 1, 20, false},
		"made by one who was made":            {[]command.Command{createAccount(20, 1), createAccount(21, 20), ownPassword(21)}, 1, 21, false},
		"made by another":                     {[]command.Command{createAccount(20, 2), ownPassword(20)}, 1, 20, true},
		"made by another, both":               {[]command.Command{createAccount(20, 2), createAccount(21, 2)}, 20, 21, false},
		"invited":                             {[]command.Command{invite(1), accept("")}, 1, 20, false},
		"invited, with an identity":           {[]command.Command{invite(1), accept("https://idp")}, 1, 20, true},
		"invited by another":                  {[]command.Command{invite(2), accept("")}, 1, 20, true},
		"given the role":                      {[]command.Command{guardedBy(1, rolesOf(3, entity.Admin))}, 1, 3, false},
		"enabled":                             {[]command.Command{statusOf(3, entity.Disabled), guardedBy(1, statusOf(3, entity.Enabled))}, 1, 3, false},
		"disabled by who wants it":            {[]command.Command{guardedBy(1, statusOf(3, entity.Disabled)), guardedBy(2, statusOf(3, entity.Enabled))}, 1, 3, true},
		"asked through a colleague":           {[]command.Command{resetPassword(2, 3)}, 2, 3, false},
		"asked and approved through two":      {[]command.Command{resetPassword(2, 1), resetPassword(3, 1)}, 2, 3, false},
	} {
		t.Run(name, func(t *testing.T) {
			db := atVersion3(t)
			mustApply(t, db, c.before...)
			request := statetest.NewRequest("ten-a", "approval_x", statetest.UserID("ten-a", c.wants), 1, entity.ActionDestroyKey, statetest.Destruction("ten-a", statetest.OrchardKey(1, 1)))
			request.Approval.Revision = tenantA(db).User(statetest.UserID("ten-a", c.wants)).Revision
			mustApply(t, db, request)
			out := applyAll(t, db, vote(c.decides, 200, func(v *command.DecideApproval) { v.ID = "approval_x" }))[0]
			switch {
			case c.counts && out.Approval != entity.ApprovalExecuted:
				t.Errorf("it does not count: %+v", out)
			case !c.counts && out.Refused != fault.Forbidden:
				t.Errorf("it counts: %+v", out)
			}
		})
	}
}

// TestApproversAreIndependentOfEachOther checks that one person cannot supply two approvals by controlling two accounts.
func TestApproversAreIndependentOfEachOther(t *testing.T) {
	db := atVersion3(t)
	mustApply(t, db, statetest.Settings(3, statetest.Rule(entity.ActionDestroyKey, 2)), resetPassword(3, 2))
	request := statetest.NewRequest("ten-a", "approval_x", statetest.UserID("ten-a", 1), 2, entity.ActionDestroyKey, statetest.Destruction("ten-a", statetest.OrchardKey(1, 1)))
	here := func(v *command.DecideApproval) { v.ID = "approval_x" }
	mustApply(t, db, request, vote(2, 200, here))
	if out := applyAll(t, db, vote(3, 201, here))[0]; out.Refused != fault.Forbidden {
		t.Errorf("one person approved twice: %+v", out)
	}
	if out := applyAll(t, db, vote(4, 202, here))[0]; out.Approval != entity.ApprovalExecuted {
		t.Errorf("vote: got %+v, want ApprovalExecuted", out)
	}
}

// TestControlsWaitForTheirVersion checks that User.Controls stays unset until its protocol version is finalized, so
// that all releases produce the same records.
func TestControlsWaitForTheirVersion(t *testing.T) {
	db := world(t)
	mustApply(t, db, resetPassword(3, 1), createAccount(20, 1))
	for _, n := range []int{3, 20} {
		if u := tenantA(db).User(statetest.UserID("ten-a", n)); u.Controls != nil {
			t.Errorf("user: got %+v, want nil Controls", u)
		}
	}
}

// TestNobodyTakesTheFirstUsersPlace checks that deleting a tenant's first user does not pass that status to another
// user.
func TestNobodyTakesTheFirstUsersPlace(t *testing.T) {
	db := atVersion3(t)
	var first string
	edit(db, func(txn *memdb.Txn) {
		tenant := *tenantA(db).Record()
		tenant.FirstUser = ""
		put(txn, tableTenants, &tenant)
		first = firstUser(txn, "ten-a")
	})
	mustApply(t, db, command.DeleteUser{Tenant: "ten-a", User: first})
	if got := tenantA(db).Record().FirstUser; got != first || first == "" {
		t.Errorf("%q, was %q", got, first)
	}
}
