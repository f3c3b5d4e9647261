package users_test

import (
	"errors"
	"slices"
	"testing"

	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/users"
	"cryptoserve/engine/usecase"
)

// departureFixture has a local owner and the directory's owner bob, who has no session. Both are operators.
type departureFixture struct {
	*testbed.Fixture
	directory *testbed.FakeDirectory
	provider  *users.DirectoryProvider
	local     *usecase.Call
}

const directoryUserID = "user_bob"

func newDepartureFixture(t *testing.T) *departureFixture {
	w := &departureFixture{Fixture: testbed.New(t), directory: newFakeDirectory()}
	w.provider, w.local = w.UseDirectory(w.directory), w.UserNamed("ada", entity.Owner, entity.Operator)
	w.directory.User.Roles = []entity.Role{entity.Owner}
	w.Propose(command.CreateUser{User: entity.User{
		ID: directoryUserID, Tenant: w.Tenant, Name: "bob", Status: entity.Enabled, Issuer: "ldap:corp", Subject: "id-1",
		Roles: []entity.Role{entity.Owner, entity.Operator}, CreatedAt: w.Now().UnixMilli(),
	}})
	return w
}

// checkDirectory runs the periodic checks and compares the stored verdict.
func (w *departureFixture) checkDirectory(departed bool) {
	w.T.Helper()
	w.Check(errors.Join(w.Engine.Users.CheckDirectory(w.T.Context(), w.provider), w.Engine.Users.EndOrphanedSessions(w.T.Context())))
	if got := w.CurrentUser(directoryUserID).Departed; got != departed {
		w.T.Fatalf("got Departed = %t, want %t", got, departed)
	}
}

func TestDirectoryVerdictIsStored(t *testing.T) {
	t.Parallel()
	defer testbed.ExpectValues(t, "user.depart")
	defer testbed.ExpectValues(t, "user.return")
	w := newDepartureFixture(t)
	f, records := w.directory, w.WatchAudit()
	f.Outage = errors.New("connection refused")
	w.checkDirectory(false)
	f.Outage, f.User.Denied = nil, "user"
	w.checkDirectory(true)
	if r := (*records)[len(*records)-1]; r.Action != "user.depart" || r.Resource != directoryUserID || r.Cause != "user" {
		t.Errorf("audit record %+v", r)
	}
	*records = nil
	w.checkDirectory(true)
	f.Outage = errors.New("connection refused")
	w.checkDirectory(true)
	if len(*records) > 0 {
		t.Errorf("an unchanged verdict was recorded: %+v", *records)
	}
	f.Outage, f.User.Denied = nil, ""
	w.checkDirectory(false)

	// A login does not wait for the next check.
	f.User.Roles = nil
	w.checkDirectory(true)
	f.User.Roles = []entity.Role{entity.Owner}
	if info, err := w.Login(testbed.CallFrom("192.0.2.1"), "first", "bob", testbed.DirectoryPassword); err != nil || info.User.Departed {
		t.Fatalf("Login: got %+v, %v, want a user who is not marked as departed", info.User, err)
	}

	// The verdict on a disabled user is current when an administrator enables the user.
	w.Propose(command.SetUserStatus{Tenant: w.Tenant, User: directoryUserID, Status: entity.Disabled})
	f.User.Denied = "account-disabled"
	w.checkDirectory(true)
	f.User.Denied = ""
	w.checkDirectory(false)

	// During a rolling restart, the leader may lack a provider that the other nodes have.
	w.Engine.Users.SetDirectories(nil)
	w.SkipAhead(users.DefaultOutageGrace)
	for _, departed := range []bool{false, true} {
		w.Check(w.Engine.Users.EndOrphanedSessions(t.Context()))
		if w.CurrentUser(directoryUserID).Departed != departed {
			t.Errorf("the user of a removed provider has departed: %t", !departed)
		}
		w.SkipAhead(users.DefaultOutageGrace)
	}
}

func TestDepartedUserDoesNotCount(t *testing.T) {
	t.Parallel()
	w := newDepartureFixture(t)
	w.Propose(command.SetPassword{Tenant: w.Tenant, User: w.local.Subject.ID, Password: "hash", Keep: w.local.Subject.Session})
	if w.NoticeOf("one-owner") != nil || w.NoticeOf("one-operator") != nil {
		t.Fatal("two owners and operators are reported as one")
	}
	w.directory.User.Denied = "user"
	w.checkDirectory(true)
	if w.NoticeOf("one-owner") == nil || w.NoticeOf("one-operator") == nil {
		t.Error("the findings count the departed user")
	}
	for _, kept := range []entity.Role{entity.Owner, entity.Operator} {
		testbed.WantError(t, testbed.Second(w.Store.Propose(t.Context(), testbed.SetRoles(w.local, kept))), fault.Conflict, "")
	}
	settings := w.Settings(testbed.RequireApprovers(entity.ActionDestroyKey, 1))
	testbed.WantError(t, testbed.Second(w.Engine.Tenants.ChangeSettings(t.Context(), testbed.CallOf(w.local.Subject), settings, "")), fault.Conflict, "more approvers")

	w.directory.User.Denied = ""
	w.checkDirectory(false)
	w.Propose(testbed.SetRoles(w.local, entity.Viewer))
	// The directory's verdict applies to the last owner too, who keeps the roles for a return.
	w.directory.User.Denied = "user"
	w.checkDirectory(true)
	if !slices.Contains(w.CurrentUser(directoryUserID).Roles, entity.Owner) {
		t.Error("the departed user lost the owner role")
	}
}
