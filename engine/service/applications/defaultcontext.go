package applications

import (
	"context"
	"slices"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/classify"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

// CreateDefaultContext creates the built-in, self-service context "default" in the caller's tenant.
type CreateDefaultContext func(context.Context, *usecase.Call) error

// prepareGrants calls checkGrants, and creates a new tenant's context "default" if valid grants name it. The context is
// not created with the tenant, because provisioning scripts expect a new tenant to be empty.
func (s *Service) prepareGrants(ctx context.Context, c *usecase.Call, user *entity.User, grants, before []entity.Grant) error {
	tenant, create := s.store.View().Tenant(c.Tenant()), false
	err := checkGrants(func(name string) *entity.Context {
		if name == classify.DefaultName && mayCreateDefault(tenant) {
			create = true
			return &entity.Context{Name: name, SelfService: true}
		}
		return tenant.Context(name)
	}, user, grants, before)
	if err != nil || !create {
		return err
	}
	if err := s.base.CheckImplicit(entity.NameOfKey(c.Tenant(), classify.DefaultName)); err != nil {
		return err
	}
	err = s.createDefault(ctx, c)
	tenant = s.store.View().Tenant(c.Tenant())
	if fault.Of(err) == fault.Conflict && tenant.Context(classify.DefaultName) != nil {
		return checkGrants(tenant.Context, user, grants, before) // created concurrently, possibly with other settings
	}
	return err
}

// mayCreateDefault reports whether the name "default" is unclaimed. In the transit API, the context would hide a named
// key, or stand in for a key that an application is allowed to create.
func mayCreateDefault(tenant usecase.TenantView) bool {
	const name = classify.DefaultName
	if t := tenant.Record(); t == nil || !t.DefaultPending || tenant.Context(name) != nil || tenant.NamedKey(name) != nil {
		return false
	}
	return !slices.ContainsFunc(tenant.ContextGrantees(name), func(a *entity.Application) bool {
		return slices.ContainsFunc(a.PrefixGrants, func(g entity.PrefixGrant) bool { return g.Manage && g.Covers(name) })
	})
}
