package server_test

import (
	"net/http"
	"slices"
	"testing"

	"cryptoserve/api/server/auth"
	"cryptoserve/api/wire"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

const (
	tenantPath   = "/api/v1/tenants/acme"
	createTenant = `POST /api/v1/tenants {"name":"acme","owner_email":"o@acme.example"}`
	deleteTenant = "DELETE " + tenantPath + ` {"reason":"gone","wait_days":9}`
)

var (
	disabledTenant = []string{createTenant, "POST " + tenantPath + "/disable"}
	deletedTenant  = append(slices.Clip(disabledTenant), deleteTenant)
)

var tenantOperations = map[string]operation{
	"listTenants":  {setup: deletedTenant, request: "GET /api/v1/tenants?prefix=a"},
	"createTenant": {request: createTenant, status: 201, random: []string{"invitation_code"}},
	"inviteOwner": {
		setup: []string{createTenant}, request: "POST " + tenantPath + `/invite {"owner_email":"p@acme.example"}`,
		random: []string{"invitation_code"},
	},
	"disableTenant": {setup: []string{createTenant}, request: "POST " + tenantPath + "/disable {}"},
	"enableTenant":  {setup: disabledTenant, request: "POST " + tenantPath + "/enable {}"},
	"deleteTenant":  {setup: disabledTenant, request: deleteTenant},
	"restoreTenant": {setup: deletedTenant, request: "POST " + tenantPath + "/restore {}"},
}

// TestInvitationsOfOwners checks that the engine stores the hash of the invitation code returned to the operator.
func TestInvitationsOfOwners(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	for _, c := range []struct{ request, email string }{
		{createTenant, "o@acme.example"}, {tenantOperations["inviteOwner"].request, "p@acme.example"},
		{"POST " + tenantPath + "/invite", ""},
	} {
		f.mustRun(c.request)
		hash, _ := auth.HashInvite(f.vars[".invitation_code"])
		stored := f.State.View().Invitation(hash)
		if stored == nil || stored.ID != f.vars[".invitation_id"] || stored.Email != c.email {
			t.Errorf("%s: stored %+v", c.request, stored)
		}
	}
}

// TestTenantDeletionNeedsApproval checks tenant deletion under dual control, and that the waiting period has a default.
func TestTenantDeletionNeedsApproval(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.mustRun(disabledTenant...)
	before := f.State.Snapshot()
	tenant := decodeResponse[wire.Tenant](t, f.run("DELETE "+tenantPath), http.StatusOK)
	if tenant.DeleteAt != "2026-01-31T00:00:00Z" {
		t.Errorf("without a waiting period: %+v", tenant)
	}
	f.State.Rollback(before)
	f.requireTenantApproval()
	got := decodeResponse[wire.Approval](t, f.run(deleteTenant), http.StatusAccepted)
	if got.Act != "tenant.delete" || got.Resource != f.vars[".tenant.id"] || got.State != "pending" ||
		got.Reason != "gone" {
		t.Errorf("got %+v, want a pending tenant.delete for the tenant with reason gone", got)
	}
}

// requireTenantApproval makes the deletion of the new tenant need the approval of one of its users.
func (f *fixture) requireTenantApproval() {
	f.Apply(command.ChangeSettings{Tenant: f.vars[".tenant.id"], Settings: entity.Settings{
		Revision: 1, Approvals: []entity.ApprovalRule{{Act: entity.ActionDeleteTenant, Approvers: 1}},
	}})
}
