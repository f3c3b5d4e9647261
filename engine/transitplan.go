package engine

import (
	"errors"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/usecase"
)

// ErrNoTransitKey means that the caller has a grant for the name, but no key has that name.
var ErrNoTransitKey = fault.New(fault.NotFound, "engine.transit", "key not found; create it first")

// authorizeTransit is like authorize for a transit key, which is a context's own key or a named key.
func (e *Engine) authorizeTransit(c *usecase.Call, action rbac.Action, name string) (*plan, error) {
	if c.Subject == nil {
		return nil, usecase.ErrNotAuthenticated
	}
	lease := e.store.Lease() // the lease covers only state that is read after it
	p, err := e.transitPlanFor(c, action, name)
	if err := e.base.CheckLease(c, lease, p.strict(), err); err != nil {
		return nil, err
	}
	return p, nil
}

func (e *Engine) transitPlanFor(c *usecase.Call, action rbac.Action, name string) (*plan, error) {
	p, err := e.planFor(c, action, name)
	if err == nil && p.context.Transit != nil && p.context.Transit.Type.Symmetric() && !p.context.TransitDeleted() {
		return p, nil // the common case needs no further lookup
	}
	view := e.store.View()
	tenant := view.Tenant(c.Subject.Tenant)
	key := findTransitKey(tenant, name)
	missing := errors.Is(err, fault.NotFound)
	if key.Context == nil && missing {
		return nil, ErrNoTransitKey
	}
	if key.Context == nil || c.Subject.Kind != rbac.KindApplication {
		return p, err
	}
	app, appErr := usecase.CurrentApplication(view, tenant, c.Subject)
	switch {
	case appErr != nil:
		return nil, appErr
	case !rbac.ApplicationMay(c.Subject, app, action, key.Context.Name):
		return nil, deniedInContext(c.Subject, action, name) // the same error as for a missing key
	case key.Context.TransitDeleted():
		return nil, ErrNoTransitKey
	case key.NamedKey != nil:
		return e.keyPlanFor(c, action.OnNamedKey(), name)
	case missing: // the key was created between the two lookups
		return e.planFor(c, action, name)
	default:
		return p, err
	}
}

// transitKey returns the key that p authorizes.
func (p *plan) transitKey() TransitKey { return TransitKey{Context: p.context, NamedKey: p.namedKey} }

// unsupportedByKey returns the error for an operation that the key's type does not support.
func unsupportedByKey(p *plan, operation, fix string) error {
	return fault.New(fault.Conflict, "engine.transit",
		"this "+string(p.transitKey().Algorithm())+" key does not support "+operation+"; "+fix)
}
