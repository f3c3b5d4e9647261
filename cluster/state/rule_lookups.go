package state

import (
	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// keptForLookups reports whether v is a replaced version that still serves its context's lookups.
func keptForLookups(txn *memdb.Txn, v *keys.Version) bool {
	c := first[entity.Context](txn, tableContexts, indexID, v.Tenant, v.Context)
	return c != nil && c.LookupKey == v.ID
}

// alignLookups prepares two usage records of a version for merging. If only one of them tracks lookups, the result would
// otherwise lose the evidence in the other.
func alignLookups(txn *memdb.Txn, a, b keys.Usage) (_, _ keys.Usage) {
	if a.TracksLookups == b.TracksLookups {
		return a, b
	}

	tenant := (&View{txn: txn}).Tenant(a.Tenant)
	convergent := entity.IsConvergent(tenant, tenant.Version(a.Key))
	return a.WithLookups(convergent), b.WithLookups(convergent)
}
