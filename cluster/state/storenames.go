package state

import (
	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/directory"
)

var storeOverlaps = rejection(fault.Conflict, "one store's name cannot be a path prefix of another's; list the "+
	"secret stores and choose another name")

// overlappingStore returns another store whose name is above or under that of s, or nil.
func overlappingStore(txn *memdb.Txn, s *directory.SecretStore) *directory.SecretStore {
	for end, c := range s.Name {
		if c != '/' {
			continue
		}
		if above := secretStoreOf(txn, s.Tenant, s.Name[:end]); above != nil {
			return above
		}
	}
	for under := range scan[directory.SecretStore](txn, tableSecretStores, indexID, directory.Span{Prefix: s.Name + "/"}, s.Tenant) {
		return under
	}
	return nil
}

// resolveStore corrects a reference that was split at its first slash, for a store with a nested name.
func resolveStore(txn *memdb.Txn, r directory.SecretRef) directory.SecretRef {
	r.Store, r.Path = directory.SplitSecretName(r.Name(), func(name string) *directory.SecretStore {
		return secretStoreOf(txn, r.Tenant, name)
	})
	return r
}
