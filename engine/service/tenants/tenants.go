package tenants

import (
	"context"
	"fmt"
	"net/mail"
	"time"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/users"
	"cryptoserve/engine/usecase"
)

// CreateInitialTenant creates a tenant without inviting an owner.
func (s *Service) CreateInitialTenant(ctx context.Context, c *usecase.Call, name string) (*entity.Tenant, error) {
	t := &entity.Tenant{ID: "tenant_" + usecase.RandomID(), Name: name, Status: entity.Enabled, CreatedAt: s.now().UnixMilli()}
	return t, s.base.ChangeResource(ctx, c, rbac.CreateTenant, t.ID, func() (command.Command, error) {
		return command.CreateTenant{Tenant: *t}, nil
	})
}

const day = 24 * time.Hour

// Lifetime of the first owner's invitation, and the default and maximum waiting periods for tenant deletion.
const (
	ownerInvitationLifetime = 7 * day
	defaultDeletionWait     = 30 * day
	maxDeletionWait         = 366 * day
)

var (
	errNoTenant  = usecase.ErrNoTenant
	errOwnTenant = fault.New(fault.Conflict, "engine.tenant",
		"you cannot disable or delete your own tenant; ask an operator from another tenant")
	errTenantName = fault.BadField("name", "must start with a lowercase letter and contain at most 64 lowercase "+
		"letters, digits and hyphens")
)

// OwnerInvitation describes the invitation for a tenant's first owner. Hash is the SHA-256 hash of the invitation code;
// only the caller knows the code itself.
type OwnerInvitation struct {
	Email string // may be empty
	Hash  [32]byte
}

// CreateTenant creates a tenant and invites its first owner. If the tenant is created but the invitation fails, the
// tenant remains, and InviteOwner can be used to retry the invitation.
func (s *Service) CreateTenant(
	ctx context.Context, c *usecase.Call, name string, invite OwnerInvitation,
) (*entity.Tenant, *entity.Invitation, error) {
	r := c.Begin(rbac.CreateTenant)
	var tenant *entity.Tenant
	var invitation *entity.Invitation
	err := s.base.ChangeAll(ctx, c, &r, rbac.CreateTenant, func(user *entity.User) ([]command.Command, error) {
		if !entity.ValidPlainName(name) {
			return nil, errTenantName
		}
		tenant = &entity.Tenant{
			ID: "tenant_" + usecase.RandomID(), Name: name, Status: entity.Enabled, CreatedAt: s.now().UnixMilli(),
			DefaultPending: true,
		}
		r.Resource = tenant.ID
		c.Affect(tenant.ID)
		var err error
		if invitation, err = s.ownerInvitation(user, tenant.ID, invite); err != nil {
			return nil, err
		}
		return []command.Command{command.CreateTenant{Tenant: *tenant}, command.CreateInvitation{Invitation: *invitation}}, nil
	})
	if err != nil {
		return nil, nil, err
	}
	return tenant, invitation, nil
}

// InviteOwner creates a new invitation for a tenant's first owner. It fails if the tenant already has an owner.
func (s *Service) InviteOwner(
	ctx context.Context, c *usecase.Call, ref string, invite OwnerInvitation,
) (*entity.Tenant, *entity.Invitation, error) {
	r := c.Begin(rbac.CreateTenant)
	r.Resource = ref
	var tenant *entity.Tenant
	var invitation *entity.Invitation
	err := s.base.ChangeAs(ctx, c, &r, rbac.CreateTenant, func(user *entity.User) (command.Command, error) {
		if tenant = s.findTenant(ref); tenant == nil {
			return nil, errNoTenant
		}
		r.Resource = tenant.ID
		c.Affect(tenant.ID)
		if users.HasOwner(s.store.View().Tenant(tenant.ID)) {
			return nil, fault.New(fault.Conflict, "engine.tenant", "the tenant already has an owner; ask that "+
				"owner to send the invitation")
		}
		var err error
		if invitation, err = s.ownerInvitation(user, tenant.ID, invite); err != nil {
			return nil, err
		}
		return command.CreateInvitation{Invitation: *invitation}, nil
	})
	if err != nil {
		return nil, nil, err
	}
	return tenant, invitation, nil
}

func (s *Service) ownerInvitation(user *entity.User, tenant string, invite OwnerInvitation) (*entity.Invitation, error) {
	if invite.Email != "" {
		address, err := mail.ParseAddress(invite.Email)
		if err != nil || address.Address != invite.Email || len(invite.Email) > entity.EmailMax {
			return nil, fault.BadField("owner_email", "must be an email address such as name@example.org")
		}
	}
	now := s.now()
	invitation := &entity.Invitation{
		ID: "invitation_" + usecase.RandomID(), Tenant: tenant, Hash: invite.Hash, Email: invite.Email,
		Roles: []entity.Role{entity.Owner}, CreatedAt: now.UnixMilli(),
		ExpiresAt: now.Add(ownerInvitationLifetime).UnixMilli(),
	}
	if user != nil {
		invitation.CreatedBy = user.ID
	}
	return invitation, nil
}

func (s *Service) findTenant(ref string) *entity.Tenant {
	return usecase.FindTenant(s.store.View(), ref)
}

// otherTenant looks up a tenant to disable or delete. It rejects the operator's own tenant, because the operator would
// be locked out and unable to undo the operation.
func (s *Service) otherTenant(c *usecase.Call, r *audit.Record, ref string) (*entity.Tenant, error) {
	tenant := s.findTenant(ref)
	if tenant == nil {
		return nil, errNoTenant
	}
	r.Resource = tenant.ID
	c.Affect(tenant.ID)
	if tenant.ID == c.Subject.Tenant {
		return nil, errOwnTenant
	}
	return tenant, nil
}

// SetTenantStatus disables or enables a tenant. Users and applications of a disabled tenant lose all access.
func (s *Service) SetTenantStatus(ctx context.Context, c *usecase.Call, ref string, status entity.Status) (*entity.Tenant, error) {
	action := rbac.DisableTenant
	if status == entity.Enabled {
		action = rbac.EnableTenant
	}
	r := c.Begin(action)
	r.Resource = ref
	var next entity.Tenant
	err := s.base.Change(ctx, c, &r, action, func() (command.Command, error) {
		tenant, err := s.otherTenant(c, &r, ref)
		if err != nil {
			return nil, err
		}
		next = *tenant
		next.Status = status
		return command.SetTenantStatus{Tenant: tenant.ID, Status: status}, nil
	})
	if err != nil {
		return nil, err
	}
	return &next, nil
}

// TenantDeletion holds the reason for deleting a tenant and the waiting period in days (default 30).
type TenantDeletion struct {
	Reason   string
	WaitDays *uint32
}

// DeleteTenant disables a tenant and deletes it with all its keys after a waiting period. If the tenant's settings
// require approval, DeleteTenant only creates an approval request and returns it.
func (s *Service) DeleteTenant(
	ctx context.Context, c *usecase.Call, ref string, in TenantDeletion,
) (*entity.Tenant, *entity.Approval, error) {
	r := c.Begin(rbac.DeleteTenant)
	r.Resource = ref
	var next entity.Tenant
	about := usecase.Approvable{Action: entity.ActionDeleteTenant, Reason: in.Reason}
	if tenant := s.findTenant(ref); tenant != nil {
		about.Tenant, about.Resource = tenant.ID, tenant.ID
	}
	waiting, err := s.base.ChangeWithApproval(ctx, c, &r, rbac.DeleteTenant, about, func(*entity.User) (command.Command, error) {
		tenant, err := s.otherTenant(c, &r, ref)
		if err != nil {
			return nil, err
		}
		wait, err := s.DeletionWait(tenant.EffectiveSettings(), in.WaitDays)
		if err != nil {
			return nil, err
		}
		if tenant.ID != about.Tenant { // the name now refers to another tenant
			return nil, errNoTenant
		}
		now := s.base.Clock().Start(wait).UnixMilli()
		next = *tenant
		next.Status, next.DeleteAt = entity.Disabled, now+wait.Milliseconds()
		return command.ScheduleTenantDeletion{Tenant: tenant.ID, At: now, Wait: wait.Milliseconds()}, nil
	})
	switch {
	case err != nil:
		return nil, nil, err
	case waiting != nil:
		return nil, waiting, nil
	}
	return &next, nil, nil
}

// DeletionWait returns the waiting period before a tenant is deleted. Deletion destroys the tenant's keys, so the
// period is at least the tenant's waiting period for key destruction.
func (s *Service) DeletionWait(tenantSettings *entity.Settings, days *uint32) (time.Duration, error) {
	minWait := max(0, s.deletionMinimum, time.Duration(tenantSettings.DestroyWait)*time.Millisecond)
	wait := max(defaultDeletionWait, minWait)
	if days != nil {
		wait = time.Duration(min(*days, uint32(maxDeletionWait/day)+1)) * day // capped so that the multiplication cannot overflow
	}
	if wait < minWait || wait > maxDeletionWait {
		return 0, fault.BadField("wait_days",
			fmt.Sprintf("must be between %d and %d", (minWait+day-1)/day, maxDeletionWait/day))
	}
	return wait, nil
}

// RestoreTenant cancels a scheduled deletion that is not yet due. The tenant stays disabled until SetTenantStatus
// enables it.
func (s *Service) RestoreTenant(ctx context.Context, c *usecase.Call, ref string) (*entity.Tenant, error) {
	r := c.Begin(rbac.RestoreTenant)
	r.Resource = ref
	var next entity.Tenant
	err := s.base.Change(ctx, c, &r, rbac.RestoreTenant, func() (command.Command, error) {
		tenant := s.findTenant(ref)
		if tenant == nil {
			return nil, errNoTenant
		}
		r.Resource = tenant.ID
		c.Affect(tenant.ID)
		next = *tenant
		next.DeleteAt = 0
		return command.ScheduleTenantDeletion{Tenant: tenant.ID, At: s.now().UnixMilli(), Cancel: true}, nil
	})
	if err != nil {
		return nil, err
	}
	return &next, nil
}

// IsTenant reports whether ref is the name or the ID of the tenant with the given ID.
func (s *Service) IsTenant(id, ref string) bool {
	tenant := usecase.FindTenant(s.store.View(), ref)
	return tenant != nil && tenant.ID == id
}
