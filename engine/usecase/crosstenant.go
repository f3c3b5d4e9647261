package usecase

import (
	"errors"
	"sync"

	"cryptoserve/engine/audit"
)

// A tenant sees every operation on its resources. An operator or auditor acts from their own tenant, which gets the
// operation's audit records, so the affected tenant gets a copy of them.

// affected identifies the other tenants that the current operation of a call changes.
type affected struct {
	tenant string
	all    bool
	// resource, if set, replaces the record's resource in the copy.
	resource string
	// started is set once the operation has begun. Previews and requests that were rejected before are not copied.
	started bool
}

// Affect makes the operation's audit records appear in the log of the given tenant as well. It does nothing for the
// caller's own tenant or an empty one. Call it after Begin.
func (c *Call) Affect(tenant string) { c.affected.tenant = tenant }

// AffectAs is like Affect, but gives the copy its own resource, which may hold names that only that tenant may see.
func (c *Call) AffectAs(tenant, resource string) {
	c.affected.tenant, c.affected.resource = tenant, resource
}

// AffectAll is like Affect for every tenant.
func (c *Call) AffectAll() { c.affected.all = true }

// copyToAffected appends a copy of r for each other tenant that the operation affects.
func (b *Base) copyToAffected(c *Call, r *audit.Record) error {
	a := &c.affected
	if a.started = a.started || r.Result == audit.Started; !a.started || a.tenant == "" && !a.all {
		return nil
	}
	tenants := []string{a.tenant}
	if a.all {
		tenants = nil
		for _, t := range b.Store.View().Tenants() {
			tenants = append(tenants, t.ID)
		}
	}
	errs, panics := make([]error, len(tenants)), make([]any, len(tenants))
	var appends sync.WaitGroup // concurrent appends share a disk sync
	for i, tenant := range tenants {
		if tenant == r.Tenant {
			continue
		}
		copied := *r
		copied.Tenant, copied.Kind = tenant, audit.ExternalUserKind
		copied.Changes = nil // the tenant gets its values from attachChanges
		if a.resource != "" {
			copied.Resource = a.resource
		}
		appends.Go(func() {
			defer func() { panics[i] = recover() }()
			_, errs[i] = b.appendCopy(&copied)
		})
	}
	appends.Wait()
	for _, p := range panics {
		if p != nil {
			panic(p) // in the request's goroutine, so that it fails the request and not the process
		}
	}
	return errors.Join(errs...)
}
