package backups_test

import (
	"context"
	"testing"

	"cryptoserve/engine"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/backups"
	"cryptoserve/engine/service/settings"
	"cryptoserve/engine/usecase"
)

// busyStore runs a function between the planning of a restore's steps and their commit.
type busyStore struct {
	usecase.Store
	meanwhile func()
}

func (s busyStore) Propose(ctx context.Context, c command.Command) (command.Outcome, error) {
	step, _ := command.Unwrap(c)
	if _, restores := step.(command.RestoreRecords); restores {
		s.meanwhile()
	}
	return s.Store.Propose(ctx, c)
}

func TestRestoreOfALostNarrowingLogsUsersOut(t *testing.T) {
	t.Parallel()
	validated := func(c *engine.Config) { c.Settings.Nodes = &enginetest.Peers{} }
	lost := testbed.NewRecoveryFixture(t, validated)
	owner := lost.UserNamed("author", entity.Owner, entity.Operator)
	tenant := lost.Store.View().Tenant(owner.Subject.Tenant).Record()

	setMapping := func(mapping map[string]any) {
		provider := map[string]any{"name": "corp", "preset": "ldap", "tenant": tenant.Name, "role_mapping": mapping}
		set := map[string]any{"sign_in.providers": []any{provider}}
		c := testbed.Forced(testbed.CallOf(owner.Subject))
		lost.Check(testbed.Second(lost.Engine.Settings.ChangeClusterSettings(t.Context(), c, set, nil, settings.SettingsOptions{Confirm: true})))
	}
	setMapping(map[string]any{"staff": []any{"viewer"}, "admins": []any{"admin"}})

	ids := map[entity.Role]string{entity.Admin: "user_00000000000000a1", entity.Viewer: "user_00000000000000a2"}
	for role, id := range ids {
		lost.Propose(command.CreateUser{User: entity.User{
			ID: id, Tenant: tenant.ID, Name: "corp-" + string(role), Roles: []entity.Role{role}, Status: entity.Enabled,
			CreatedAt: 1, Issuer: "ldap:corp", Subject: id,
		}})
	}
	older := lost.Create("local").Backup
	setMapping(map[string]any{"staff": []any{"viewer"}})
	newer := lost.Create("local").Backup

	meanwhile := func() {}
	site := lost.RebuildSite(older, validated, func(c *engine.Config) { c.Store = busyStore{c.Store, func() { meanwhile() }} })
	now := site.Now().UnixMilli()
	hashes := map[entity.Role][32]byte{}
	for role, id := range ids {
		hash := testbed.RandomHash()
		hashes[role] = hash
		site.Propose(command.CreateSession{Session: entity.Session{
			Hash: hash, User: id, Tenant: tenant.ID, CreatedAt: now, ExpiresAt: now + 3_600_000,
		}})
		site.Propose(command.CreateDevice{Device: entity.Device{
			Hash: hash, UserCode: string(role), CreatedAt: now, ExpiresAt: now + 600_000, State: entity.DevicePending,
		}})
		site.Propose(command.DecideDevice{UserCode: string(role), Tenant: tenant.ID, User: id, Approve: true, At: now})
		site.Propose(command.CreateInvitation{Invitation: entity.Invitation{
			ID: "invitation_" + string(role), Tenant: tenant.ID, Hash: hash, Roles: []entity.Role{entity.Viewer},
			CreatedBy: id, CreatedAt: now, ExpiresAt: now + 3_600_000,
		}})
	}

	meanwhile = func() { // the admin keeps working
		site.Propose(command.TouchSession{Hash: hashes[entity.Admin], At: now + 60_000})
		meanwhile = func() {}
	}
	site.Check(testbed.Second(site.Restore(newer, backups.RestoreSpec{})))

	view := site.Store.View()
	for role, hash := range hashes {
		kept := [...]bool{view.Session(hash) != nil, view.Device(hash) != nil, view.Invitation(hash) != nil}
		if want := role == entity.Viewer; kept != [...]bool{want, want, want} {
			t.Errorf("the %s keeps the session, device login and invitation: %v, want %t", role, kept, want)
		}
	}
}
