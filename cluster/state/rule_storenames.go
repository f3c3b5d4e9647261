package state

import (
	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
)

var storeOverlaps = rejection(fault.Conflict, "one store's name cannot be a path prefix of another's; list the "+
	"secret stores and choose another name")

// overlappingStore returns another store whose name is above or under that of s, or nil.
func overlappingStore(txn *memdb.Txn, s *entity.SecretStore) *entity.SecretStore {
	for end, c := range s.Name {
		if c != '/' {
			continue
		}
		if above := secretStoreOf(txn, s.Tenant, s.Name[:end]); above != nil {
			return above
		}
	}

	nested := entity.Span{Prefix: s.Name + "/"}
	for under := range scan[entity.SecretStore](txn, tableSecretStores, indexID, nested, s.Tenant) {
		return under
	}
	return nil
}

// resolveStore corrects a reference that was split at its first slash, for a store with a nested name.
func resolveStore(txn *memdb.Txn, r entity.SecretRef) entity.SecretRef {
	r.Store, r.Path = entity.SplitSecretName(r.Name(), func(name string) *entity.SecretStore {
		return secretStoreOf(txn, r.Tenant, name)
	})
	return r
}
