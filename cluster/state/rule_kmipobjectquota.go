package state

import (
	"fmt"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

// These take the place of a table name in the record counts of KMIP objects, and the store that of the creator.
const (
	countKMIPObjects    = "kmipobjects"
	countKMIPBytes      = "kmipbytes"
	countKMIPTombstones = "kmiptombstones"
)

// The limits on tombstones; see buryKMIPObject.
const (
	tombstonesPerCluster = 250_000
	tombstonesPerTenant  = 50_000
)

// listEntryBytes is charged for each name, link and attribute, so that many short ones cannot evade the quota.
const listEntryBytes = 32

// objectBytes returns the number of bytes that an object's metadata counts against the quotas. It omits the revocation
// message, so that a full store cannot prevent a revocation.
func objectBytes(s *entity.Secret) int {
	n := listBytes(s.KMIP)
	for i := range s.Locks {
		n += listBytes(s.Locks[i].Lists())
	}
	return n
}

func listBytes(o *entity.KMIPObject) int {
	return o.ListBytes() + listEntryBytes*(len(o.Names)+len(o.Links)+len(o.Attributes))
}

// adjustObjectCounts is the part of countSecret for KMIP objects. It returns false for any other record.
func adjustObjectCounts(txn *memdb.Txn, record any, by int) bool {
	if v, ok := record.(*entity.SecretVersion); ok && v.KMIP {
		addToCounts(txn, countKMIPBytes, v.Tenant, v.Store, by*v.Size)
		return true
	}

	s, ok := record.(*entity.Secret)
	switch {
	case !ok || s.KMIP == nil:
		return false
	case s.KMIP.Erased:
		addToCounts(txn, countKMIPTombstones, s.Tenant, "", by)
	default:
		addToCounts(txn, countKMIPObjects, s.Tenant, s.Store, by)
		addToCounts(txn, countKMIPBytes, s.Tenant, s.Store, by*objectBytes(s))
	}
	return true
}

// checkObjectQuota rejects a write that would grow the objects of the store, the tenant or the cluster beyond a quota.
// Destroyed objects count until they are erased.
func checkObjectQuota(txn *memdb.Txn, in entity.SecretRef, objects, bytes int) command.Outcome {
	scope, limit, unit := exceededQuota(txn, in.Tenant, entity.PerStore, in.Store, []quotaGrowth{
		{entity.QuotaKMIPObjects, "objects", objects},
		{entity.QuotaKMIPBytes, "bytes", bytes},
	})
	if scope == "" {
		return accepted
	}

	out := rejection(fault.Conflict, fmt.Sprintf("the %s has reached its KMIP quota of %d %s", scope, limit, unit))
	out.Cause = command.CauseQuota
	return out
}

func tooManyTombstones(txn *memdb.Txn, tenant string) bool {
	return countRecords(txn, countKMIPTombstones, tenant, "") > tombstonesPerTenant ||
		countRecords(txn, countKMIPTombstones, "", "") > tombstonesPerCluster
}
