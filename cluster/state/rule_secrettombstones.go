package state

import (
	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/entity"
)

// The record of an erased secret is a tombstone, which tells a restore exactly which versions were erased. It counts toward
// no quota, so the oldest ones are evicted. The stamps and the store's PrunedThrough then take their place.

const (
	// indexErased orders a tenant's evictable tombstones by age.
	indexErased = "erased"
	// pathsPerTombstone is the ratio between the quota for paths and the number of tombstones that are kept.
	pathsPerTombstone = 5
)

func isSecretTombstone(s *entity.Secret) bool { return s.Removed && s.Erased }

// erasedKey omits the secrets from before protocol version 5. They have no stamps, and their number cannot grow.
func erasedKey(s *entity.Secret) []string {
	if !isSecretTombstone(s) || s.Stamps.Born.IsZero() {
		return notIndexed
	}
	return []string{s.Tenant, signedKey(s.CreatedAt)}
}

// markErased brings the Erased field of a removed secret up to date. A restore does not regard that as a change.
func markErased(txn *memdb.Txn, s *entity.Secret) {
	next := *s
	next.Erased = !hasSecretVersions(txn, s.SecretRef)
	if next.Erased != s.Erased {
		swap(txn, tableSecrets, s, &next)
	}
}

// releaseErasedPaths frees the quota of the secrets that were erased before protocol version 5. It runs once.
func releaseErasedPaths(txn *memdb.Txn) {
	defer batchCounts(txn)()
	for _, s := range all[entity.Secret](txn, tableSecrets, indexRemoved) {
		markErased(txn, s)
	}
}

// evictSecretTombstone drops a tenant's oldest tombstone if the tenant or the cluster has too many.
func evictSecretTombstone(txn *memdb.Txn, tenant string) {
	over := func(scope entity.QuotaScope, within ...any) bool {
		limit := clusterSettingsOf(txn).Quota(entity.QuotaSecretPaths, scope) / pathsPerTombstone
		return countKeys(txn, tableSecrets, indexErased, "", within...) > limit
	}

	s := first[entity.Secret](txn, tableSecrets, indexErased+"_prefix", tenant)
	tooMany := s != nil && (over(entity.PerTenant, tenant) || over(entity.PerCluster))
	switch {
	case !tooMany:
	case hasSecretVersions(txn, s.SecretRef): // a restore has added one
		markErased(txn, s)
	default:
		rememberImportedSecret(txn, s)
		drop(txn, tableSecrets, s)
		amend(txn, tableSecretStores, secretStoreOf(txn, tenant, s.Store), func(n *entity.SecretStore) {
			n.PrunedThrough = max(n.PrunedThrough, s.CreatedAt)
		})
	}
}
