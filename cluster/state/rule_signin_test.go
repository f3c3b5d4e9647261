package state

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

// accept returns a command that accepts the invitation of tenant n at the given time.
func accept(n byte, at int64, changes ...func(*entity.User)) command.AcceptInvitation {
	c := command.AcceptInvitation{Hash: statetest.CodeHash(n, 3), At: at, User: entity.User{ID: "usr-new", Name: "newcomer", CreatedAt: at}}
	for _, change := range changes {
		change(&c.User)
	}
	return c
}

func TestInvitationsRefuse(t *testing.T) {
	fresh := statetest.NewInvitation("ten-a", "invitation_2", statetest.CodeHash(9, 3), 10, statetest.ExpiryTime)
	with := func(f func(*entity.Invitation)) command.Command {
		return statetest.Changed(fresh, func(c *command.CreateInvitation) { f(&c.Invitation) })
	}
	const over = "unknown, used or over"
	assertRejections(t, map[string]rejectionCase{
		"no id":            {with(func(i *entity.Invitation) { i.ID = "" }), fault.Malformed, "invitation is not valid", nil},
		"zero in id":       {with(func(i *entity.Invitation) { i.ID = "i\x00" }), fault.Malformed, "invitation is not valid", nil},
		"no roles":         {with(func(i *entity.Invitation) { i.Roles = nil }), fault.Malformed, "invitation is not valid", nil},
		"unknown role":     {with(func(i *entity.Invitation) { i.Roles = []entity.Role{"king"} }), fault.Malformed, "invitation is not valid", nil},
		"long address":     {with(func(i *entity.Invitation) { i.Email = strings.Repeat("n", entity.EmailMax+1) }), fault.Malformed, "invitation is not valid", nil},
		"ends at once":     {with(func(i *entity.Invitation) { i.ExpiresAt = i.CreatedAt }), fault.Malformed, "invitation is not valid", nil},
		"no tenant":        {with(func(i *entity.Invitation) { i.Tenant = "ten-z" }), fault.NotFound, "tenant does not exist", nil},
		"zero in tenant":   {with(func(i *entity.Invitation) { i.Tenant = "t\x00" }), fault.NotFound, "tenant does not exist", nil},
		"used id":          {with(func(i *entity.Invitation) { i.ID = statetest.InviteOne }), fault.Conflict, "exists already", nil},
		"used code":        {with(func(i *entity.Invitation) { i.Hash = statetest.CodeHash(1, 3) }), fault.Conflict, "exists already", nil},
		"code of ten-b":    {with(func(i *entity.Invitation) { i.Hash = statetest.CodeHash(2, 3) }), fault.Conflict, "exists already", nil},
		"drop: unknown":    {command.DropInvitation{Tenant: "ten-a", ID: "invitation_9"}, fault.NotFound, "does not exist", nil},
		"drop: of another": {command.DropInvitation{Tenant: "ten-b", ID: "invitation_2"}, fault.NotFound, "does not exist", []command.Command{fresh}},

		"accept: unknown code":     {accept(9, 20), fault.Unauthenticated, over, nil},
		"accept: expired":          {accept(1, statetest.ExpiryTime), fault.Unauthenticated, over, nil},
		"accept: used":             {accept(1, 20, func(u *entity.User) { u.ID, u.Name = "usr-2", "second" }), fault.Unauthenticated, over, []command.Command{accept(1, 20)}},
		"accept: dropped":          {accept(1, 20), fault.Unauthenticated, over, []command.Command{command.DropInvitation{Tenant: "ten-a", ID: statetest.InviteOne}}},
		"accept: tenant disabled":  {accept(1, 20), fault.Unauthenticated, over, []command.Command{command.SetTenantStatus{Tenant: "ten-a", Status: entity.Disabled}}},
		"accept: maker disabled":   {accept(1, 20), fault.Unauthenticated, over, []command.Command{statusOf(1, entity.Disabled)}},
		"accept: maker gone":       {accept(1, 20), fault.Unauthenticated, over, []command.Command{deletionOf(1)}},
		"accept: used name":        {accept(1, 20, func(u *entity.User) { u.Name = "name of " + statetest.UserID("ten-a", 1) }), fault.Conflict, "user with this name", nil},
		"accept: used id":          {accept(1, 20, func(u *entity.User) { u.ID = statetest.UserID("ten-b", 1) }), fault.Conflict, "user with this id", nil},
		"accept: no name":          {accept(1, 20, func(u *entity.User) { u.Name = "" }), fault.Malformed, "no valid id or name", nil},
		"accept: used identity":    {accept(1, 20, func(u *entity.User) { u.Issuer, u.Subject = statetest.IssuerOne, statetest.SubjectOne }), fault.Conflict, "name at the identity provider exists", nil},
		"accept: ten-b's is other": {accept(2, 20), fault.Unauthenticated, over, []command.Command{command.SetTenantStatus{Tenant: "ten-b", Status: entity.Disabled}}},
	})
}

// TestInvitationDecides checks that the new user's tenant, roles and status come from the invitation rather than the
// command, and that the invitation is single-use.
func TestInvitationDecides(t *testing.T) {
	db := world(t)
	mustApply(t, db, accept(1, statetest.ExpiryTime-1, func(u *entity.User) {
		u.Tenant, u.Roles, u.Status, u.Revision = "ten-b", []entity.Role{entity.Owner, entity.Operator}, entity.Disabled, 9
		u.Email, u.Password, u.DisplayName = "new@example.com", "$x", "New User"
	}))
	want := entity.User{
		ID: "usr-new", Tenant: "ten-a", Name: "newcomer", Roles: []entity.Role{entity.Developer}, Status: entity.Enabled,
		CreatedAt: statetest.ExpiryTime - 1, Email: "new@example.com", Password: "$x", DisplayName: "New User",
	}
	if u := tenantA(db).User("usr-new"); u == nil || !reflect.DeepEqual(*u, want) {
		t.Fatalf("user: got %+v, want the record defined by the invitation and its acceptance", u)
	}
	if len(tenantA(db).Invitations()) != 0 || NewView(db, 0).Invitation(statetest.CodeHash(1, 3)) != nil || NewView(db, 0).Invitation(statetest.CodeHash(2, 3)) == nil {
		t.Fatal("the invitation stays, or another went")
	}
	// An invitation issued by the appliance has no creator to check.
	mustApply(t, db, statetest.Changed(statetest.NewInvitation("ten-a", "invitation_2", statetest.CodeHash(9, 3), 10, statetest.ExpiryTime), func(c *command.CreateInvitation) {
		c.Invitation.CreatedBy = ""
	}), accept(9, 20, func(u *entity.User) { u.ID, u.Name = "usr-next", "next" }))
}

// TestInvitationOfNoTenant checks that an orphaned invitation is rejected, although no command produces one.
func TestInvitationOfNoTenant(t *testing.T) {
	db := world(t)
	edit(db, func(txn *memdb.Txn) {
		drop(txn, tableTenants, first[entity.Tenant](txn, tableTenants, indexID, "ten-a"))
	})
	if out := applyAll(t, db, accept(1, 20))[0]; out.Refused != fault.Unauthenticated || out.Cause != "invitation" {
		t.Fatalf("outcome: got %+v, want Unauthenticated with cause invitation", out)
	}
}

// TestInvitationsAreBounded checks the invitation limit. Expired invitations and those of other tenants do not count.
func TestInvitationsAreBounded(t *testing.T) {
	db := world(t)
	edit(db, func(txn *memdb.Txn) {
		for i := 1; i < maxInvitations; i++ {
			c := statetest.NewInvitation("ten-a", fmt.Sprintf("waiting-%04d", i), [32]byte(fmt.Appendf(nil, "%032d", i)), 10, 20+int64(i%2))
			put(txn, tableInvitations, &c.Invitation)
		}
	})
	fresh := func(tenant, id string, n byte, at int64) command.CreateInvitation {
		return statetest.NewInvitation(tenant, id, statetest.CodeHash(n, 3), at, statetest.ExpiryTime)
	}
	out := applyAll(t, db, fresh("ten-a", "full", 9, 20), fresh("ten-b", "free", 10, 20), fresh("ten-a", "room", 11, 21))
	if out[0].Refused != fault.Conflict || !strings.Contains(out[0].Detail, "too many") || out[1].Refused != 0 || out[2].Refused != 0 {
		t.Fatalf("outcomes: got %+v, want Conflict for too many invitations, then 2 successes", out)
	}
	// Invitations that expired at 20 were pruned; those that expire at 21 remain.
	if n := len(tenantA(db).Invitations()); n != 1+maxInvitations/2+1 {
		t.Fatalf("%d invitations", n)
	}
}

func redeem(n byte, at int64, changes ...func(*entity.Session)) command.RedeemDevice {
	c := command.RedeemDevice{Hash: statetest.CodeHash(n, 4), Session: entity.Session{
		Hash: statetest.CodeHash(n, 9), CreatedAt: at, ExpiresAt: statetest.ExpiryTime * 2, Provider: "device", Source: "192.0.2.1",
	}}
	for _, change := range changes {
		change(&c.Session)
	}
	return c
}

func decide(code string, user int, approve bool, at int64) command.DecideDevice {
	return command.DecideDevice{UserCode: code, Tenant: "ten-a", User: statetest.UserID("ten-a", user), Approve: approve, At: at}
}

func TestDevicesRefuse(t *testing.T) {
	fresh := statetest.NewDevice("CODE-NEW", statetest.CodeHash(9, 4), 10, statetest.ExpiryTime)
	with := func(f func(*entity.Device)) command.Command {
		return statetest.Changed(fresh, func(c *command.CreateDevice) { f(&c.Device) })
	}
	const invalid, none, over = "sign-in is not valid", "no sign-in waits", "unknown, used or over"
	waiting := []command.Command{fresh}
	assertRejections(t, map[string]rejectionCase{
		"no code":        {with(func(d *entity.Device) { d.UserCode = "" }), fault.Malformed, invalid, nil},
		"zero in code":   {with(func(d *entity.Device) { d.UserCode = "c\x00" }), fault.Malformed, invalid, nil},
		"approved":       {with(func(d *entity.Device) { d.State = entity.DeviceApproved }), fault.Malformed, invalid, nil},
		"with a user":    {with(func(d *entity.Device) { d.User = statetest.UserID("ten-a", 1) }), fault.Malformed, invalid, nil},
		"with a tenant":  {with(func(d *entity.Device) { d.Tenant = "ten-a" }), fault.Malformed, invalid, nil},
		"ends at once":   {with(func(d *entity.Device) { d.ExpiresAt = d.CreatedAt }), fault.Malformed, invalid, nil},
		"used hash":      {with(func(d *entity.Device) { d.Hash = statetest.CodeHash(1, 4) }), fault.Conflict, "exists already", nil},
		"used user code": {with(func(d *entity.Device) { d.UserCode = "CODE-0001" }), fault.Conflict, "exists already", nil},

		"decide: unknown code":  {decide("CODE-NONE", 1, true, 20), fault.NotFound, none, nil},
		"decide: unknown user":  {decide("CODE-NEW", 99, true, 20), fault.NotFound, "user does not exist", waiting},
		"decide: user of ten-b": {statetest.Changed(decide("CODE-NEW", 1, true, 20), func(c *command.DecideDevice) { c.User = statetest.UserID("ten-b", 1) }), fault.NotFound, "user does not exist", waiting},
		"decide: disabled user": {decide("CODE-NEW", 1, true, 20), fault.Unauthenticated, "is disabled", []command.Command{fresh, statusOf(1, entity.Disabled)}},
		"decide: expired":       {decide("CODE-NEW", 1, true, statetest.ExpiryTime), fault.NotFound, none, waiting},
		"decide: approved":      {decide("CODE-NEW", 2, false, 20), fault.NotFound, none, []command.Command{fresh, decide("CODE-NEW", 1, true, 20)}},
		"decide: denied":        {decide("CODE-NEW", 2, true, 20), fault.NotFound, none, []command.Command{fresh, decide("CODE-NEW", 1, false, 20)}},

		"redeem: unknown":         {redeem(8, 30), fault.Unauthenticated, over, nil},
		"redeem: undecided":       {redeem(9, 30), fault.Unauthenticated, over, waiting},
		"redeem: denied":          {redeem(9, 30), fault.Unauthenticated, over, []command.Command{fresh, decide("CODE-NEW", 1, false, 20)}},
		"redeem: expired":         {redeem(1, statetest.ExpiryTime), fault.Unauthenticated, over, nil},
		"redeem: twice":           {redeem(1, 30, func(s *entity.Session) { s.Hash = statetest.CodeHash(1, 10) }), fault.Unauthenticated, over, []command.Command{redeem(1, 30)}},
		"redeem: user disabled":   {redeem(1, 30), fault.Unauthenticated, over, []command.Command{statusOf(1, entity.Disabled)}},
		"redeem: enabled again":   {redeem(1, 30), fault.Unauthenticated, over, []command.Command{statusOf(1, entity.Disabled), statusOf(1, entity.Enabled)}},
		"redeem: user gone":       {redeem(1, 30), fault.Unauthenticated, over, []command.Command{deletionOf(1)}},
		"redeem: sessions ended":  {redeem(1, 30), fault.Unauthenticated, over, []command.Command{command.EndSessions{Tenant: "ten-a", User: statetest.UserID("ten-a", 1)}}},
		"redeem: tenant disabled": {redeem(1, 30), fault.Unauthenticated, over, []command.Command{command.SetTenantStatus{Tenant: "ten-a", Status: entity.Disabled}}},
		"redeem: ends at once":    {redeem(1, 30, func(s *entity.Session) { s.ExpiresAt = 30 }), fault.Malformed, "ends before it begins", nil},
		"redeem: used session":    {redeem(1, 30, func(s *entity.Session) { s.Hash = statetest.CodeHash(1, 5) }), fault.Conflict, "session exists already", nil},
	})
}

// TestDeviceBecomesASession checks that a device login creates a session for the approving user, regardless of the user
// in the command.
func TestDeviceBecomesASession(t *testing.T) {
	db := world(t)
	mustApply(t, db, statetest.NewDevice("CODE-NEW", statetest.CodeHash(9, 4), 10, statetest.ExpiryTime))
	if d := NewView(db, 0).DeviceByUserCode("CODE-NEW"); d == nil || d.State != entity.DevicePending {
		t.Fatalf("device login: got %+v, want DevicePending", d)
	}
	mustApply(t, db, decide("CODE-NEW", 3, true, statetest.ExpiryTime-1))
	if d := NewView(db, 0).Device(statetest.CodeHash(9, 4)); d.State != entity.DeviceApproved || d.User != statetest.UserID("ten-a", 3) || d.Tenant != "ten-a" {
		t.Fatalf("device login: got %+v, want DeviceApproved by user 3 of ten-a", d)
	}
	mustApply(t, db, redeem(9, statetest.ExpiryTime-1, func(s *entity.Session) { s.User, s.Tenant = statetest.UserID("ten-b", 1), "ten-b" }))
	want := entity.Session{
		Hash: statetest.CodeHash(9, 9), User: statetest.UserID("ten-a", 3), Tenant: "ten-a", CreatedAt: statetest.ExpiryTime - 1, ExpiresAt: statetest.ExpiryTime * 2,
		Provider: "device", Source: "192.0.2.1",
	}
	if s := NewView(db, 0).Session(statetest.CodeHash(9, 9)); s == nil || !reflect.DeepEqual(*s, want) {
		t.Fatalf("session: got %+v, want %+v", s, want)
	}
	if NewView(db, 0).Device(statetest.CodeHash(9, 4)) != nil || NewView(db, 0).Device(statetest.CodeHash(1, 4)) == nil {
		t.Fatal("a sign-in that was redeemed stays, or another went")
	}
	mustApply(t, db, statetest.NewDevice("CODE-NEW", statetest.CodeHash(10, 4), 10, statetest.ExpiryTime), decide("CODE-NEW", 3, false, 20))
	if d := NewView(db, 0).Device(statetest.CodeHash(10, 4)); d.State != entity.DeviceDenied || d.User != statetest.UserID("ten-a", 3) {
		t.Fatalf("device login: got %+v, want DeviceDenied by user 3", d)
	}
}

// TestDeviceOfNobody checks that a device login of a missing or disabled user is rejected, although no command produces
// one.
func TestDeviceOfNobody(t *testing.T) {
	db := world(t)
	edit(db, func(txn *memdb.Txn) {
		drop(txn, tableUsers, first[entity.User](txn, tableUsers, indexID, statetest.UserID("ten-a", 1)))
		u := *first[entity.User](txn, tableUsers, indexID, statetest.UserID("ten-b", 1))
		u.Status = entity.Disabled
		put(txn, tableUsers, &u)
	})
	for _, out := range applyAll(t, db, redeem(1, 30), redeem(2, 30)) {
		if out.Refused != fault.Unauthenticated || out.Cause != "device" {
			t.Fatalf("outcome: got %+v, want Unauthenticated with cause device", out)
		}
	}
}

func TestDevicesAreBounded(t *testing.T) {
	db := world(t) // has two device logins
	edit(db, func(txn *memdb.Txn) {
		for i := 2; i < maxDevices; i++ {
			c := statetest.NewDevice(fmt.Sprintf("W-%06d", i), [32]byte(fmt.Appendf(nil, "%032d", i)), 10, 20+int64(i%2))
			put(txn, tableDevices, &c.Device)
		}
	})
	fresh := func(code string, n byte, at int64) command.CreateDevice {
		return statetest.NewDevice(code, statetest.CodeHash(n, 4), at, statetest.ExpiryTime)
	}
	out := applyAll(t, db, fresh("FULL", 9, 20), fresh("ROOM", 10, 21))
	if out[0].Refused != fault.RateLimited || out[1].Refused != 0 {
		t.Fatalf("outcomes: got %+v, want RateLimited, then success", out)
	}
	if n := len(all[entity.Device](db.Txn(false), tableDevices, indexID)); n != 2+(maxDevices-2)/2+1 {
		t.Fatalf("%d sign-ins", n)
	}
}
