package server

import (
	"net/http"

	"cryptoserve/api/server/auth"
	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/tenants"
)

const tenantsPath = "/api/v1/tenants"

func tenantRoutes(l Limits) []route {
	one := tenantsPath + "/:tenant"
	return []route{
		listRoute(l, tenantsPath, rbac.ListTenants, (*Server).listTenants),
		withSecretResponse(writeRoute(l, http.MethodPost, tenantsPath, rbac.CreateTenant,
			withBody((*Server).createTenant))),
		withSecretResponse(writeRoute(l, http.MethodPost, one+"/invite", rbac.CreateTenant,
			withOptionalBody((*Server).inviteOwner))),
		writeRoute(l, http.MethodPost, one+"/disable", rbac.DisableTenant, setTenantStatus(entity.Disabled)),
		writeRoute(l, http.MethodPost, one+"/enable", rbac.EnableTenant, setTenantStatus(entity.Enabled)),
		writeRoute(l, http.MethodDelete, one, rbac.DeleteTenant, withOptionalBody((*Server).deleteTenant)),
		writeRoute(l, http.MethodPost, one+"/restore", rbac.RestoreTenant, withoutBody((*Server).restoreTenant)),
	}
}

func (s *Server) listTenants(x *exchange) error {
	return respondList(x, "tenants", s.config.Engine.Tenants.Tenants, wireListedTenant, "prefix")
}

// wireListedTenant omits who requested and who approved a deletion, because the caller may belong to another tenant.
func wireListedTenant(t tenants.ListedTenant) wire.Tenant {
	out := wireTenant(t.Record)
	out.HasOwner = t.HasOwner
	a := t.Deletion
	if a == nil {
		return out
	}

	out.DeletionRequest = &wire.TenantDeletionRequest{
		ID: a.ID, Required: int(a.Required), Approvals: len(a.Decisions), Own: t.OwnDeletion,
		CreatedAt: formatUnixMilli(a.CreatedAt), ExpiresAt: formatUnixMilli(a.ExpiresAt),
	}
	if t.OwnDeletion {
		out.DeletionRequest.Reason = a.Reason
	}
	return out
}

func wireTenant(t *entity.Tenant) wire.Tenant {
	return wire.Tenant{
		ID: t.ID, Name: t.Name, Status: t.Status.String(), CreatedAt: formatUnixMilli(t.CreatedAt),
		DeleteAt: formatOptionalTime(t.DeleteAt),
	}
}

func (s *Server) createTenant(x *exchange, in *wire.CreateTenantRequest) error {
	code, hash := auth.NewInviteCode()
	tenant, invitation, err := s.config.Engine.Tenants.CreateTenant(x.r.Context(), &x.call, in.Name, tenants.OwnerInvitation{
		Email: in.OwnerEmail, Hash: hash,
	})
	if err != nil {
		return err
	}
	x.setCreated(tenantsPath + "/" + tenant.ID)
	return x.respond(wireInvitedTenant(tenant, invitation, code))
}

func (s *Server) inviteOwner(x *exchange, in *wire.InviteOwnerRequest) error {
	code, hash := auth.NewInviteCode()
	tenant, invitation, err := s.config.Engine.Tenants.InviteOwner(x.r.Context(), &x.call, x.params.ByName("tenant"), tenants.OwnerInvitation{
		Email: in.OwnerEmail, Hash: hash,
	})
	if err != nil {
		return err
	}
	return x.respond(wireInvitedTenant(tenant, invitation, code))
}

func wireInvitedTenant(t *entity.Tenant, i *entity.Invitation, code string) wire.InvitedTenant {
	return wire.InvitedTenant{
		Tenant: wireTenant(t), InvitationID: i.ID, InvitationCode: code,
		InvitationExpiresAt: formatUnixMilli(i.ExpiresAt),
	}
}

func setTenantStatus(status entity.Status) handler {
	return withoutBody(func(s *Server, x *exchange) error {
		return respondAs(x, wireTenant)(s.config.Engine.Tenants.SetTenantStatus(x.r.Context(), &x.call,
			x.params.ByName("tenant"), status))
	})
}

// deleteTenant responds with the tenant and its scheduled deletion time, or with the pending approval request.
func (s *Server) deleteTenant(x *exchange, in *wire.DeleteTenantRequest) error {
	tenant, waiting, err := s.config.Engine.Tenants.DeleteTenant(x.r.Context(), &x.call, x.params.ByName("tenant"), tenants.TenantDeletion{
		Reason: in.Reason, WaitDays: in.WaitDays,
	})
	if err == nil && waiting != nil {
		return x.respondPendingApproval(waiting)
	}
	return respondAs(x, wireTenant)(tenant, err)
}

func (s *Server) restoreTenant(x *exchange) error {
	return respondAs(x, wireTenant)(s.config.Engine.Tenants.RestoreTenant(x.r.Context(), &x.call, x.params.ByName("tenant")))
}
