package state

import (
	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/entity"
)

// countStoreBytes takes the place of a table name in the record counts that hold the size of a store's values, and the
// store that of the creator.
const countStoreBytes = "storebytes"

func countSecretVersion(txn *memdb.Txn, table string, record any, by int) {
	countSecret(txn, table, record, by)
	if v := record.(*entity.SecretVersion); !v.KMIP {
		openCountBatch(txn).add(txn, countStoreBytes, v.Tenant, v.Store, by*v.Size)
	}
}

func removedKey(s *entity.Secret) []string {
	if !s.Removed {
		return notIndexed
	}
	return []string{s.Tenant, s.Store}
}

// SecretStoreUsage returns the number of a store's secrets that are not removed, and the number and size of its versions.
func (t *TenantView) SecretStoreUsage(store string) (secrets, versions, bytes int) {
	count := func(table, index string) int { return countKeys(t.view.txn, table, index, "", t.id, store) }
	secrets = count(tableSecrets, indexID) - count(tableSecrets, indexRemoved)
	versions = count(tableSecretVersions, indexID)
	bytes = countRecords(t.view.txn, countStoreBytes, t.id, store)
	return secrets, versions, bytes
}
