package users_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/users"
	"cryptoserve/tools/dev/testenv"
)

func newFakeDirectory() *testbed.FakeDirectory {
	return &testbed.FakeDirectory{User: users.DirectoryUser{Subject: "id-1", Name: "bob", Roles: []entity.Role{entity.Admin}}}
}

func TestDirectoryLogin(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	w, f := testbed.New(t), newFakeDirectory()
	d := w.UseDirectory(f)
	local := w.Account(w.Tenant, "Bob", entity.Developer)
	records := w.WatchAudit()
	try := func(name, password string, kind fault.Kind, cause string) users.SessionInfo {
		t.Helper()
		w.SkipAhead(time.Hour) // resets the throttle
		info, err := w.Login(testbed.CallFrom("192.0.2.1"), "first", name, password)
		if r := (*records)[len(*records)-1]; fault.Of(err) != kind || r.Cause != cause || r.Action != "session.login" {
			t.Fatalf("login as %q: %v, with the record %+v", name, err, r)
		}
		return info
	}
	try("Bob", testbed.GoodPassword, fault.Unknown, "")
	try("Bob", testbed.DirectoryPassword, fault.Unauthenticated, "password")
	try(" bob", testbed.GoodPassword, fault.Unauthenticated, "user")
	if got := strings.Join(f.Received, "\n"); len(f.Received) != 4 || strings.Contains(got, testbed.GoodPassword) ||
		strings.Contains(got, testbed.DirectoryPassword) {
		t.Errorf("for a local user, the directory received %q", f.Received)
	}
	try("bob@corp\x00", testbed.DirectoryPassword, fault.Unauthenticated, "user")
	try("nobody", testbed.DirectoryPassword, fault.Unauthenticated, "user")
	try("bob@corp", "wrong", fault.Unauthenticated, "password")
	if _, err := w.Login(testbed.CallFrom("192.0.2.1"), "first", "BOB@corp ", "wrong"); fault.Of(err) != fault.RateLimited {
		t.Errorf("another spelling of the name escaped the throttle: %v", err)
	}
	info := try("bob@corp", testbed.DirectoryPassword, fault.Unknown, "new-user")
	if u := info.User; u.ID == local.ID || u.Issuer != "ldap:corp" || u.Name == "bob" || info.Record.Provider != "corp" {
		t.Errorf("the directory user is %+v", u)
	}
	if again := try("bob@corp", testbed.DirectoryPassword, fault.Unknown, ""); again.User.ID != info.User.ID {
		t.Error("the second login created another user")
	}
	f.User.Roles = []entity.Role{entity.Operator} // not allowed without ApplianceRoles
	try("bob@corp", testbed.DirectoryPassword, fault.Unauthenticated, "roles")

	f.Outage, f.Received = errors.New("connection refused"), nil
	try("Bob", testbed.GoodPassword, fault.Unknown, "")
	if len(f.Received) > 0 {
		t.Error("a local login waited for the directory")
	}
	try("Bob", "wrong", fault.Unavailable, "password")
	try("nobody", "wrong", fault.Unavailable, "directory")
	if !d.Unavailable() {
		t.Error("the outage is not reported")
	}
}

func TestDirectoryCheck(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	w, f := testbed.New(t), newFakeDirectory()
	d := w.UseDirectory(f)
	records := w.WatchAudit()
	var id string
	login := func() users.SessionInfo {
		t.Helper()
		*f = *newFakeDirectory()
		w.SkipAhead(time.Minute)
		info, err := w.Login(testbed.CallFrom("192.0.2.1"), "first", "bob", testbed.DirectoryPassword)
		if err != nil {
			t.Fatal(err)
		}
		id = info.User.ID
		return info
	}
	check := func(after time.Duration, sessions int, cause string) {
		t.Helper()
		w.SkipAhead(after)
		*records = nil
		if err := errors.Join(w.Engine.Users.CheckDirectory(t.Context(), d), w.Engine.Users.EndOrphanedSessions(t.Context())); err != nil {
			t.Fatal(err)
		}
		got := ""
		for _, r := range *records {
			if got = r.Cause; r.Kind != "appliance" || r.Resource != id {
				t.Errorf("audit record %+v", r)
			}
		}
		if n := len(w.Store.View().Tenant(w.Tenant).Sessions(id)); n != sessions || got != cause {
			t.Fatalf("%d sessions and the cause %q, want %d and %q", n, got, sessions, cause)
		}
	}
	deviceLogin := func(info users.SessionInfo) {
		t.Helper()
		code := testbed.RandomHash()
		device, err := w.Engine.Users.CreateDevice(t.Context(), testbed.CallFrom("192.0.2.1"), code, "")
		if err == nil {
			_, err = w.Engine.Users.DecideDevice(t.Context(), testbed.CallOf(w.Engine.Authn.SessionSubject(info.Record.Hash)), device.UserCode, true)
		}
		if err == nil {
			_, err = w.Engine.Users.RedeemDevice(t.Context(), testbed.CallFrom("192.0.2.1"), code, testbed.RandomHash())
		}
		if err != nil {
			t.Fatal(err)
		}
	}

	deviceLogin(login())
	check(0, 2, "")
	f.User.Roles = []entity.Role{entity.Viewer}
	check(0, 2, "role-mapping")
	if roles := fmt.Sprint(w.CurrentUser(id).Roles); roles != "[viewer]" {
		t.Errorf("got roles %s, want [viewer]", roles)
	}
	f.User.Roles = nil
	check(0, 0, "roles")
	login()
	f.User.Denied = "account-disabled"
	check(0, 0, "account-disabled")
	check(0, 0, "")

	// An invitation is revoked even if its creator has no session left.
	if _, err := w.Store.Node.Propose(t.Context(), command.CreateInvitation{Invitation: entity.Invitation{
		ID: "invitation_1", Tenant: w.Tenant, Hash: testbed.RandomHash(), Roles: []entity.Role{entity.Admin}, CreatedBy: id,
		CreatedAt: 1, ExpiresAt: 2,
	}}); err != nil {
		t.Fatal(err)
	}
	check(0, 0, "account-disabled")
	check(0, 0, "")

	// The grace period runs from the last successful check.
	login()
	check(2*time.Hour, 1, "")
	f.Outage = errors.New("connection refused")
	check(59*time.Minute, 1, "")
	check(2*time.Minute, 0, "directory")

	// Neither a device login nor a restart extends it.
	info := login()
	f.Outage = errors.New("connection refused")
	check(59*time.Minute, 1, "")
	deviceLogin(info)
	d = w.UseDirectory(f)
	check(0, 2, "")
	check(2*time.Minute, 0, "directory")

	// Sessions also end when the provider is removed from the configuration.
	login()
	w.Engine.Users.SetDirectories(nil)
	check(59*time.Minute, 1, "")
	check(2*time.Minute, 0, "directory")
}
