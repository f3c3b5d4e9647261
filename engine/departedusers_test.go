package engine_test

import (
	"errors"
	"slices"
	"testing"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/iam"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

// departureFixture has a local owner and the directory's owner bob, who has no session. Both are operators.
type departureFixture struct {
	*fixture
	directory *fakeDirectory
	provider  *iam.DirectoryProvider
	local     *usecase.Call
}

const directoryUserID = "user_bob"

func newDepartureFixture(t *testing.T, options ...option) *departureFixture {
	w := &departureFixture{fixture: newFixture(t, options...), directory: newFakeDirectory()}
	w.provider, w.local = w.useDirectory(w.directory), w.userNamed("ada", entity.Owner, entity.Operator)
	w.directory.user.Roles = []entity.Role{entity.Owner}
	w.propose(command.CreateUser{User: entity.User{
		ID: directoryUserID, Tenant: w.tenant, Name: "bob", Status: entity.Enabled, Issuer: "ldap:corp", Subject: "id-1",
		Roles: []entity.Role{entity.Owner, entity.Operator}, CreatedAt: w.now().UnixMilli(),
	}})
	return w
}

// checkDirectory runs the periodic checks and compares the stored verdict.
func (w *departureFixture) checkDirectory(departed bool) {
	w.t.Helper()
	w.check(errors.Join(w.engine.CheckDirectory(w.t.Context(), w.provider), w.engine.EndOrphanedSessions(w.t.Context())))
	if got := w.currentUser(directoryUserID).Departed; got != departed {
		w.t.Fatalf("departed is %t", got)
	}
}

func TestDirectoryVerdictIsStored(t *testing.T) {
	t.Parallel()
	defer expectValues(t, "user.depart")
	defer expectValues(t, "user.return")
	w := newDepartureFixture(t)
	f, records := w.directory, w.watchAudit()
	f.outage = errors.New("connection refused")
	w.checkDirectory(false)
	f.outage, f.user.Denied = nil, "user"
	w.checkDirectory(true)
	if r := (*records)[len(*records)-1]; r.Action != "user.depart" || r.Resource != directoryUserID || r.Cause != "user" {
		t.Errorf("audit record %+v", r)
	}
	*records = nil
	w.checkDirectory(true)
	f.outage = errors.New("connection refused")
	w.checkDirectory(true)
	if len(*records) > 0 {
		t.Errorf("an unchanged verdict was recorded: %+v", *records)
	}
	f.outage, f.user.Denied = nil, ""
	w.checkDirectory(false)

	// A login does not wait for the next check.
	f.user.Roles = nil
	w.checkDirectory(true)
	f.user.Roles = []entity.Role{entity.Owner}
	if info, err := w.login(callFrom("192.0.2.1"), "first", "bob", directoryPassword); err != nil || info.User.Departed {
		t.Fatalf("login: %+v, %v", info.User, err)
	}

	// The verdict on a disabled user is current when an administrator enables the user.
	w.propose(command.SetUserStatus{Tenant: w.tenant, User: directoryUserID, Status: entity.Disabled})
	f.user.Denied = "account-disabled"
	w.checkDirectory(true)
	f.user.Denied = ""
	w.checkDirectory(false)

	// During a rolling restart, the leader may lack a provider that the other nodes have.
	w.engine.SetDirectories(nil)
	w.skipAhead(iam.DefaultOutageGrace)
	for _, departed := range []bool{false, true} {
		w.check(w.engine.EndOrphanedSessions(t.Context()))
		if w.currentUser(directoryUserID).Departed != departed {
			t.Errorf("the user of a removed provider has departed: %t", !departed)
		}
		w.skipAhead(iam.DefaultOutageGrace)
	}
}

func TestDirectoryVerdictNeedsVersion5(t *testing.T) {
	t.Parallel()
	w := newDepartureFixture(t, unfinalized)
	w.directory.user.Denied = "user"
	w.checkDirectory(false)
}

func TestDepartedUserDoesNotCount(t *testing.T) {
	t.Parallel()
	w := newDepartureFixture(t)
	w.propose(command.SetPassword{Tenant: w.tenant, User: w.local.Subject.ID, Password: "hash", Keep: w.local.Subject.Session})
	if w.noticeOf("one-owner") != nil || w.noticeOf("one-operator") != nil {
		t.Fatal("two owners and operators are reported as one")
	}
	w.directory.user.Denied = "user"
	w.checkDirectory(true)
	if w.noticeOf("one-owner") == nil || w.noticeOf("one-operator") == nil {
		t.Error("the findings count the departed user")
	}
	for _, kept := range []entity.Role{entity.Owner, entity.Operator} {
		wantError(t, second(w.store.Propose(t.Context(), setRoles(w.local, kept))), fault.Conflict, "")
	}
	settings := w.settings(requireApprovers(entity.ActionDestroyKey, 1))
	wantError(t, second(w.engine.ChangeSettings(t.Context(), callOf(w.local.Subject), settings, "")), fault.Conflict, "more approvers")

	w.directory.user.Denied = ""
	w.checkDirectory(false)
	w.propose(setRoles(w.local, entity.Viewer))
	// The directory's verdict applies to the last owner too, who keeps the roles for a return.
	w.directory.user.Denied = "user"
	w.checkDirectory(true)
	if !slices.Contains(w.currentUser(directoryUserID).Roles, entity.Owner) {
		t.Error("the departed user lost the owner role")
	}
}
