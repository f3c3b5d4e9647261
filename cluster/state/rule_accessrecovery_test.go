package state

import (
	"testing"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

// TestLastOperatorStays checks that no command can leave the appliance without an operator.
func TestLastOperatorStays(t *testing.T) {
	own := func(change func(*entity.User)) func(*memdb.Txn) {
		return func(txn *memdb.Txn) {
			u := *userOf(txn, "ten-a", statetest.UserID("ten-a", 2))
			change(&u)
			put(txn, tableUsers, &u)
		}
	}
	others := map[string]struct {
		change func(*memdb.Txn)
		stays  bool
	}{
		"another operator": {func(*memdb.Txn) {}, false},
		"none":             {own(func(u *entity.User) { u.Roles = []entity.Role{entity.Owner} }), true},
		"a disabled one":   {own(func(u *entity.User) { u.Status = entity.Disabled }), true},
		"before version 3 is used": {func(txn *memdb.Txn) {
			own(func(u *entity.User) { u.Status = entity.Disabled })(txn)
			setVersion(txn, 2)
		}, false},
	}
	ways := map[string]command.Command{
		"gives the role away": rolesOf(1, entity.Owner),
		"is disabled":         statusOf(1, entity.Disabled),
		"is deleted":          deletionOf(1),
		"has left":            command.ContainUser{Tenant: "ten-a", User: statetest.UserID("ten-a", 1), Left: true},
	}
	for beside, other := range others {
		for way, c := range ways {
			t.Run(beside+", "+way, func(t *testing.T) {
				db := withOperators(t)
				edit(db, func(txn *memdb.Txn) {
					for n := 1; n <= 4; n++ {
						u := *userOf(txn, "ten-a", statetest.UserID("ten-a", n))
						if n > 2 { // the tenant keeps owners
							u.Roles = []entity.Role{entity.Owner}
						}
						put(txn, tableUsers, &u)
					}
					other.change(txn)
				})
				out := applyAll(t, db, c)[0]
				if refused := out.Detail == lastOperator.Detail && out.Refused == fault.Conflict; refused != other.stays || !refused && out.Refused != 0 {
					t.Fatalf("outcome: got %+v, want the last-operator Conflict = %t and no other rejection",
						out, other.stays)
				}
			})
		}
	}
}

func setVersion(txn *memdb.Txn, version uint32) {
	cluster := *first[entity.Cluster](txn, tableCluster, indexID, "")
	cluster.CommandVersion = version
	put(txn, tableCluster, &cluster)
}

// TestRecoveryIsSeen checks that an account created through access recovery, and any account that it admits, is flagged
// for a week regardless of later changes. A flagged account cannot be a second approver.
func TestRecoveryIsSeen(t *testing.T) {
	const at, week = 100, entity.RecoveryNoticePeriod
	db := withOperators(t)
	invitation := statetest.NewInvitation("ten-a", "invite-back", statetest.CodeHash(1, 9), at, at+1000)
	invitation.Invitation.CreatedBy = ""
	invitation.Invitation.Roles = []entity.Role{entity.Owner, entity.Operator}
	back := entity.User{ID: "usr-back", Name: "back", CreatedAt: at, Password: "$x"}
	mustApply(t, db, invitation, command.AcceptInvitation{Hash: statetest.CodeHash(1, 9), User: back, At: at + 1})
	recovered := func(when string) {
		t.Helper()
		u := tenantA(db).User(back.ID)
		if u == nil || u.Recovered(at+2) != at || u.Recovered(at+week) != 0 {
			t.Fatalf("%s: user: got %+v, want a recovery at %d that lapses within a week", when, u, at)
		}
	}
	recovered("after the invitation")
	mustApply(t, db, guardedBy(1, command.SetPassword{Tenant: "ten-a", User: back.ID, Password: "$y", By: statetest.UserID("ten-a", 1)}))
	recovered("with another password")
	for name, issuer := range map[string]string{"friend": "", "colleague": "https://id.example.org"} {
		hash := statetest.CodeHash(1, byte(len(name)))
		next := statetest.NewInvitation("ten-a", "invite-"+name, hash, at+1, at+1000)
		next.Invitation.CreatedBy = back.ID
		friend := entity.User{ID: "usr-" + name, Name: name, CreatedAt: at + 1, Issuer: issuer}
		if friend.Subject = name; issuer == "" {
			friend.Subject, friend.Password = "", "$x"
		}
		mustApply(t, db, next, command.AcceptInvitation{Hash: hash, User: friend, At: at + 2})
		if u := tenantA(db).User(friend.ID); u.Recovered(at+2) != at {
			t.Errorf("%s, whom they let in: %+v", name, u)
		}
	}
	if out := applyAll(t, db, guardedBy(1, command.DeleteUser{Tenant: "ten-a", User: back.ID}))[0]; out.Refused != fault.Conflict {
		t.Errorf("deleted at once: %+v", out)
	}
	if !needsSecondApprover(t, db, back.ID, at+2) || needsSecondApprover(t, db, back.ID, at+week) {
		t.Error("the word of a recovered operator counts at once, or never")
	}
	end := func(user string, at int64) command.Outcome {
		return applyAll(t, db, command.ContainUser{Tenant: "ten-a", User: user, Left: true, RecoveredAt: at})[0]
	}
	if end(statetest.UserID("ten-a", 1), at+2).Refused == 0 || end(back.ID, at+week).Refused == 0 {
		t.Error("somebody else is ended as if they had come in by a recovery, or long after one")
	}
	if out := end(back.ID, at+2); out.Refused != 0 || tenantA(db).User(back.ID).Status != entity.Disabled {
		t.Errorf("not ended: %+v", out)
	}
}

// TestRecoveredIsFirst checks that a recovered account becomes the tenant's first user only if no owner could still
// sign in. Otherwise the accounts that it creates never qualify as second approvers.
func TestRecoveredIsFirst(t *testing.T) {
	const at = 100
	owner := []entity.Role{entity.Owner, entity.Operator}
	for name, c := range map[string]struct {
		roles []entity.Role
		left  func(*entity.User)
		first bool
	}{
		"another owner":            {owner, func(*entity.User) {}, false},
		"nobody":                   {owner, func(u *entity.User) { u.Status = entity.Disabled }, true},
		"an owner who never came":  {owner, func(u *entity.User) { u.Password, u.Issuer, u.Subject = "", "", "" }, true},
		"nobody, and is no owner":  {owner[1:], func(u *entity.User) { u.Status = entity.Disabled }, false},
		"people who are no owners": {owner, func(u *entity.User) { u.Roles = []entity.Role{entity.Admin} }, true},
	} {
		t.Run(name, func(t *testing.T) {
			db := withOperators(t)
			edit(db, func(txn *memdb.Txn) {
				for _, old := range all[entity.User](txn, tableUsers, indexName+"_prefix", "ten-a") {
					u := *old
					if u.Password == "" && u.Issuer == "" {
						u.Password = "$x"
					}
					c.left(&u)
					put(txn, tableUsers, &u)
				}
			})
			invitation := statetest.NewInvitation("ten-a", "invite-back", statetest.CodeHash(1, 9), at, at+1000)
			invitation.Invitation.CreatedBy, invitation.Invitation.Roles = "", c.roles
			back := entity.User{ID: "usr-back", Name: "back", CreatedAt: at, Password: "$x"}
			next := statetest.NewInvitation("ten-a", "invite-next", statetest.CodeHash(1, 8), at, at+1000)
			next.Invitation.CreatedBy = back.ID
			second := entity.User{ID: "usr-second", Name: "second", CreatedAt: at, Password: "$x"}
			mustApply(t, db, invitation, command.AcceptInvitation{Hash: statetest.CodeHash(1, 9), User: back, At: at + 1},
				next, command.AcceptInvitation{Hash: statetest.CodeHash(1, 8), User: second, At: at + 1})
			first := tenantA(db).Record().FirstUser
			if (first == back.ID) != c.first {
				t.Errorf("the first user is %s", first)
			}
			both := entity.CommonController(tenantA(db).User(back.ID), tenantA(db).User(second.ID), first)
			if (both == "") != c.first {
				t.Errorf("%q could act as both", both)
			}
		})
	}
}

// needsSecondApprover reports the negated result of the dual control check for operator 2 and user.
func needsSecondApprover(t *testing.T, db *memdb.MemDB, user string, at int64) bool {
	t.Helper()
	txn := db.Txn(false)
	return !dualControl(txn, at).Satisfied(userOf(txn, "ten-a", statetest.UserID("ten-a", 2)), userOf(txn, "ten-a", user))
}
