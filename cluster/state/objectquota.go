package state

import (
	"fmt"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/directory"
)

// These take the place of a table name in the record counts of KMIP objects, and the store that of the creator.
const (
	countKMIPObjects    = "kmipobjects"
	countKMIPBytes      = "kmipbytes"
	countKMIPTombstones = "kmiptombstones"
)

// objectUsage is an amount of KMIP object storage. Destroyed objects count until they are erased.
type objectUsage struct{ objects, bytes int }

// The quotas for KMIP objects, which are separate from those for secrets. One store may use half of its tenant's quota,
// so that a client cannot lock out the others.
var (
	objectsPerCluster = objectUsage{objects: 1_000_000, bytes: 1 << 30}
	objectsPerTenant  = objectUsage{objects: 250_000, bytes: 256 << 20}
	objectsPerStore   = objectUsage{objects: 125_000, bytes: 128 << 20}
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
func objectBytes(s *directory.Secret) int {
	n := listBytes(s.Object)
	for i := range s.Locks {
		n += listBytes(s.Locks[i].Lists())
	}
	return n
}

func listBytes(o *directory.Object) int {
	return o.ListBytes() + listEntryBytes*(len(o.Names)+len(o.Links)+len(o.Attributes))
}

// adjustObjectCounts is the part of countSecret for KMIP objects. It returns false for any other record.
func adjustObjectCounts(txn *memdb.Txn, record any, by int) bool {
	if v, ok := record.(*directory.SecretVersion); ok && v.KMIP {
		addToCounts(txn, countKMIPBytes, v.Tenant, v.Store, by*v.Size)
		return true
	}
	s, ok := record.(*directory.Secret)
	switch {
	case !ok || s.Object == nil:
		return false
	case s.Object.Erased:
		addToCounts(txn, countKMIPTombstones, s.Tenant, "", by)
	default:
		addToCounts(txn, countKMIPObjects, s.Tenant, s.Store, by)
		addToCounts(txn, countKMIPBytes, s.Tenant, s.Store, by*objectBytes(s))
	}
	return true
}

// checkObjectQuota rejects a write that would grow the objects of the store, the tenant or the cluster beyond a quota.
func checkObjectQuota(txn *memdb.Txn, in directory.SecretRef, objects, bytes int) command.Outcome {
	for _, scope := range []struct {
		name, tenant, store string
		limit               objectUsage
	}{
		{"store", in.Tenant, in.Store, objectsPerStore}, {"tenant", in.Tenant, "", objectsPerTenant}, {"cluster", "", "", objectsPerCluster},
	} {
		for _, q := range []struct {
			count, unit   string
			growth, limit int
		}{
			{countKMIPObjects, "objects", objects, scope.limit.objects}, {countKMIPBytes, "bytes", bytes, scope.limit.bytes},
		} {
			if q.growth > 0 && countRecords(txn, q.count, scope.tenant, scope.store)+q.growth > q.limit {
				out := rejection(fault.Conflict, fmt.Sprintf("the %s has reached its KMIP quota of %d %s", scope.name, q.limit, q.unit))
				out.Cause = command.CauseQuota
				return out
			}
		}
	}
	return accepted
}

func tooManyTombstones(txn *memdb.Txn, tenant string) bool {
	return countRecords(txn, countKMIPTombstones, tenant, "") > tombstonesPerTenant ||
		countRecords(txn, countKMIPTombstones, "", "") > tombstonesPerCluster
}
