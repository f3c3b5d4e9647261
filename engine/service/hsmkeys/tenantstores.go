package hsmkeys

import "cryptoserve/engine/record/entity"

// StoreKinds reports which kinds of stores a tenant has.
type StoreKinds struct{ KeyValue, KMIP, HSM bool }

// StoreKinds returns the kinds of a tenant's stores on this node. It does not authorize the caller, who must belong to
// the tenant.
func (s *Service) StoreKinds(t *entity.Tenant) (has StoreKinds) {
	for store := range s.store.View().Tenant(t.ID).SecretStoresIn(entity.Span{}) {
		has.KMIP, has.KeyValue = has.KMIP || store.KMIP, has.KeyValue || !store.KMIP
		if has.KMIP && has.KeyValue {
			break
		}
	}
	for name := range s.stores.byName {
		has.HSM = has.HSM || s.stores.allows(name, t.Name)
	}
	return has
}
