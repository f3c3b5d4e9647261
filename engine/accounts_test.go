package engine_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/iam"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
	"cryptoserve/tools/dev/testenv"
)

// TestUserManagementPermissions checks, for each pair of roles, that a caller cannot manage a user who has a role that
// the caller cannot assign.
func TestUserManagementPermissions(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	callers := map[entity.Role]*usecase.Call{}
	for _, role := range entity.Roles {
		callers[role] = w.callAs(role)
	}
	allowed := map[entity.Role][]entity.Role{
		entity.Admin: {entity.Viewer, entity.Developer},
		entity.Owner: {entity.Viewer, entity.Developer, entity.Admin, entity.Owner},
	}
	n := 0
	for by, c := range callers {
		for _, role := range entity.Roles {
			n++
			target := w.account(w.tenant, "target "+string(by)+" "+string(role), role)
			want := fault.Forbidden
			if slices.Contains(allowed[by], role) {
				want = fault.Unknown
			}
			acts := map[string]func() error{
				"disable": func() error {
					return errorOf(w.engine.SetUserDisabled(t.Context(), callOf(c.Subject), target.ID, true))
				},
				"enable": func() error {
					return errorOf(w.engine.SetUserDisabled(t.Context(), callOf(c.Subject), target.ID, false))
				},
				"end sessions": func() error { return w.engine.EndUserSessions(t.Context(), callOf(c.Subject), target.ID) },
				"roles": func() error {
					return errorOf(w.engine.SetUserRoles(t.Context(), callOf(c.Subject), target.ID, []entity.Role{role}))
				},
				"create": func() error {
					return errorOf(w.engine.CreateUser(t.Context(), callOf(c.Subject), iam.UserSpec{Name: "new " + target.Name, Roles: []entity.Role{role}}))
				},
				"invite": func() error {
					return errorOf(w.engine.CreateInvitation(t.Context(), callOf(c.Subject), iam.InvitationSpec{Roles: []entity.Role{role}, Hash: randomHash()}))
				},
				"delete": func() error { return w.engine.DeleteUser(t.Context(), callOf(c.Subject), target.ID) },
			}
			if want != fault.Unknown { // password hashing is slow
				acts["reset"] = func() error {
					return w.engine.ResetPassword(t.Context(), callOf(c.Subject), target.ID, []byte(goodPassword))
				}
			}
			for _, name := range []string{"disable", "enable", "end sessions", "roles", "create", "invite", "reset", "delete"} {
				if act := acts[name]; act != nil {
					if err := act(); fault.Of(err) != want {
						t.Errorf("a %s does %s to a %s: %v", by, name, role, err)
					}
				}
			}
		}
	}
	if n != 49 {
		t.Errorf("%d pairs", n)
	}
}

// TestNoPrivilegeEscalation checks that callers cannot obtain a role they lack or remove the last owner.
func TestNoPrivilegeEscalation(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	boss := w.account(w.tenant, "boss", entity.Owner)
	owner := w.signedIn(boss)
	adminUser := w.account(w.tenant, "admin", entity.Admin)
	admin := w.signedIn(adminUser)
	roles := func(list ...entity.Role) []entity.Role { return list }
	own := func(c *usecase.Call) *usecase.Call { return callOf(c.Subject) }
	other := w.account(w.newTenant("second"), "stranger", entity.Viewer)
	for name, tt := range map[string]struct {
		act  func() error
		want fault.Kind
	}{
		"admin makes himself an owner": {func() error {
			return errorOf(w.engine.SetUserRoles(t.Context(), own(admin), adminUser.ID, roles(entity.Owner)))
		}, fault.Forbidden},
		"admin makes himself less": {func() error {
			return errorOf(w.engine.SetUserRoles(t.Context(), own(admin), adminUser.ID, roles(entity.Viewer)))
		}, fault.Forbidden},
		"owner makes himself operator": {func() error {
			return errorOf(w.engine.SetUserRoles(t.Context(), own(owner), boss.ID, roles(entity.Owner, entity.Operator)))
		}, fault.Forbidden},
		"last owner steps down": {func() error {
			return errorOf(w.engine.SetUserRoles(t.Context(), own(owner), boss.ID, roles(entity.Viewer)))
		}, fault.Conflict},
		"owner disables himself":        {func() error { return errorOf(w.engine.SetUserDisabled(t.Context(), own(owner), boss.ID, true)) }, fault.Forbidden},
		"owner deletes himself":         {func() error { return w.engine.DeleteUser(t.Context(), own(owner), boss.ID) }, fault.Forbidden},
		"owner resets his own password": {func() error { return w.engine.ResetPassword(t.Context(), own(owner), boss.ID, []byte(goodPassword)) }, fault.Forbidden},
		"no roles":                      {func() error { return errorOf(w.engine.SetUserRoles(t.Context(), own(owner), adminUser.ID, nil)) }, fault.Malformed},
		"a role twice": {func() error {
			return errorOf(w.engine.SetUserRoles(t.Context(), own(owner), adminUser.ID, roles(entity.Viewer, entity.Viewer)))
		}, fault.Malformed},
		"a role that is none": {func() error {
			return errorOf(w.engine.SetUserRoles(t.Context(), own(owner), adminUser.ID, roles("root")))
		}, fault.Malformed},
		"a user of another tenant":      {func() error { return w.engine.DeleteUser(t.Context(), own(owner), other.ID) }, fault.NotFound},
		"a user who does not exist":     {func() error { return w.engine.DeleteUser(t.Context(), own(owner), "user_0") }, fault.NotFound},
		"reading one of another tenant": {func() error { return errorOf(w.engine.User(t.Context(), own(owner), other.ID)) }, fault.NotFound},
		"an application lists users":    {func() error { return errorOf(listAll(w.engine.Users)(t.Context(), w.call())) }, fault.Forbidden},
		"nobody asks who he is":         {func() error { return errorOf(w.engine.WhoAmI(t.Context(), callOf(nil))) }, fault.Unauthenticated},
		"an application asks who it is": {func() error { return errorOf(w.engine.WhoAmI(t.Context(), w.call())) }, fault.Forbidden},
		"a session of somebody else": {func() error {
			return w.engine.EndSession(t.Context(), own(admin), iam.SessionID(owner.Subject.Session))
		}, fault.NotFound},
		"a user with the name of another": {func() error {
			return errorOf(w.engine.CreateUser(t.Context(), own(owner), iam.UserSpec{Name: "admin", Roles: roles(entity.Viewer)}))
		}, fault.Conflict},
		"a user with an invisible name": {func() error {
			return errorOf(w.engine.CreateUser(t.Context(), own(owner), iam.UserSpec{Name: "admin\u200b", Roles: roles(entity.Viewer)}))
		}, fault.Malformed},
		"a user with blanks at the end": {func() error {
			return errorOf(w.engine.CreateUser(t.Context(), own(owner), iam.UserSpec{Name: "admin ", Roles: roles(entity.Viewer)}))
		}, fault.Malformed},
		"a user with a strange address": {func() error {
			return errorOf(w.engine.CreateUser(t.Context(), own(owner), iam.UserSpec{Name: "x", Email: "a@b@c", Roles: roles(entity.Viewer)}))
		}, fault.Malformed},
		"a user with a short password": {func() error {
			return errorOf(w.engine.CreateUser(t.Context(), own(owner), iam.UserSpec{Name: "x", Password: []byte("short"), Roles: roles(entity.Viewer)}))
		}, fault.Malformed},
		"an invitation of another tenant": {func() error { return w.engine.DropInvitation(t.Context(), own(owner), "invitation_0") }, fault.NotFound},
		"an invitation with a bad address": {func() error {
			return errorOf(w.engine.CreateInvitation(t.Context(), own(owner), iam.InvitationSpec{Email: "x", Roles: roles(entity.Viewer)}))
		}, fault.Malformed},
	} {
		t.Run(name, func(t *testing.T) {
			records := w.watchAudit()
			if err := tt.act(); fault.Of(err) != tt.want {
				t.Errorf("got %v, want %v", err, tt.want)
			}
			last := (*records)[len(*records)-1]
			if last.Result != audit.Denied || last.Code != tt.want.Code() || len(*records) > 2 {
				t.Errorf("recorded %+v", *records)
			}
		})
	}
	if u := w.currentUser(boss.ID); u == nil || !u.Has(entity.Owner) || u.Status != entity.Enabled {
		t.Errorf("the owner is %+v", u)
	}
}

func TestUsersAreListed(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	owner := w.callAs(entity.Owner)
	w.account(w.newTenant("second"), "stranger", entity.Viewer)
	u, err := w.engine.CreateUser(t.Context(), owner, iam.UserSpec{Name: "zoë", Email: "z@example.org", Roles: []entity.Role{entity.Viewer}})
	if err != nil {
		t.Fatal(err)
	}
	list, err := listAll(w.engine.Users)(t.Context(), callOf(owner.Subject))
	if err != nil || len(list) != 2 || list[1].ID != u.ID || list[1].Email != "z@example.org" {
		t.Errorf("listed %+v, %v", list, err)
	}
	if got, err := w.engine.User(t.Context(), callOf(owner.Subject), u.ID); err != nil || got.Name != "zoë" {
		t.Errorf("read %+v, %v", got, err)
	}
	me, err := w.engine.WhoAmI(t.Context(), callOf(owner.Subject))
	if err != nil || me.User.ID != owner.Subject.ID || me.Tenant.Name != "first" || me.Record.Hash != owner.Subject.Session ||
		!slices.Contains(me.Actions, rbac.ChangeSettings) || slices.Contains(me.Actions, rbac.CreateTenant) || !slices.IsSorted(me.Actions) {
		t.Errorf("the owner is %+v, %v", me, err)
	}
	all, err := w.engine.Roles(t.Context(), callOf(owner.Subject))
	if err != nil || len(all) != len(entity.Roles) || all[3].Role != entity.Owner || !slices.Equal(all[3].Actions, rbac.Actions(entity.Owner)) {
		t.Errorf("the roles are %+v, %v", all, err)
	}
	w.skipAhead(time.Hour)
	newer := w.signedIn(w.currentUser(owner.Subject.ID))
	sessions, err := listAll(w.engine.Sessions)(t.Context(), callOf(owner.Subject))
	if err != nil || len(sessions) != 2 || sessions[0].Hash != newer.Subject.Session {
		t.Errorf("the sessions are %+v, %v", sessions, err)
	}
	w.engine.WaitBackground()
	w.skipAhead(8 * 24 * time.Hour)
	if sessions, err := listAll(w.engine.Sessions)(t.Context(), w.signedIn(w.currentUser(owner.Subject.ID))); err != nil || len(sessions) != 1 {
		t.Errorf("the sessions of later are %+v, %v", sessions, err)
	}
}

// accept accepts an invitation as a new user with the given name.
func (w *fixture) accept(hash [32]byte, name string) (iam.SessionInfo, error) {
	return w.engine.AcceptInvitation(w.t.Context(), callFrom("192.0.2.7"), &iam.AcceptRequest{
		Invitation: hash, Name: name, Password: []byte(goodPassword), Session: randomHash(),
	})
}

func TestInvitation(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	w := newFixture(t)
	owner := w.callAs(entity.Owner)
	hash := randomHash()
	i, err := w.engine.CreateInvitation(t.Context(), owner, iam.InvitationSpec{
		Email: "bob@example.org", Roles: []entity.Role{entity.Developer}, Hash: hash,
	})
	if err != nil || i.ExpiresAt-i.CreatedAt != iam.InvitationLifetime.Milliseconds() || i.CreatedBy != owner.Subject.ID {
		t.Fatalf("made %+v, %v", i, err)
	}
	if list, err := listAll(w.engine.Invitations)(t.Context(), callOf(owner.Subject)); err != nil || len(list) != 1 || list[0].ID != i.ID {
		t.Errorf("listed %+v, %v", list, err)
	}
	for name, err := range map[string]error{
		"unknown code":   errorOf(w.accept(randomHash(), "bob")),
		"short password": errorOf(w.engine.AcceptInvitation(t.Context(), callFrom("192.0.2.7"), &iam.AcceptRequest{Invitation: hash, Name: "bob", Password: []byte("short")})),
		"no name":        errorOf(w.accept(hash, "")),
		"used name":      errorOf(w.accept(hash, "a owner")),
	} {
		want := map[string]fault.Kind{"unknown code": fault.Unauthenticated, "used name": fault.Conflict}[name]
		if want == fault.Unknown {
			want = fault.Malformed
		}
		if fault.Of(err) != want {
			t.Errorf("%s: %v", name, err)
		}
	}
	info, err := w.accept(hash, "bob")
	if err != nil || info.User.Name != "bob" || info.User.Email != "bob@example.org" || !slices.Equal(info.User.Roles, i.Roles) ||
		info.Record.Provider != "invitation" || w.engine.SessionSubject(info.Record.Hash) == nil {
		t.Fatalf("accepted as %+v, %v", info.User, err)
	}
	if _, err := w.accept(hash, "carol"); fault.Of(err) != fault.Unauthenticated {
		t.Errorf("accepted twice: %v", err)
	}
	if _, err := w.login(callFrom("192.0.2.7"), "first", "bob", goodPassword); err != nil {
		t.Errorf("the password: %v", err)
	}
}

// TestInvitationEnds checks that an invitation becomes invalid when it expires, is revoked, or its author loses
// permission.
func TestInvitationEnds(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	boss := w.callAs(entity.Owner)
	for name, end := range map[string]func(i *entity.Invitation, by *entity.User) error{
		"late": func(*entity.Invitation, *entity.User) error {
			w.skipAhead(7*24*time.Hour + time.Second)
			return nil
		},
		"withdrawn": func(i *entity.Invitation, _ *entity.User) error {
			return w.engine.DropInvitation(t.Context(), boss, i.ID)
		},
		"inviter lowered": func(_ *entity.Invitation, by *entity.User) error {
			return errorOf(w.engine.SetUserRoles(t.Context(), boss, by.ID, []entity.Role{entity.Admin}))
		},
		"inviter disabled": func(_ *entity.Invitation, by *entity.User) error {
			return errorOf(w.engine.SetUserDisabled(t.Context(), boss, by.ID, true))
		},
		"inviter gone": func(_ *entity.Invitation, by *entity.User) error {
			return w.engine.DeleteUser(t.Context(), boss, by.ID)
		},
	} {
		t.Run(name, func(t *testing.T) {
			defer w.clock.Store(w.clock.Load())
			by := w.account(w.tenant, "inviter "+name, entity.Owner)
			hash := randomHash()
			i, err := w.engine.CreateInvitation(t.Context(), w.signedIn(by), iam.InvitationSpec{Roles: []entity.Role{entity.Owner}, Hash: hash})
			if err != nil {
				t.Fatal(err)
			}
			if err := end(i, by); err != nil {
				t.Fatal(err)
			}
			if _, err := w.accept(hash, "guest "+name); fault.Of(err) != fault.Unauthenticated {
				t.Errorf("got %v", err)
			}
			if cause := w.audit.last.Load().Cause; cause != "invitation" && cause != "inviter" {
				t.Errorf("the cause is %q", cause)
			}
		})
	}
}

// An admin cannot revoke an invitation for a role that admins cannot assign.
func TestAdminCannotDropOwnersInvitation(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	i, err := w.engine.CreateInvitation(t.Context(), w.callAs(entity.Owner), iam.InvitationSpec{Roles: []entity.Role{entity.Owner}, Hash: randomHash()})
	if err != nil {
		t.Fatal(err)
	}
	if err := w.engine.DropInvitation(t.Context(), w.callAs(entity.Admin), i.ID); fault.Of(err) != fault.Forbidden {
		t.Errorf("got %v", err)
	}
}

// redeem advances the clock by five seconds and polls a device login.
func (w *fixture) redeem(hash [32]byte) (iam.SessionInfo, error) {
	w.skipAhead(5 * time.Second)
	return w.engine.RedeemDevice(w.t.Context(), callFrom("192.0.2.9"), hash, randomHash())
}

func (w *fixture) newDevice() (*entity.Device, [32]byte) {
	w.t.Helper()
	hash := randomHash()
	d, err := w.engine.CreateDevice(w.t.Context(), callFrom("192.0.2.9"), hash, "cryptoserve on laptop")
	if err != nil {
		w.t.Fatal(err)
	}
	return d, hash
}

func TestDevice(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	u := w.account(w.tenant, "alice", entity.Viewer)
	c := w.signedIn(u)
	d, hash := w.newDevice()
	if len(d.UserCode) != 9 || strings.ContainsAny(d.UserCode, "AEIOU0123456789") {
		t.Errorf("the code is %q", d.UserCode)
	}
	if _, err := w.redeem(hash); err != iam.ErrDevicePending { //nolint:errorlint // the one error itself
		t.Errorf("before: %v", err)
	}
	typed := strings.ToLower(strings.ReplaceAll(d.UserCode, "-", " "))
	seen, err := w.engine.Device(t.Context(), callOf(c.Subject), typed)
	if err != nil || seen.Client != "cryptoserve on laptop" || seen.Source != "192.0.2.9" {
		t.Errorf("saw %+v, %v", seen, err)
	}
	if _, err := w.engine.DecideDevice(t.Context(), callOf(c.Subject), typed, true); err != nil {
		t.Fatal(err)
	}
	if r := w.audit.last.Load(); r.Resource != iam.SessionID(hash) || r.Cause != "approved" || r.Subject != u.ID {
		t.Errorf("recorded %+v", r)
	}
	w.skipAhead(2 * time.Second)
	if _, err := w.engine.DecideDevice(t.Context(), callOf(c.Subject), typed, false); fault.Of(err) != fault.NotFound {
		t.Errorf("decided twice: %v", err)
	}
	info, err := w.redeem(hash)
	if err != nil || info.User.ID != u.ID || info.Record.Provider != "device" || w.engine.SessionSubject(info.Record.Hash) == nil {
		t.Fatalf("redeemed %+v, %v", info, err)
	}
	if _, err := w.redeem(hash); err != iam.ErrDeviceExpired { //nolint:errorlint // the one error itself
		t.Errorf("redeemed twice: %v", err)
	}
}

func TestDeviceRefused(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	w := newFixture(t)
	boss := w.callAs(entity.Owner)
	u := w.account(w.tenant, "alice", entity.Viewer)
	approve := func(d *entity.Device, yes bool) error {
		w.skipAhead(2 * time.Second)
		return errorOf(w.engine.DecideDevice(t.Context(), w.signedIn(w.currentUser(u.ID)), d.UserCode, yes))
	}
	for name, tt := range map[string]struct {
		act  func(d *entity.Device) error
		want error
	}{
		"denied": {func(d *entity.Device) error { return approve(d, false) }, iam.ErrDeviceDenied},
		"late":   {func(*entity.Device) error { w.skipAhead(10 * time.Minute); return nil }, iam.ErrDeviceExpired},
		"password reset meanwhile": {func(d *entity.Device) error {
			if err := approve(d, true); err != nil {
				return err
			}
			return w.engine.ResetPassword(t.Context(), callOf(boss.Subject), u.ID, []byte(goodPassword))
		}, iam.ErrDeviceExpired},
		"asked too often": {func(d *entity.Device) error {
			for range 2 {
				_, _ = w.engine.RedeemDevice(t.Context(), callFrom("192.0.2.9"), d.Hash, randomHash())
			}
			w.skipAhead(-4 * time.Second) // offset most of the delay that redeem adds
			return nil
		}, iam.ErrDeviceSlowDown},
	} {
		t.Run(name, func(t *testing.T) {
			d, hash := w.newDevice()
			if err := tt.act(d); err != nil {
				t.Fatal(err)
			}
			if _, err := w.redeem(hash); err != tt.want { //nolint:errorlint // the one error itself
				t.Errorf("got %v, want %v", err, tt.want)
			}
		})
	}
	if _, err := w.redeem(randomHash()); err != iam.ErrDeviceExpired { //nolint:errorlint // the one error itself
		t.Errorf("an unknown code: %v", err)
	}
	if _, err := w.engine.CreateDevice(t.Context(), callFrom("192.0.2.9"), randomHash(), "a\x1b[31mb"); fault.Of(err) != fault.Malformed {
		t.Errorf("a name that steers a terminal: %v", err)
	}
}

// TestUserCodesCannotBeGuessed checks that a user cannot brute-force user codes, even from multiple addresses.
func TestUserCodesCannotBeGuessed(t *testing.T) {
	w := newFixture(t)
	c := w.callAs(entity.Viewer)
	tried := 0
	for i := range 200 {
		call := callOf(c.Subject)
		call.Source = strings.Repeat("1", 1+i)
		if _, err := w.engine.Device(t.Context(), call, "BCDF-GHJK"); fault.Of(err) == fault.NotFound {
			tried++
		}
		w.skipAhead(time.Second)
	}
	if tried > 12 {
		t.Errorf("%d guesses in 200 s", tried)
	}
}

// Account operations fail without a session.
func TestAccountsNeedTheSession(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	c := w.callAs(entity.Owner)
	id := c.Subject.ID
	if _, err := w.store.Propose(t.Context(), command.EndSession{Hash: c.Subject.Session}); err != nil {
		t.Fatal(err)
	}
	for name, act := range map[string]func(c *usecase.Call) error{
		"who am I":    func(c *usecase.Call) error { return errorOf(w.engine.WhoAmI(t.Context(), c)) },
		"sessions":    func(c *usecase.Call) error { return errorOf(listAll(w.engine.Sessions)(t.Context(), c)) },
		"end session": func(c *usecase.Call) error { return w.engine.EndSession(t.Context(), c, "x") },
		"logout":      func(c *usecase.Call) error { return w.engine.Logout(t.Context(), c) },
		"password": func(c *usecase.Call) error {
			return w.engine.ChangePassword(t.Context(), c, []byte("x"), []byte(goodPassword))
		},
		"roles": func(c *usecase.Call) error { return errorOf(w.engine.Roles(t.Context(), c)) },
		"users": func(c *usecase.Call) error { return errorOf(listAll(w.engine.Users)(t.Context(), c)) },
		"user":  func(c *usecase.Call) error { return errorOf(w.engine.User(t.Context(), c, id)) },
		"add": func(c *usecase.Call) error {
			return errorOf(w.engine.CreateUser(t.Context(), c, iam.UserSpec{Name: "x", Roles: []entity.Role{"viewer"}}))
		},
		"set roles": func(c *usecase.Call) error {
			return errorOf(w.engine.SetUserRoles(t.Context(), c, id, []entity.Role{"viewer"}))
		},
		"disable":      func(c *usecase.Call) error { return errorOf(w.engine.SetUserDisabled(t.Context(), c, id, true)) },
		"delete":       func(c *usecase.Call) error { return w.engine.DeleteUser(t.Context(), c, id) },
		"reset":        func(c *usecase.Call) error { return w.engine.ResetPassword(t.Context(), c, id, []byte(goodPassword)) },
		"end sessions": func(c *usecase.Call) error { return w.engine.EndUserSessions(t.Context(), c, id) },
		"invitations":  func(c *usecase.Call) error { return errorOf(listAll(w.engine.Invitations)(t.Context(), c)) },
		"invite": func(c *usecase.Call) error {
			return errorOf(w.engine.CreateInvitation(t.Context(), c, iam.InvitationSpec{Roles: []entity.Role{"viewer"}}))
		},
		"withdraw":      func(c *usecase.Call) error { return w.engine.DropInvitation(t.Context(), c, "x") },
		"read device":   func(c *usecase.Call) error { return errorOf(w.engine.Device(t.Context(), c, "BCDF-GHJK")) },
		"decide device": func(c *usecase.Call) error { return errorOf(w.engine.DecideDevice(t.Context(), c, "BCDF-GHJK", true)) },
		"nobody decides": func(*usecase.Call) error {
			return errorOf(w.engine.DecideDevice(t.Context(), callOf(nil), "BCDF-GHJK", true))
		},
	} {
		records := w.watchAudit()
		writes := w.store.writes.Load()
		if err := act(callOf(c.Subject)); fault.Of(err) != fault.Unauthenticated {
			t.Errorf("%s: %v", name, err)
		}
		if len(*records) != 1 || (*records)[0].Result != audit.Denied || w.store.writes.Load() != writes {
			t.Errorf("%s: recorded %+v", name, *records)
		}
	}
}
