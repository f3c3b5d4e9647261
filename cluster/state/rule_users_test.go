package state

import (
	"reflect"
	"strings"
	"testing"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

func rolesOf(n int, roles ...entity.Role) command.SetUserRoles {
	return command.SetUserRoles{Tenant: "ten-a", User: statetest.UserID("ten-a", n), Roles: roles}
}

func statusOf(n int, s entity.Status) command.SetUserStatus {
	return command.SetUserStatus{Tenant: "ten-a", User: statetest.UserID("ten-a", n), Status: s}
}

func deletionOf(n int) command.DeleteUser {
	return command.DeleteUser{Tenant: "ten-a", User: statetest.UserID("ten-a", n)}
}

func TestUsersRefuse(t *testing.T) {
	fresh := statetest.User("ten-a", 9, entity.Viewer)
	with := func(f func(*entity.User)) command.Command {
		return statetest.Changed(fresh, func(c *command.CreateUser) { f(&c.User) })
	}
	const unknown, owner = "user does not exist", "no owner left"
	one := []command.Command{deletionOf(2)} // one owner is left
	disabled := []command.Command{statusOf(2, entity.Disabled)}
	hers := statetest.UserID("ten-b", 1)
	password := func(user, password string) command.SetPassword {
		return command.SetPassword{Tenant: "ten-a", User: user, Password: password}
	}
	assertRejections(t, map[string]rejectionCase{
		"create: no roles":           {with(func(u *entity.User) { u.Roles = nil }), fault.Malformed, "roles are not valid", nil},
		"create: unknown role":       {with(func(u *entity.User) { u.Roles = []entity.Role{"king"} }), fault.Malformed, "roles are not valid", nil},
		"create: role twice":         {with(func(u *entity.User) { u.Roles = []entity.Role{entity.Viewer, entity.Viewer} }), fault.Malformed, "roles are not valid", nil},
		"create: long name":          {with(func(u *entity.User) { u.Name = strings.Repeat("n", entity.UserNameMax+1) }), fault.Malformed, "too long", nil},
		"create: long address":       {with(func(u *entity.User) { u.Email = strings.Repeat("n", entity.EmailMax+1) }), fault.Malformed, "too long", nil},
		"create: issuer alone":       {with(func(u *entity.User) { u.Issuer = statetest.IssuerOne }), fault.Malformed, "at an identity provider", nil},
		"create: subject alone":      {with(func(u *entity.User) { u.Subject = statetest.SubjectOne }), fault.Malformed, "at an identity provider", nil},
		"create: zero in issuer":     {with(func(u *entity.User) { u.Issuer, u.Subject = "i\x00", "s" }), fault.Malformed, "at an identity provider", nil},
		"create: zero in subject":    {with(func(u *entity.User) { u.Issuer, u.Subject = "i", "s\x00" }), fault.Malformed, "at an identity provider", nil},
		"create: used identity":      {with(func(u *entity.User) { u.Issuer, u.Subject = statetest.IssuerOne, statetest.SubjectOne }), fault.Conflict, "name at the identity provider exists", nil},
		"create: two ways in":        {with(func(u *entity.User) { u.Issuer, u.Subject, u.Password = statetest.IssuerOne, "s", "$x" }), fault.Malformed, "and has a password", nil},
		"create: tenant, zero":       {with(func(u *entity.User) { u.Tenant = "t\x00" }), fault.NotFound, "tenant does not exist", nil},
		"create: name, zero":         {with(func(u *entity.User) { u.Name = "n\x00" }), fault.Malformed, "no valid id or name", nil},
		"roles: unknown user":        {rolesOf(99, entity.Owner), fault.NotFound, unknown, nil},
		"roles: user of ten-b":       {command.SetUserRoles{Tenant: "ten-a", User: hers, Roles: []entity.Role{entity.Owner}}, fault.NotFound, unknown, nil},
		"roles: none":                {rolesOf(3), fault.Malformed, "roles are not valid", nil},
		"roles: unknown":             {rolesOf(3, "king"), fault.Malformed, "roles are not valid", nil},
		"roles: twice":               {rolesOf(3, entity.Admin, entity.Admin), fault.Malformed, "roles are not valid", nil},
		"roles: last owner":          {rolesOf(1, entity.Admin), fault.Conflict, owner, one},
		"roles: last enabled owner":  {rolesOf(1, entity.Admin), fault.Conflict, owner, disabled},
		"roles: both at once":        {rolesOf(1, entity.Admin), fault.Conflict, owner, []command.Command{rolesOf(2, entity.Admin)}},
		"status: unknown user":       {statusOf(99, entity.Enabled), fault.NotFound, unknown, nil},
		"status: user of ten-b":      {command.SetUserStatus{Tenant: "ten-a", User: hers, Status: entity.Disabled}, fault.NotFound, unknown, nil},
		"status: none":               {statusOf(3, entity.StatusUnknown), fault.Malformed, "status is unknown", nil},
		"status: last owner":         {statusOf(1, entity.Disabled), fault.Conflict, owner, one},
		"status: last enabled owner": {statusOf(1, entity.Disabled), fault.Conflict, owner, disabled},
		"delete: unknown user":       {deletionOf(99), fault.NotFound, unknown, nil},
		"delete: user of ten-b":      {command.DeleteUser{Tenant: "ten-a", User: hers}, fault.NotFound, unknown, nil},
		"delete: last owner":         {deletionOf(1), fault.Conflict, owner, one},
		"delete: last enabled owner": {deletionOf(1), fault.Conflict, owner, disabled},
		"password: unknown user":     {password(statetest.UserID("ten-a", 99), "$x"), fault.NotFound, unknown, nil},
		"password: user of ten-b":    {password(hers, "$x"), fault.NotFound, unknown, nil},
		"password: empty":            {password(statetest.UserID("ten-a", 1), ""), fault.Conflict, "or the password is empty", nil},
		"password: of the provider":  {password(statetest.UserID("ten-a", 5), "$x"), fault.Conflict, "signs in at an identity provider", nil},
		"sessions: unknown user":     {command.EndSessions{Tenant: "ten-a", User: statetest.UserID("ten-a", 99)}, fault.NotFound, unknown, nil},
		"sessions: user of ten-b":    {command.EndSessions{Tenant: "ten-a", User: hers}, fault.NotFound, unknown, nil},
		"session: no hash":           {statetest.NewSession("ten-a", statetest.UserID("ten-a", 3), 0, 10, 20), fault.Malformed, "no hash", nil},
		"session: user disabled":     {statetest.NewSession("ten-a", statetest.UserID("ten-a", 3), 99, 10, 20), fault.Unauthenticated, "is disabled", []command.Command{statusOf(3, entity.Disabled)}},
		"session: tenant disabled":   {statetest.NewSession("ten-a", statetest.UserID("ten-a", 3), 99, 10, 20), fault.Unauthenticated, "is disabled", []command.Command{command.SetTenantStatus{Tenant: "ten-a", Status: entity.Disabled}}},
	})
}

// TestOwnersRace has two owners remove each other concurrently. The second command must be rejected although it was
// authorized earlier, so that one owner remains.
func TestOwnersRace(t *testing.T) {
	for name, each := range map[string]func(n int) command.Command{
		"roles":  func(n int) command.Command { return rolesOf(n, entity.Viewer) },
		"status": func(n int) command.Command { return statusOf(n, entity.Disabled) },
		"delete": func(n int) command.Command { return deletionOf(n) },
	} {
		t.Run(name, func(t *testing.T) {
			bySecond := func(c command.Command) command.Guarded {
				return statetest.ByOwner(c, func(g *command.Guarded) { g.User, g.Session = statetest.UserID("ten-a", 2), statetest.CodeHash(1, 5) })
			}
			// The second owner is rejected because their access was revoked.
			db := world(t)
			mustApply(t, db, statetest.ByOwner(each(2)))
			if out := applyAll(t, db, bySecond(each(1)))[0]; out.Refused != fault.Unauthenticated {
				t.Fatalf("outcome: got %+v, want Unauthenticated", out)
			}
			// If each owner steps down instead, the second is rejected as the last owner.
			db = world(t)
			mustApply(t, db, statetest.ByOwner(each(1)))
			if out := applyAll(t, db, bySecond(each(2)))[0]; out.Refused != fault.Conflict || out.Detail != lastOwner.Detail {
				t.Fatalf("outcome: got %+v, want Conflict with detail %q", out, lastOwner.Detail)
			}
		})
	}
}

func TestUserRolesAndStatus(t *testing.T) {
	db := world(t)
	get := func(n int) entity.User { return *tenantA(db).User(statetest.UserID("ten-a", n)) }
	first := get(3)
	mustApply(t, db, rolesOf(3, entity.Owner, entity.Auditor))
	want := first
	want.Roles, want.Revision = []entity.Role{entity.Owner, entity.Auditor}, 1
	if !reflect.DeepEqual(get(3), want) {
		t.Fatalf("user: got %+v, want roles %v, revision 1 and no other change", get(3), want.Roles)
	}
	// With a third owner, the others can be removed one by one, and the remaining owner's roles can change.
	mustApply(t, db, statusOf(1, entity.Disabled), rolesOf(2, entity.Viewer), rolesOf(3, entity.Owner))
	if u := get(1); u.Status != entity.Disabled || u.Revision != 1 {
		t.Fatalf("user: got %+v, want Disabled at revision 1", u)
	}
	// A disabled owner does not count as an owner, and can be demoted and deleted.
	mustApply(t, db, rolesOf(1, entity.Viewer), statusOf(1, entity.Enabled), deletionOf(1))
	if tenantA(db).User(statetest.UserID("ten-a", 1)) != nil || tenantA(db).UserNamed(first.Name) == nil {
		t.Fatal("the wrong user is gone")
	}
	// ten-b's owners do not count.
	if out := applyAll(t, db, deletionOf(3))[0]; out.Refused != fault.Conflict {
		t.Fatalf("outcome: got %+v, want Conflict", out)
	}
}

// TestOwnersThatDoNotCount checks that, in a tenant without an enabled owner, any user can be removed and a disabled
// owner can be enabled.
func TestOwnersThatDoNotCount(t *testing.T) {
	db := world(t)
	sleeping := statetest.NewUser("ten-z", "usr-owner")
	sleeping.User.Status = entity.Disabled
	mustApply(t, db, statetest.NewTenant("ten-z"), sleeping, statetest.User("ten-z", 5, entity.Viewer),
		command.SetUserRoles{Tenant: "ten-z", User: statetest.UserID("ten-z", 5), Roles: []entity.Role{entity.Admin}},
		command.SetUserStatus{Tenant: "ten-z", User: statetest.UserID("ten-z", 5), Status: entity.Disabled},
		command.DeleteUser{Tenant: "ten-z", User: statetest.UserID("ten-z", 5)},
		command.SetUserRoles{Tenant: "ten-z", User: "usr-owner", Roles: []entity.Role{entity.Admin}},
		command.SetUserRoles{Tenant: "ten-z", User: "usr-owner", Roles: []entity.Role{entity.Owner}},
		command.DeleteUser{Tenant: "ten-z", User: "usr-owner"},
		deletionOf(2), statusOf(1, entity.Enabled), rolesOf(1, entity.Owner, entity.Auditor))
	if len(NewView(db, 0).Tenant("ten-z").Users()) != 0 || !tenantA(db).User(statetest.UserID("ten-a", 1)).Has(entity.Auditor) {
		t.Fatal("somebody stays who had to go, or has not the roles that he was given")
	}
}

// TestSessionsAreRevoked checks that revoking a user's sessions also revokes the device logins that the user approved,
// and does not affect other users.
func TestSessionsAreRevoked(t *testing.T) {
	own := statetest.UserID("ten-a", 1)
	for name, c := range map[string]struct {
		command command.Command
		keeps   bool // the user's second session survives
		enabled bool // the user can still redeem a device login
	}{
		"disabled":           {statusOf(1, entity.Disabled), false, false},
		"deleted":            {deletionOf(1), false, false},
		"password":           {command.SetPassword{Tenant: "ten-a", User: own, Password: "$x"}, false, true},
		"password, keep one": {command.SetPassword{Tenant: "ten-a", User: own, Password: "$x", Keep: statetest.CodeHash(9, 1)}, true, true},
		"sessions":           {command.EndSessions{Tenant: "ten-a", User: own}, false, true},
		"sessions, keep one": {command.EndSessions{Tenant: "ten-a", User: own, Keep: statetest.CodeHash(9, 1)}, true, true},
		"keep another's":     {command.EndSessions{Tenant: "ten-a", User: own, Keep: statetest.CodeHash(1, 5)}, false, true},
	} {
		t.Run(name, func(t *testing.T) {
			db := world(t)
			second := statetest.NewSession("ten-a", own, 0, 10, statetest.ExpiryTime)
			second.Session.Hash = statetest.CodeHash(9, 1)
			mustApply(t, db, second, c.command)
			v := NewView(db, 0)
			if v.Session(statetest.CodeHash(1, 1)) != nil || (v.Session(statetest.CodeHash(9, 1)) != nil) != c.keeps {
				t.Fatal("a session stays that had to end, or the one to keep ended")
			}
			if v.Session(statetest.CodeHash(1, 5)) == nil || v.Session(statetest.CodeHash(2, 1)) == nil || v.Device(statetest.CodeHash(2, 4)) == nil {
				t.Fatal("another user's session or sign-in ended")
			}
			if v.Device(statetest.CodeHash(1, 4)) != nil {
				t.Fatal("a sign-in that he approved stays")
			}
		})
	}
	db := world(t)
	mustApply(t, db, statusOf(1, entity.Enabled), rolesOf(1, entity.Owner), command.EndSession{Hash: statetest.CodeHash(1, 5)}, command.EndSession{Hash: statetest.CodeHash(1, 5)})
	v := NewView(db, 0)
	if v.Session(statetest.CodeHash(1, 1)) == nil || v.Session(statetest.CodeHash(1, 5)) != nil || v.Device(statetest.CodeHash(1, 4)) == nil {
		t.Fatal("a session ended that nothing ended, or one stays")
	}
}

func TestPasswordChange(t *testing.T) {
	db := world(t)
	before := *tenantA(db).User(statetest.UserID("ten-a", 3))
	mustApply(t, db, command.SetPassword{Tenant: "ten-a", User: statetest.UserID("ten-a", 3), Password: "$y"})
	before.Password = "$y"
	if got := *tenantA(db).User(statetest.UserID("ten-a", 3)); !reflect.DeepEqual(got, before) {
		t.Fatalf("user: got %+v, want only the password hash changed", got)
	}
}

func TestTouchSession(t *testing.T) {
	db := world(t)
	for _, c := range []struct{ at, want int64 }{{50, 50}, {40, 50}, {60, 60}} {
		mustApply(t, db, command.TouchSession{Hash: statetest.CodeHash(1, 1), At: c.at}, command.TouchSession{Hash: statetest.CodeHash(7, 7), At: c.at})
		if s := NewView(db, 0).Session(statetest.CodeHash(1, 1)); s.SeenAt != c.want || s.LastSeen() != c.want {
			t.Fatalf("after %d: %+v", c.at, s)
		}
	}
	if NewView(db, 0).Session(statetest.CodeHash(7, 7)) != nil {
		t.Fatal("a session that has ended is back")
	}
}

// TestSessionOfAUserWithoutTenant checks that an orphaned user gets no session, although no command produces such a
// user.
func TestSessionOfAUserWithoutTenant(t *testing.T) {
	db := world(t)
	edit(db, func(txn *memdb.Txn) {
		drop(txn, tableTenants, first[entity.Tenant](txn, tableTenants, indexID, "ten-a"))
	})
	if out := applyAll(t, db, statetest.NewSession("ten-a", statetest.UserID("ten-a", 3), 99, 10, 20))[0]; out.Refused != fault.Unauthenticated {
		t.Fatalf("outcome: got %+v, want Unauthenticated", out)
	}
}
