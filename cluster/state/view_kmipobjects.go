package state

import (
	"iter"

	"cryptoserve/engine/record/entity"
)

// KMIPObject returns the KMIP object with the given identifier from any store, even if it is a tombstone, or nil.
func (t *TenantView) KMIPObject(id string) *entity.Secret {
	for store := range t.SecretStoresIn(entity.Span{}) {
		if s := kmipObjectOf(t.view.txn, t.secretRef(store.Name, id)); s != nil {
			return s
		}
	}
	return nil
}

// KMIPObjectsNamed iterates over the objects of a store that have the given name and are not destroyed.
func (t *TenantView) KMIPObjectsNamed(store, name string) iter.Seq[*entity.Secret] {
	return kmipObjectsNamed(t.view.txn, t.id, store, name)
}

// DestroyedKMIPObjectsNamed is like KMIPObjectsNamed for the objects that await erasure.
func (t *TenantView) DestroyedKMIPObjectsNamed(store, name string) iter.Seq[*entity.Secret] {
	return scanObjectNames(t.view.txn, indexFormerName, t.id, store, name)
}

// KMIPObjectCount returns the number of a store's objects that have not been erased.
func (t *TenantView) KMIPObjectCount(store string) int {
	if t.SecretStore(store) == nil { // an empty name would select the total of the tenant
		return 0
	}
	return countRecords(t.view.txn, countKMIPObjects, t.id, store)
}

// KMIPNameHolder returns the object that keeps the KMIP object with the given identifier from having an exclusive name,
// or nil.
func (t *TenantView) KMIPNameHolder(id, name string) *entity.Secret {
	s := t.KMIPObject(id)
	if s == nil {
		return nil
	}
	return nameHolder(t.view.txn, s, entity.ObjectName{Value: name})
}
