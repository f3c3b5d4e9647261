package engine

import "cryptoserve/engine/record/entity"

// StoreKinds reports which kinds of stores a tenant has.
type StoreKinds struct{ KeyValue, KMIP, HSM bool }

// StoreKinds returns the kinds of a tenant's stores on this node. It does not authorize the caller, who must belong to
// the tenant.
func (e *Engine) StoreKinds(t *entity.Tenant) (has StoreKinds) {
	for s := range e.store.View().Tenant(t.ID).SecretStoresIn(entity.Span{}) {
		has.KMIP, has.KeyValue = has.KMIP || s.KMIP, has.KeyValue || !s.KMIP
		if has.KMIP && has.KeyValue {
			break
		}
	}
	for name := range e.stores.byName {
		has.HSM = has.HSM || e.stores.allows(name, t.Name)
	}
	return has
}
