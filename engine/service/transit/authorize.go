package transit

import (
	"errors"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/internal/keyref"
	"cryptoserve/engine/material/keyuse"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

// ErrNoKey means that the caller has a grant for the name, but no key has that name.
var ErrNoKey = fault.New(fault.NotFound, "engine.transit", "key not found; create it first")

var errKeyMayBeLost = fault.Wrap(fault.NotFound, "engine.transit", "key not found; do not create it, because it may "+
	"exist in a backup that has not been restored; ask an operator to run 'cryptoserve status'", ErrNoKey)

// explainMissing replaces the advice of ErrNoKey if a recovery may have lost the key.
func (s *Service) explainMissing(c *usecase.Call, name string, err error) error {
	if errors.Is(err, ErrNoKey) && s.base.CheckImplicit(entity.NameOfKey(c.Tenant(), name)) != nil {
		return errKeyMayBeLost
	}
	return err
}

// authorizeTransit is like KeyUse.Authorize for a transit key, which is a context's own key or a named key.
func (s *Service) authorizeTransit(c *usecase.Call, action rbac.Action, name string) (*keyuse.Plan, error) {
	if c.Subject == nil {
		return nil, usecase.ErrNotAuthenticated
	}
	lease := s.store.Lease() // the lease covers only state that is read after it
	p, err := s.transitPlanFor(c, action, name)
	if err := s.base.CheckLease(c, lease, p.Strict(), err); err != nil {
		return nil, s.explainMissing(c, name, err)
	}
	return p, nil
}

func (s *Service) transitPlanFor(c *usecase.Call, action rbac.Action, name string) (*keyuse.Plan, error) {
	p, err := s.keyUse.PlanFor(c, action, name)
	if err == nil && p.Context.Transit != nil && p.Context.Transit.Type.Symmetric() && !p.Context.TransitDeleted() {
		return p, nil // the common case needs no further lookup
	}
	view := s.store.View()
	tenant := view.Tenant(c.Subject.Tenant)
	key := keyref.FindTransitKey(tenant, name)
	missing := errors.Is(err, fault.NotFound)
	if key.Context == nil && missing {
		return nil, ErrNoKey
	}
	if key.Context == nil || c.Subject.Kind != rbac.KindApplication {
		return p, err
	}
	app, appErr := s.base.CurrentApplication(view, tenant, c.Subject)
	switch {
	case appErr != nil:
		return nil, appErr
	case !rbac.ApplicationMay(c.Subject, app, action, key.Context.Name):
		return nil, keyuse.DeniedInContext(c.Subject, action, name) // the same error as for a missing key
	case key.Context.TransitDeleted(): // see keyuse.Service.Attribute
		return nil, fault.Wrap(ErrNoKey.Kind, ErrNoKey.Op, ErrNoKey.Detail, ErrNoKey).ForKey(key.ActiveKey())
	case key.NamedKey != nil:
		return s.keyUse.KeyPlanFor(c, action.OnNamedKey(), name)
	case missing: // the key was created between the two lookups
		return s.keyUse.PlanFor(c, action, name)
	default:
		return p, err
	}
}

// unsupportedByKey returns the error for an operation that the key's type does not support.
func unsupportedByKey(p *keyuse.Plan, operation, fix string) error {
	return fault.New(fault.Conflict, "engine.transit",
		"this "+string(p.TransitKey().Algorithm())+" key does not support "+operation+"; "+fix)
}
