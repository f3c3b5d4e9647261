package server_test

import (
	"errors"
	"slices"
	"testing"
	"time"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

// addServiceUser adds a service user with the admin role, and stores its ID in the variable "service".
func (f *fixture) addServiceUser() {
	f.vars["service"] = "user_deploy"
	f.Apply(command.CreateServiceUser{By: alice, User: entity.User{
		ID: "user_deploy", Tenant: enginetest.TenantID, Name: "deploy", Status: entity.Enabled,
		Roles: []entity.Role{entity.Admin},
	}})
}

func TestServiceUser(t *testing.T) {
	t.Parallel()
	f, ctx := newFixture(t), t.Context()
	owner := f.sdkClient(enginetest.SessionToken(alice))
	u, err := owner.CreateUser(ctx, wire.CreateUserRequest{Name: "deploy", Roles: []string{"admin"}, Service: true})
	f.Check(err)
	issue := func(seconds int) (*client.Client, string) {
		issued, err := owner.IssueCredential(ctx, u.ID, wire.IssueCredentialRequest{LifetimeSeconds: seconds})
		f.Check(err)
		return f.sdkClient(issued.Token), issued.ID
	}
	lasting, id := issue(0)
	expiring, _ := issue(3600)
	revoked, revokedID := issue(0)
	f.Check(owner.RevokeCredential(ctx, u.ID, revokedID))
	expect := func(what string, err, want error) {
		t.Helper()
		if !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", what, err, want)
		}
	}
	_, err = revoked.Users(ctx)
	expect("revoked credential", err, client.ErrUnauthenticated)
	_, err = expiring.Users(ctx)
	expect("overlapping credential", err, nil)
	_, err = lasting.Decide(ctx, "approval_0000000000000000", true, "")
	expect("approving", err, client.ErrForbidden)
	_, err = lasting.IssueCredential(ctx, u.ID, wire.IssueCredentialRequest{})
	expect("renewing its own credential", err, client.ErrForbidden)
	_, err = owner.IssueCredential(ctx, carol, wire.IssueCredentialRequest{})
	expect("credential for a person", err, client.ErrConflict)
	expect("setting a password", owner.ResetPassword(ctx, u.ID, wire.PasswordRequest{Password: newPassword}),
		client.ErrConflict)

	f.Clock.Advance(400 * 24 * time.Hour)
	_, err = expiring.Users(ctx)
	expect("expired credential", err, client.ErrUnauthenticated)
	_, err = lasting.CreateUser(ctx, wire.CreateUserRequest{Name: "erin", Roles: []string{"viewer"}})
	expect("write with an idle credential", err, nil)
	if !slices.ContainsFunc(f.Audit.Records(), func(r enginetest.Record) bool {
		return r.Action == string(rbac.CreateUser) && r.Kind == rbac.ServiceUserKind && r.Credential == id
	}) {
		t.Error("no audit record names the service user's credential")
	}
}
