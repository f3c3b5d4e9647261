package tenants

import (
	"context"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/users"
	"cryptoserve/engine/usecase"
)

// ListedTenant is a tenant with the state that decides which operations apply to it.
type ListedTenant struct {
	Record   *entity.Tenant
	HasOwner bool
	// Deletion is a pending request to delete the tenant, or nil.
	Deletion *entity.Approval
	// OwnDeletion is set if the caller is the requester of Deletion.
	OwnDeletion bool
}

// Tenants lists all tenants, sorted by ID. The returned records do not include any tenant's users, keys or other
// contents.
func (s *Service) Tenants(_ context.Context, c *usecase.Call, part usecase.Range) (usecase.List[ListedTenant], error) {
	return usecase.ListRecords(s.base, c, rbac.ListTenants, func(view usecase.View, _ usecase.TenantView) usecase.List[ListedTenant] {
		records := usecase.ListOf(view.TenantsIn(usecase.Range{After: part.After}),
			func(t *entity.Tenant) string { return usecase.IDCursor(t.ID, t.Name, part.Prefix) })

		return usecase.MapList(records, func(t *entity.Tenant) ListedTenant {
			tenant := view.Tenant(t.ID)
			deletion, own := s.pendingDeletion(tenant, c.Subject.ID)
			return ListedTenant{Record: t, HasOwner: users.HasOwner(tenant), Deletion: deletion, OwnDeletion: own}
		})
	})
}

// pendingDeletion returns a pending request to delete a tenant, or nil. It prefers a request of the given user.
func (s *Service) pendingDeletion(tenant usecase.TenantView, user string) (found *entity.Approval, own bool) {
	now := s.now().UnixMilli()
	for a := range tenant.ApprovalsIn(usecase.Range{}) {
		pending := a.State == entity.ApprovalPending && a.ExpiresAt > now
		if a.Act != entity.ActionDeleteTenant || !pending {
			continue
		}

		if a.Requester == user {
			return a, true
		}
		found = a
	}
	return found, false
}
