package engine

import (
	"context"
	"slices"

	"cryptoserve/engine/access/quota"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/usecase"
)

// errNoStore is the same for a store that does not exist and for one that the tenant may not use.
var errNoStore = fault.New(fault.NotFound, opAdopt, "key store not found; run 'cryptoserve key stores' to list the "+
	"stores that the tenant may use")

// storeTenant returns the tenant on whose behalf a user accesses key stores. ref is a tenant's name or ID, or empty for
// the user's own tenant. Only users who may adopt keys can name another tenant.
func (e *Engine) storeTenant(c *usecase.Call, user *entity.User, ref string) (*entity.Tenant, error) {
	view := e.store.View()
	t := view.Tenant(c.Tenant()).Record()
	if t != nil && ref != "" && ref != t.ID && ref != t.Name {
		if user == nil || !rbac.UserMay(user.Roles, rbac.AdoptKey) {
			return nil, fault.New(fault.Forbidden, opAdopt, "only an operator can specify another tenant")
		}
		t = usecase.FindTenant(view, ref)
	}
	if t == nil {
		return nil, usecase.ErrNoTenant
	}
	return t, nil
}

// readStores authorizes and audits a read of a tenant's key stores.
func readStores[T any](
	e *Engine, c *usecase.Call, action rbac.Action, resource, tenant string, read func(*entity.Tenant) (T, error),
) (out T, err error) {
	r := c.Begin(action)
	r.Resource = resource
	var t *entity.Tenant
	user, err := e.base.AuthorizeUser(c, action)
	if err == nil {
		t, err = e.storeTenant(c, user, tenant)
	}
	if err == nil {
		if out, err = read(t); err == nil {
			c.KeepName(resource) // a key store, which only the node's configuration lists
		}
	}
	if err == nil { // the read lease may have expired while the store was called
		err = e.base.RecheckUser(c, action)
	}
	if err := e.base.Finish(c, &r, err); err != nil {
		var none T
		return none, err
	}
	return out, nil
}

// Stores lists the key stores that a tenant may use, with their state on this node. An empty tenant selects the
// caller's.
func (e *Engine) Stores(_ context.Context, c *usecase.Call, tenant string) ([]StoreStatus, error) {
	return readStores(e, c, rbac.ListStores, "", tenant, func(t *entity.Tenant) (list []StoreStatus, _ error) {
		for _, s := range e.stores.status() {
			if slices.Contains(s.Tenants, t.Name) {
				list = append(list, StoreStatus{Name: s.Name, Err: s.Err}) // does not reveal the other tenants
			}
		}
		return list, nil
	})
}

// DiscoveredKey is a key pair in a key store.
type DiscoveredKey struct {
	keys.StoreKey

	AdoptedAs []string // the tenant's named keys that refer to the key pair
}

// DiscoverKeys lists the key pairs in a key store that a tenant may use. An empty tenant selects the caller's.
func (e *Engine) DiscoverKeys(ctx context.Context, c *usecase.Call, tenant, store string) ([]DiscoveredKey, error) {
	return readStores(e, c, rbac.DiscoverKeys, store, tenant, func(t *entity.Tenant) ([]DiscoveredKey, error) {
		if !e.stores.allows(store, t.Name) {
			return nil, errNoStore
		}
		found, err := callStore(quota.WithCaller(ctx, c.Caller()), e.stores, store, func() ([]keys.StoreKey, error) {
			return e.stores.List(ctx, store)
		})
		if err != nil {
			return nil, err
		}
		adopted := map[string][]string{} // key names by public key
		visible := e.base.NameFilter(c)(t.ID)
		for _, v := range e.store.View().Tenant(t.ID).AdoptedVersions() {
			k, spki, err := e.locateAdopted(t.Name, v)
			name := entity.Withheld
			if visible {
				name = v.KeyName
			}
			if err == nil && k.Store == store && !slices.Contains(adopted[string(spki)], name) {
				adopted[string(spki)] = append(adopted[string(spki)], name)
			}
		}
		list := make([]DiscoveredKey, 0, len(found))
		for _, k := range found {
			list = append(list, DiscoveredKey{k, adopted[string(k.Public)]})
		}
		return list, nil
	})
}
