package state

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/entity"
)

// A restore brings a deleted application back from a backup, whose key or certificate may have been replaced before the
// deletion. The state therefore remembers the last ones, and a restore removes any that it cannot match.

const (
	// lastKeysPrefix starts the deletedRecord.Version of such a record, and is followed by the application's ID.
	lastKeysPrefix = "@"
	// maxRecentDeletions is the number of records with one prefix that a tenant keeps.
	maxRecentDeletions = 1000
)

// ownKeysDigest identifies an application's self-managed key and its certificate. It is zero if it has neither.
func ownKeysDigest(a *entity.Application) (digest [32]byte) {
	key := a.PublicKey
	if len(a.SealedKey) > 0 {
		key = nil
	}

	if len(key)+len(a.Certificate) == 0 {
		return digest
	}
	return sha256.Sum256(fmt.Appendf(nil, "%x %x", key, a.Certificate))
}

// rememberLastKeys records the key and certificate of an application that is being deleted.
func rememberLastKeys(txn *memdb.Txn, a *entity.Application) {
	if !since5(txn) {
		return
	}

	next := &deletedRecord{Tenant: a.Tenant, Version: lastKeysPrefix + a.ID, Keys: ownKeysDigest(a)}
	if old := first[deletedRecord](txn, tableDeleted, indexID, a.Tenant, next.Version); old != nil {
		drop(txn, tableDeleted, old)
	}

	neverHadKeys := next.Keys == [32]byte{} && a.Rekeyed.IsZero()
	if neverHadKeys {
		return
	}
	putRecentDeletion(txn, lastKeysPrefix, next)
}

// putRecentDeletion stores a record as the tenant's latest one with a prefix, and drops the oldest ones over the limit.
func putRecentDeletion(txn *memdb.Txn, prefix string, next *deletedRecord) {
	others := recentDeletions(txn, next.Tenant, prefix)
	slices.SortStableFunc(others, func(a, b *deletedRecord) int { return cmp.Compare(b.At, a.At) })

	for i, o := range others {
		next.At = max(next.At, o.At+1)
		if i >= maxRecentDeletions-1 {
			drop(txn, tableDeleted, o)
		}
	}

	put(txn, tableDeleted, next)
}

func recentDeletions(txn *memdb.Txn, tenant, prefix string) (list []*deletedRecord) {
	found, err := txn.LowerBound(tableDeleted, indexID, tenant, prefix)
	if err != nil {
		panic(fmt.Sprintf("cluster: seek in %s: %v", tableDeleted, err)) // the schema is fixed
	}

	for {
		r, more := found.Next().(*deletedRecord)
		if !more || r.Tenant != tenant || !strings.HasPrefix(r.Version, prefix) {
			return list
		}
		list = append(list, r)
	}
}
