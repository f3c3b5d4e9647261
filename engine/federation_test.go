package engine_test

import (
	"slices"
	"testing"

	"cryptoserve/engine/audit"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/iam"
	"cryptoserve/engine/record/entity"
	"cryptoserve/tools/dev/testenv"
)

const corp = "https://id.example.org"

func (w *fixture) signIn(edit func(*iam.Identity)) (iam.SessionInfo, error) {
	who := &iam.Identity{Provider: "corp", Tenant: "first", Issuer: corp, Subject: "s-1", Email: "alice@example.org", Name: "Alice"}
	if edit != nil {
		edit(who)
	}
	return w.engine.SignIn(w.t.Context(), callFrom("192.0.2.5"), who, randomHash())
}

func withRoles(roles ...entity.Role) func(*iam.Identity) {
	return func(i *iam.Identity) { i.Roles = roles }
}

// managed simulates an identity provider whose role mapping assigns the given roles.
func managed(roles ...entity.Role) func(*iam.Identity) {
	return func(i *iam.Identity) { i.Roles, i.Rules.ManagesRoles = roles, true }
}

func TestSignInIsNeverLinkedByName(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	w := newFixture(t)
	local := w.account(w.tenant, "alice@example.org", entity.Owner)
	if _, err := w.signIn(nil); fault.Of(err) != fault.Unauthenticated || w.audit.last.Load().Cause != "unknown-user" {
		t.Errorf("without role and invitation: %v", err)
	}
	info, err := w.signIn(withRoles(entity.Viewer))
	if err != nil || info.User.ID == local.ID || info.User.Name != "Alice" || info.User.Has(entity.Owner) || info.Record.Provider != "corp" {
		t.Fatalf("signed in as %+v, %v", info.User, err)
	}
	again, err := w.signIn(func(i *iam.Identity) { i.Email, i.Name, i.Roles = "other@example.org", "Other", nil })
	if err != nil || again.User.ID != info.User.ID || !slices.Equal(again.User.Roles, info.User.Roles) {
		t.Errorf("again: %+v, %v", again.User, err)
	}
	for name, edit := range map[string]func(*iam.Identity){
		"another subject": func(i *iam.Identity) { i.Subject = "s-2" },
		"another issuer":  func(i *iam.Identity) { i.Issuer = "https://evil.example.org" },
		"no issuer":       func(i *iam.Identity) { i.Issuer, i.Roles = "", []entity.Role{entity.Viewer} },
		"another tenant":  func(i *iam.Identity) { i.Tenant, i.Roles = "nowhere", []entity.Role{entity.Viewer} },
	} {
		if _, err := w.signIn(edit); fault.Of(err) != fault.Unauthenticated {
			t.Errorf("%s: %v", name, err)
		}
	}
	if _, err := w.login(callFrom("192.0.2.6"), "first", "Alice", goodPassword); fault.Of(err) != fault.Unauthenticated {
		t.Errorf("with a password: %v", err)
	}
	boss := w.signedIn(local)
	if err := w.engine.ResetPassword(t.Context(), boss, info.User.ID, []byte(goodPassword)); fault.Of(err) != fault.Conflict {
		t.Errorf("a password for a user of a provider: %v", err)
	}
	if _, err := w.engine.SetUserDisabled(t.Context(), callOf(boss.Subject), info.User.ID, true); err != nil {
		t.Fatal(err)
	}
	if _, err := w.signIn(withRoles(entity.Viewer)); fault.Of(err) != fault.Unauthenticated || w.audit.last.Load().Cause != "disabled" {
		t.Errorf("disabled: %v", err)
	}
}

func TestSignInWithInvitation(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	hash := randomHash()
	_, err := w.engine.CreateInvitation(t.Context(), w.callAs(entity.Owner), iam.InvitationSpec{Roles: []entity.Role{entity.Admin}, Hash: hash})
	if err != nil {
		t.Fatal(err)
	}
	w.newTenant("second")
	invited := func(i *iam.Identity) { i.Invitation = &hash }
	if _, err := w.signIn(func(i *iam.Identity) { invited(i); i.Tenant = "second" }); fault.Of(err) != fault.Unauthenticated {
		t.Errorf("an invitation of another tenant: %v", err)
	}
	if _, err := w.signIn(func(i *iam.Identity) { invited(i); i.Rules.ManagesRoles = true }); fault.Of(err) != fault.Unauthenticated {
		t.Errorf("where the provider decides alone: %v", err)
	}
	if w.store.View().Invitation(hash) == nil || w.store.View().Tenant(w.tenant).UserIdentified(corp, "s-1") != nil {
		t.Error("a sign-in that was refused used the invitation")
	}
	info, err := w.signIn(invited)
	if err != nil || !slices.Equal(info.User.Roles, []entity.Role{entity.Admin}) || info.User.Tenant != w.tenant || info.User.Subject != "s-1" {
		t.Fatalf("signed in as %+v, %v", info.User, err)
	}
	if _, err := w.signIn(func(i *iam.Identity) { invited(i); i.Subject = "s-2" }); fault.Of(err) != fault.Unauthenticated {
		t.Errorf("the invitation a second time: %v", err)
	}
}

func TestMappedRoles(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	w.account(w.tenant, "boss", entity.Owner)
	info, err := w.signIn(managed(entity.Admin, entity.Developer, entity.Operator))
	if err != nil || !slices.Equal(info.User.Roles, []entity.Role{entity.Developer, entity.Admin}) {
		t.Fatalf("first: %+v, %v", info.User, err)
	}
	before := info
	records := w.records(func() { info, err = w.signIn(managed(entity.Viewer)) })
	lowered := audit.Change{Object: "user", ID: before.User.ID, Name: before.User.Name, Field: "roles", Old: "admin,developer", New: "viewer"}
	if len(records) != 4 || !slices.Equal(records[2].Changes, []audit.Change{lowered}) || records[3].CommitIndex != 0 {
		t.Errorf("recorded %+v", records)
	}
	if err != nil || !slices.Equal(info.User.Roles, []entity.Role{entity.Viewer}) || info.User.ID != before.User.ID {
		t.Fatalf("lowered: %+v, %v", info.User, err)
	}
	if w.engine.SessionSubject(before.Record.Hash) == nil {
		t.Error("a change of roles ended a session, whose rights follow the record anyway")
	}
	if _, err := w.signIn(managed()); fault.Of(err) != fault.Unauthenticated || w.audit.last.Load().Cause != "roles" {
		t.Errorf("without a group: %v", err)
	}
	if w.engine.SessionSubject(info.Record.Hash) != nil {
		t.Error("without a group, an old session goes on")
	}
	info, err = w.signIn(func(i *iam.Identity) {
		managed(entity.Viewer, entity.Auditor)(i)
		i.Rules.ApplianceRoles = true
	})
	if err != nil || !info.User.Has(entity.Auditor) {
		t.Errorf("with roles of the appliance: %+v, %v", info.User, err)
	}
	info, err = w.signIn(managed(entity.Developer))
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
			w := newFixture(t)
			mapped := func(roles ...entity.Role) func(*iam.Identity) {
				return func(i *iam.Identity) {
					managed(roles...)(i)
					i.Rules.ApplianceRoles = true
				}
			}
			if _, err := w.signIn(mapped(role, entity.Admin)); err != nil {
				t.Fatal(err)
			}
			info, err := w.signIn(mapped(entity.Viewer))
			if err != nil || !slices.Equal(info.User.Roles, []entity.Role{entity.Viewer, role}) {
				t.Fatalf("signed in as %+v, %v", info.User, err)
			}
			if _, err := w.signIn(mapped()); fault.Of(err) != fault.Unauthenticated || w.audit.last.Load().Cause != "roles" {
				t.Errorf("without a role: %v", err)
			}
			if w.engine.SessionSubject(info.Record.Hash) != nil {
				t.Error("without a role, an old session goes on")
			}
			w.account(w.tenant, "another", role)
			if info, err = w.signIn(mapped(entity.Viewer)); err != nil || info.User.Has(role) {
				t.Errorf("beside another one who has the role: %+v, %v", info.User, err)
			}
		})
	}
}
