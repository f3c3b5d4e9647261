package state

import (
	"encoding/binary"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

// recordCount is the number of records in a table: in total, per tenant or per creator. Counts are derived data and are
// excluded from snapshots and digests. A count of zero is not stored.
type recordCount struct {
	table, tenant, creator string
	n                      int
}

// countBatch holds the counts that a batch has read or changed, by table, tenant and creator.
type countBatch map[[3]string]batchedCount

// batchedCount is a stored count and the amount that is not yet added to it.
type batchedCount struct{ stored, pending int }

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
	key := [3]string{table, tenant, creator}
	count := b.load(txn, key)
	count.pending += by

	if b != nil {
		b[key] = count
	} else {
		storeCount(txn, key, count)
	}
}

// load returns a count. Unless b is nil, it reads the table only once for each key.
func (b countBatch) load(txn *memdb.Txn, key [3]string) batchedCount {
	count, loaded := b[key]
	if loaded {
		return count
	}

	if t := first[recordCount](txn, tableRecordCounts, indexID, key[0], key[1], key[2]); t != nil {
		count.stored = t.n
	}
	if b != nil {
		b[key] = count
	}
	return count
}

func storeCount(txn *memdb.Txn, key [3]string, count batchedCount) {
	if count.pending == 0 {
		return
	}

	next := &recordCount{table: key[0], tenant: key[1], creator: key[2], n: count.stored + count.pending}
	if next.n == 0 {
		remove(txn, tableRecordCounts, next)
	} else {
		insert(txn, tableRecordCounts, next)
	}
}

func countRecords(txn *memdb.Txn, table, tenant, creator string) int {
	count := openCountBatch(txn).load(txn, [3]string{table, tenant, creator})
	return count.stored + count.pending
}

// batchCounts collects the changes of the counts in a map, which speeds up writing many records. Only countRecords sees
// them, so call flush before reading a count in another way or committing txn. If batches are nested, the outermost one
// stores the totals.
func batchCounts(txn *memdb.Txn) (flush func()) {
	if openCountBatch(txn) != nil {
		return func() {}
	}

	txn.Scratch = countBatch{}
	return func() { FlushCounts(txn) }
}

// DeferCounts lets consecutive secret writes and transit key creations store each record count once, with the same
// results. A caller that uses it must pass every command of txn, unwrapped, before applying that command, and must call
// FlushCounts before committing.
func DeferCounts(txn *memdb.Txn, next command.Command) {
	switch next.(type) {
	case command.PutSecret, command.CreateTransitKey: // their rules read counts only through countRecords
		batchCounts(txn)
	default:
		FlushCounts(txn)
	}
}

// FlushCounts stores the deferred record counts, if there are any.
func FlushCounts(txn *memdb.Txn) {
	for key, count := range openCountBatch(txn) { // the order does not affect the result
		storeCount(txn, key, count)
	}
	txn.Scratch = nil
}

// openCountBatch returns the batch in effect, or nil.
func openCountBatch(txn *memdb.Txn) countBatch {
	batch, _ := txn.Scratch.(countBatch)
	return batch
}
