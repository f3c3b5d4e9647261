package state

import (
	"encoding/binary"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/entity"
)

// recordCount is the number of records in a table: in total, per tenant or per creator. Counts are derived data and are
// excluded from snapshots and digests. A count of zero is not stored.
type recordCount struct {
	table, tenant, creator string
	n                      int
	// batch is set only in the record without a table, which exists while batchCounts is in effect.
	batch *countBatch
}

// countBatch holds the amounts that are not yet added to the counts, by table, tenant and creator.
type countBatch map[[3]string]int

const (
	tableRecordCounts = "tallies"
	// indexLargest orders the counts of one table and group from the largest to the smallest.
	indexLargest  = "largest"
	groupTenants  = "tenants"
	groupCreators = "creators"
)

var recordCountIndexes = map[string]*memdb.IndexSchema{
	indexID: {Unique: true, Indexer: indexer[recordCount]{parts: func(t *recordCount) []string {
		return []string{t.table, t.tenant, t.creator}
	}}},
	indexLargest: {Indexer: indexer[recordCount]{optional: true, parts: largestCountKey}},
}

// largestCountKey is the key of a count in indexLargest.
func largestCountKey(t *recordCount) []string {
	group := groupCreators
	switch {
	case t.table == countLoginNetworks:
		group = t.tenant
	case t.tenant == "":
		return []string{""}
	case t.creator == "":
		group = groupTenants
	}

	return []string{t.table, group, signedKey(-int64(t.n))}
}

// signedKey encodes a number as the last part of an index key, so that the keys sort numerically.
func signedKey(n int64) string {
	var b [8]byte
	binary.BigEndian.PutUint64(b[:], uint64(n)^(1<<63)) // #nosec G115 -- flipping the sign bit preserves the order
	return string(b[:])
}

// adjustRecordCounts adds the given amount to the quota counts of the cluster, the record's tenant and the record's
// creator.
func adjustRecordCounts(txn *memdb.Txn, table string, record any, by int) {
	switch t := tablesByName[table]; {
	case t.quota == nil:
	case t.quota.count != nil:
		t.quota.count(txn, table, record, by)
	default:
		tenant, creator := t.ownerOf(record)
		if entity.DefaultQuota(t.quota.noun, entity.PerTenant) == 0 {
			tenant = ""
		}
		if creator != "" && entity.DefaultQuota(t.quota.noun, entity.PerDeveloper) == 0 {
			creator = ""
		}

		addToCounts(txn, table, tenant, creator, by)
	}
}

func addToCounts(txn *memdb.Txn, table, tenant, creator string, by int) {
	batch := openCountBatch(txn)
	batch.add(txn, table, "", "", by)
	if tenant != "" {
		batch.add(txn, table, tenant, "", by)
	}
	if creator != "" {
		batch.add(txn, table, tenant, creator, by)
	}
}

// add changes one count: when the batch is flushed, or immediately if b is nil.
func (b countBatch) add(txn *memdb.Txn, table, tenant, creator string, by int) {
	if b != nil {
		b[[3]string{table, tenant, creator}] += by
	} else {
		storeCount(txn, table, tenant, creator, by)
	}
}

func storeCount(txn *memdb.Txn, table, tenant, creator string, by int) {
	if by == 0 {
		return
	}

	n := countRecords(txn, table, tenant, creator) + by
	next := &recordCount{table: table, tenant: tenant, creator: creator, n: n}
	if next.n == 0 {
		remove(txn, tableRecordCounts, next)
	} else {
		insert(txn, tableRecordCounts, next)
	}
}

func countRecords(txn *memdb.Txn, table, tenant, creator string) int {
	if t := first[recordCount](txn, tableRecordCounts, indexID, table, tenant, creator); t != nil {
		return t.n
	}
	return 0
}

// batchCounts collects the changes of the counts in a map, which speeds up loading many records. Call flush before
// reading a count or committing txn. If batches are nested, the outermost one stores the totals.
func batchCounts(txn *memdb.Txn) (flush func()) {
	if openCountBatch(txn) != nil {
		return func() {}
	}

	open := &recordCount{batch: &countBatch{}}
	insert(txn, tableRecordCounts, open)

	return func() {
		remove(txn, tableRecordCounts, open)
		for key, by := range *open.batch { // the order does not affect the result
			storeCount(txn, key[0], key[1], key[2], by)
		}
	}
}

var countBatchKey = []any{"", "", ""}

// openCountBatch returns the batch in effect, or nil.
func openCountBatch(txn *memdb.Txn) countBatch {
	if open := first[recordCount](txn, tableRecordCounts, indexID, countBatchKey...); open != nil {
		return *open.batch
	}
	return nil
}
