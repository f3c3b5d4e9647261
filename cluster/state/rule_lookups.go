package state

import (
	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// contextOfVersion returns the context that v belongs to, or nil.
func contextOfVersion(txn *memdb.Txn, v *keys.Version) *entity.Context {
	return first[entity.Context](txn, tableContexts, indexID, v.Tenant, v.Context)
}

// keptConvergent reports whether v is a replaced version that still computes its context's convergent ciphertexts.
func keptConvergent(txn *memdb.Txn, v *keys.Version) bool {
	c := contextOfVersion(txn, v)
	return v.TransitFormat && c.Convergent() && c.UsesKept(v)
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
