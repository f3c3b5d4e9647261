package users_test

import (
	"slices"
	"testing"

	"cryptoserve/engine/audit"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/users"
	"cryptoserve/tools/dev/testenv"
)

func withRoles(roles ...entity.Role) func(*users.Identity) {
	return func(i *users.Identity) { i.Roles = roles }
}

// managed simulates an identity provider whose role mapping assigns the given roles.
func managed(roles ...entity.Role) func(*users.Identity) {
	return func(i *users.Identity) { i.Roles, i.Rules.ManagesRoles = roles, true }
}

func TestSignInIsNeverLinkedByName(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	w := testbed.New(t)
	local := w.Account(w.Tenant, "alice@example.org", entity.Owner)
	if _, err := w.SignIn(nil); fault.Of(err) != fault.Unauthenticated || w.Audit.Last.Load().Cause != "unknown-user" {
		t.Errorf("without role and invitation: %v", err)
	}
	info, err := w.SignIn(withRoles(entity.Viewer))
	if err != nil || info.User.ID == local.ID || info.User.Name != "Alice" || info.User.Has(entity.Owner) || info.Record.Provider != "corp" {
		t.Fatalf("signed in as %+v, %v", info.User, err)
	}
	again, err := w.SignIn(func(i *users.Identity) { i.Email, i.Name, i.Roles = "other@example.org", "Other", nil })
	if err != nil || again.User.ID != info.User.ID || !slices.Equal(again.User.Roles, info.User.Roles) {
		t.Errorf("second login: got %+v, %v, want the same user and roles", again.User, err)
	}
	for name, edit := range map[string]func(*users.Identity){
		"another subject": func(i *users.Identity) { i.Subject = "s-2" },
		"another issuer":  func(i *users.Identity) { i.Issuer = "https://evil.example.org" },
		"no issuer":       func(i *users.Identity) { i.Issuer, i.Roles = "", []entity.Role{entity.Viewer} },
		"another tenant":  func(i *users.Identity) { i.Tenant, i.Roles = "nowhere", []entity.Role{entity.Viewer} },
	} {
		if _, err := w.SignIn(edit); fault.Of(err) != fault.Unauthenticated {
			t.Errorf("%s: got %v, want %v", name, err, fault.Unauthenticated)
		}
	}
	if _, err := w.Login(testbed.CallFrom("192.0.2.6"), "first", "Alice", testbed.GoodPassword); fault.Of(err) != fault.Unauthenticated {
		t.Errorf("with a password: %v", err)
	}
	boss := w.SignedIn(local)
	if err := w.Engine.Users.ResetPassword(t.Context(), boss, info.User.ID, []byte(testbed.GoodPassword)); fault.Of(err) != fault.Conflict {
		t.Errorf("a password for a user of a provider: %v", err)
	}
	if _, err := w.Engine.Users.SetUserDisabled(t.Context(), testbed.CallOf(boss.Subject), info.User.ID, true); err != nil {
		t.Fatal(err)
	}
	if _, err := w.SignIn(withRoles(entity.Viewer)); fault.Of(err) != fault.Unauthenticated || w.Audit.Last.Load().Cause != "disabled" {
		t.Errorf("disabled user: got %v, want unauthenticated with the audit cause disabled", err)
	}
}

func TestSignInWithInvitation(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	hash := testbed.RandomHash()
	_, err := w.Engine.Users.CreateInvitation(t.Context(), w.CallAs(entity.Owner), users.InvitationSpec{Roles: []entity.Role{entity.Admin}, Hash: hash})
	if err != nil {
		t.Fatal(err)
	}
	w.NewTenant("second")
	invited := func(i *users.Identity) { i.Invitation = &hash }
	if _, err := w.SignIn(func(i *users.Identity) { invited(i); i.Tenant = "second" }); fault.Of(err) != fault.Unauthenticated {
		t.Errorf("an invitation of another tenant: %v", err)
	}
	if _, err := w.SignIn(func(i *users.Identity) { invited(i); i.Rules.ManagesRoles = true }); fault.Of(err) != fault.Unauthenticated {
		t.Errorf("where the provider decides alone: %v", err)
	}
	if w.Store.View().Invitation(hash) == nil || w.Store.View().Tenant(w.Tenant).UserIdentified(testbed.Corp, "s-1") != nil {
		t.Error("a sign-in that was refused used the invitation")
	}
	info, err := w.SignIn(invited)
	if err != nil || !slices.Equal(info.User.Roles, []entity.Role{entity.Admin}) || info.User.Tenant != w.Tenant || info.User.Subject != "s-1" {
		t.Fatalf("signed in as %+v, %v", info.User, err)
	}
	if _, err := w.SignIn(func(i *users.Identity) { invited(i); i.Subject = "s-2" }); fault.Of(err) != fault.Unauthenticated {
		t.Errorf("the invitation a second time: %v", err)
	}
}

func TestMappedRoles(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	w.Account(w.Tenant, "boss", entity.Owner)
	info, err := w.SignIn(managed(entity.Admin, entity.Developer, entity.Operator))
	if err != nil || !slices.Equal(info.User.Roles, []entity.Role{entity.Developer, entity.Admin}) {
		t.Fatalf("first login: got %+v, %v, want the roles developer and admin", info.User, err)
	}
	before := info
	records := w.Records(func() { info, err = w.SignIn(managed(entity.Viewer)) })
	lowered := audit.Change{Object: "user", ID: before.User.ID, Name: before.User.Name, Field: "roles", Old: "admin,developer", New: "viewer"}
	if len(records) != 4 || !slices.Equal(records[2].Changes, []audit.Change{lowered}) || records[3].CommitIndex != 0 {
		t.Errorf("got audit records %+v, want 4, the third with change %+v, the last without a commit index",
			records, lowered)
	}
	if err != nil || !slices.Equal(info.User.Roles, []entity.Role{entity.Viewer}) || info.User.ID != before.User.ID {
		t.Fatalf("login with lowered roles: got %+v, %v, want the same user as viewer only", info.User, err)
	}
	if w.Engine.Authn.SessionSubject(before.Record.Hash) == nil {
		t.Error("a change of roles ended a session, whose rights follow the record anyway")
	}
	if _, err := w.SignIn(managed()); fault.Of(err) != fault.Unauthenticated || w.Audit.Last.Load().Cause != "roles" {
		t.Errorf("without a group: %v", err)
	}
	if w.Engine.Authn.SessionSubject(info.Record.Hash) != nil {
		t.Error("without a group, an old session goes on")
	}
	info, err = w.SignIn(func(i *users.Identity) {
		managed(entity.Viewer, entity.Auditor)(i)
		i.Rules.ApplianceRoles = true
	})
	if err != nil || !info.User.Has(entity.Auditor) {
		t.Errorf("with roles of the appliance: %+v, %v", info.User, err)
	}
	info, err = w.SignIn(managed(entity.Developer))
	if err != nil || !slices.Equal(info.User.Roles, []entity.Role{entity.Developer, entity.Auditor}) {
		t.Errorf("a role that the provider may not take: %+v, %v", info.User, err)
	}
}

// Role mapping never demotes the last owner or operator, since no other user could undo that. A user who is mapped to
// no role at all is always denied.
func TestRoleMappingKeepsLastOwner(t *testing.T) {
	t.Parallel()
	for _, role := range []entity.Role{entity.Owner, entity.Operator} {
		t.Run(string(role), func(t *testing.T) {
			w := testbed.New(t)
			mapped := func(roles ...entity.Role) func(*users.Identity) {
				return func(i *users.Identity) {
					managed(roles...)(i)
					i.Rules.ApplianceRoles = true
				}
			}
			if _, err := w.SignIn(mapped(role, entity.Admin)); err != nil {
				t.Fatal(err)
			}
			info, err := w.SignIn(mapped(entity.Viewer))
			if err != nil || !slices.Equal(info.User.Roles, []entity.Role{entity.Viewer, role}) {
				t.Fatalf("signed in as %+v, %v", info.User, err)
			}
			if _, err := w.SignIn(mapped()); fault.Of(err) != fault.Unauthenticated || w.Audit.Last.Load().Cause != "roles" {
				t.Errorf("without a role: %v", err)
			}
			if w.Engine.Authn.SessionSubject(info.Record.Hash) != nil {
				t.Error("without a role, an old session goes on")
			}
			w.Account(w.Tenant, "another", role)
			if info, err = w.SignIn(mapped(entity.Viewer)); err != nil || info.User.Has(role) {
				t.Errorf("beside another one who has the role: %+v, %v", info.User, err)
			}
		})
	}
}
