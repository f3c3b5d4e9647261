package engine_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/iam"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/tools/dev/testenv"
)

const directoryPassword = "directory password"

// fakeDirectory has one user, who logs in as "bob" or "bob@corp". The tests of api/server/signin/ldap use real servers.
type fakeDirectory struct {
	user     iam.DirectoryUser
	outage   error
	received []string // names and passwords
	problems []string
}

func (f *fakeDirectory) Problems() []string { return f.problems }

func (f *fakeDirectory) Authenticate(_ context.Context, name string, password []byte) (iam.DirectoryUser, error) {
	f.received = append(f.received, name, string(password))
	switch {
	case !strings.HasPrefix(iam.FoldName(name), "bob"):
		return iam.DirectoryUser{Denied: "user"}, f.outage
	case string(password) != directoryPassword:
		return iam.DirectoryUser{Denied: "password", Name: f.user.Name}, f.outage
	}
	return f.user, f.outage
}

func (f *fakeDirectory) Lookup(_ context.Context, subjects []string) ([]iam.DirectoryUser, error) {
	if f.outage != nil {
		return nil, f.outage
	}
	return slices.Repeat([]iam.DirectoryUser{f.user}, len(subjects)), nil
}

// useDirectory configures a provider, which like one on a restarted node has no record of earlier checks.
func (w *fixture) useDirectory(f *fakeDirectory) *iam.DirectoryProvider {
	d := &iam.DirectoryProvider{
		Name: "corp", Tenant: "first", Directory: f, Rules: iam.ProviderRules{ManagesRoles: true},
		CheckInterval: time.Minute, OutageGrace: time.Hour,
	}
	w.engine.SetDirectories([]*iam.DirectoryProvider{d})
	return d
}

func newFakeDirectory() *fakeDirectory {
	return &fakeDirectory{user: iam.DirectoryUser{Subject: "id-1", Name: "bob", Roles: []entity.Role{entity.Admin}}}
}

func TestDirectoryLogin(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	w, f := newFixture(t), newFakeDirectory()
	d := w.useDirectory(f)
	local := w.account(w.tenant, "Bob", entity.Developer)
	records := w.watchAudit()
	try := func(name, password string, kind fault.Kind, cause string) iam.SessionInfo {
		t.Helper()
		w.skipAhead(time.Hour) // resets the throttle
		info, err := w.login(callFrom("192.0.2.1"), "first", name, password)
		if r := (*records)[len(*records)-1]; fault.Of(err) != kind || r.Cause != cause || r.Action != "session.login" {
			t.Fatalf("login as %q: %v, with the record %+v", name, err, r)
		}
		return info
	}
	try("Bob", goodPassword, fault.Unknown, "")
	try("Bob", directoryPassword, fault.Unauthenticated, "password")
	try(" bob", goodPassword, fault.Unauthenticated, "user")
	if got := strings.Join(f.received, "\n"); len(f.received) != 4 || strings.Contains(got, goodPassword) ||
		strings.Contains(got, directoryPassword) {
		t.Errorf("for a local user, the directory received %q", f.received)
	}
	try("bob@corp\x00", directoryPassword, fault.Unauthenticated, "user")
	try("nobody", directoryPassword, fault.Unauthenticated, "user")
	try("bob@corp", "wrong", fault.Unauthenticated, "password")
	if _, err := w.login(callFrom("192.0.2.1"), "first", "BOB@corp ", "wrong"); fault.Of(err) != fault.RateLimited {
		t.Errorf("another spelling of the name escaped the throttle: %v", err)
	}
	info := try("bob@corp", directoryPassword, fault.Unknown, "new-user")
	if u := info.User; u.ID == local.ID || u.Issuer != "ldap:corp" || u.Name == "bob" || info.Record.Provider != "corp" {
		t.Errorf("the directory user is %+v", u)
	}
	if again := try("bob@corp", directoryPassword, fault.Unknown, ""); again.User.ID != info.User.ID {
		t.Error("the second login created another user")
	}
	f.user.Roles = []entity.Role{entity.Operator} // not allowed without ApplianceRoles
	try("bob@corp", directoryPassword, fault.Unauthenticated, "roles")

	f.outage, f.received = errors.New("connection refused"), nil
	try("Bob", goodPassword, fault.Unknown, "")
	if len(f.received) > 0 {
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
	w, f := newFixture(t), newFakeDirectory()
	d := w.useDirectory(f)
	records := w.watchAudit()
	var id string
	login := func() iam.SessionInfo {
		t.Helper()
		*f = *newFakeDirectory()
		w.skipAhead(time.Minute)
		info, err := w.login(callFrom("192.0.2.1"), "first", "bob", directoryPassword)
		if err != nil {
			t.Fatal(err)
		}
		id = info.User.ID
		return info
	}
	check := func(after time.Duration, sessions int, cause string) {
		t.Helper()
		w.skipAhead(after)
		*records = nil
		if err := errors.Join(w.engine.CheckDirectory(t.Context(), d), w.engine.EndOrphanedSessions(t.Context())); err != nil {
			t.Fatal(err)
		}
		got := ""
		for _, r := range *records {
			if got = r.Cause; r.Kind != "appliance" || r.Resource != id {
				t.Errorf("audit record %+v", r)
			}
		}
		if n := len(w.store.View().Tenant(w.tenant).Sessions(id)); n != sessions || got != cause {
			t.Fatalf("%d sessions and the cause %q, want %d and %q", n, got, sessions, cause)
		}
	}
	deviceLogin := func(info iam.SessionInfo) {
		t.Helper()
		code := randomHash()
		device, err := w.engine.CreateDevice(t.Context(), callFrom("192.0.2.1"), code, "")
		if err == nil {
			_, err = w.engine.DecideDevice(t.Context(), callOf(w.engine.SessionSubject(info.Record.Hash)), device.UserCode, true)
		}
		if err == nil {
			_, err = w.engine.RedeemDevice(t.Context(), callFrom("192.0.2.1"), code, randomHash())
		}
		if err != nil {
			t.Fatal(err)
		}
	}

	deviceLogin(login())
	check(0, 2, "")
	f.user.Roles = []entity.Role{entity.Viewer}
	check(0, 2, "role-mapping")
	if roles := fmt.Sprint(w.currentUser(id).Roles); roles != "[viewer]" {
		t.Errorf("roles: %s", roles)
	}
	f.user.Roles = nil
	check(0, 0, "roles")
	login()
	f.user.Denied = "account-disabled"
	check(0, 0, "account-disabled")
	check(0, 0, "")

	// An invitation is revoked even if its creator has no session left.
	if _, err := w.store.Node.Propose(t.Context(), command.CreateInvitation{Invitation: entity.Invitation{
		ID: "invitation_1", Tenant: w.tenant, Hash: randomHash(), Roles: []entity.Role{entity.Admin}, CreatedBy: id,
		CreatedAt: 1, ExpiresAt: 2,
	}}); err != nil {
		t.Fatal(err)
	}
	check(0, 0, "account-disabled")
	check(0, 0, "")

	// The grace period runs from the last successful check.
	login()
	check(2*time.Hour, 1, "")
	f.outage = errors.New("connection refused")
	check(59*time.Minute, 1, "")
	check(2*time.Minute, 0, "directory")

	// Neither a device login nor a restart extends it.
	info := login()
	f.outage = errors.New("connection refused")
	check(59*time.Minute, 1, "")
	deviceLogin(info)
	d = w.useDirectory(f)
	check(0, 2, "")
	check(2*time.Minute, 0, "directory")

	// Sessions also end when the provider is removed from the configuration.
	login()
	w.engine.SetDirectories(nil)
	check(59*time.Minute, 1, "")
	check(2*time.Minute, 0, "directory")
}
