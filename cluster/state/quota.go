package state

import (
	"cmp"
	"fmt"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/directory"
)

// maxVersions is the maximum number of versions that a key can have since its creation or the latest recovery.
const maxVersions = 100_000

// quota limits the number of records in one table. If a table is already above the limit, its records can still be used
// and deleted.
type quota struct {
	noun                  string // plural; part of the rejection texts, so it must not change
	perCluster, perTenant int
	// perCreator limits the number of existing records created by one user; 0 means unlimited. Administrators and
	// owners are exempt.
	perCreator int
	// count replaces the fields above for records that checkQuota does not limit, such as those that are also limited by
	// size. It only updates the record counts.
	count func(txn *memdb.Txn, table string, record any, by int)
}

// recordCount is the number of records in a table: in total, per tenant or per creator. Counts are derived data and are
// excluded from snapshots and digests.
type recordCount struct {
	table, tenant, creator string
	n                      int
}

const tableRecordCounts = "tallies"

var recordCountIndexes = map[string]*memdb.IndexSchema{
	indexID: {Unique: true, Indexer: indexer[recordCount]{parts: func(t *recordCount) []string {
		return []string{t.table, t.tenant, t.creator}
	}}},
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
		if t.quota.perTenant == 0 {
			tenant = ""
		}
		if t.quota.perCreator == 0 {
			creator = ""
		}
		addToCounts(txn, table, tenant, creator, by)
	}
}

func addToCounts(txn *memdb.Txn, table, tenant, creator string, by int) {
	counts := []*recordCount{{table: table}}
	if tenant != "" {
		counts = append(counts, &recordCount{table: table, tenant: tenant})
	}
	if creator != "" {
		counts = append(counts, &recordCount{table: table, tenant: tenant, creator: creator})
	}
	for _, t := range counts { // read all counts before writing; interleaving makes memdb copy more
		t.n = countRecords(txn, t.table, t.tenant, t.creator) + by
	}
	for _, t := range counts {
		if err := txn.Insert(tableRecordCounts, t); err != nil {
			panic(fmt.Sprintf("cluster: count a record of %s: %v", table, err)) // the schema is fixed
		}
	}
}

func countRecords(txn *memdb.Txn, table, tenant, creator string) int {
	if t := first[recordCount](txn, tableRecordCounts, indexID, table, tenant, creator); t != nil {
		return t.n
	}
	return 0
}

// checkQuota rejects a new record that would exceed a quota. Quotas are not enforced until protocol version 3 is
// finalized, because version 2 had none.
func checkQuota(txn *memdb.Txn, table, tenant, creator string) command.Outcome {
	if !since3(txn) {
		return accepted
	}
	switch q := tablesByName[table].quota; {
	case countRecords(txn, table, "", "") >= q.perCluster:
		return rejection(fault.Conflict, fmt.Sprintf("the cluster has %d %s, as many as it can have: delete those that nobody needs", q.perCluster, q.noun))
	case q.perTenant > 0 && countRecords(txn, table, tenant, "") >= q.perTenant:
		return rejection(fault.Conflict, fmt.Sprintf("the tenant has %d %s, as many as it can have: delete those that nobody needs", q.perTenant, q.noun))
	case q.perCreator > 0 && creator != "" && countRecords(txn, table, tenant, creator) >= q.perCreator && !isTenantAdmin(txn, creator):
		return rejection(fault.Conflict, fmt.Sprintf(
			"the user has made %d %s, as many as a developer can have: delete those that nobody needs, or ask an administrator to make more",
			q.perCreator, q.noun))
	}
	return accepted
}

// isTenantAdmin reports whether a user administers their tenant.
func isTenantAdmin(txn *memdb.Txn, id string) bool {
	u := first[directory.User](txn, tableUsers, indexID, id)
	return u != nil && (u.Has(directory.Admin) || u.Has(directory.Owner))
}

// pendingRecord is a pending key import or device login that pickEviction may evict, with its creator and creation time.
type pendingRecord[R any] struct {
	record  *R
	creator string
	since   int64
}

// pickEviction returns the pending record to evict to make room for a new one from the given creator, or nil if there
// is room. The "each" argument is the limit per creator, and "all" is the overall limit.
//
// If the creator has reached the per-creator limit, that creator's oldest record is evicted. At the overall limit, the
// oldest record of the creator with the most records is evicted, so that no creator can lock others out.
func pickEviction[R any](waiting []pendingRecord[R], creator string, each, all int) *R {
	has := map[string]int{}
	for _, w := range waiting {
		has[w.creator]++
	}
	from := creator
	if has[creator] < each {
		if len(waiting) < all {
			return nil
		}
		for _, w := range waiting { // slice order keeps the choice deterministic
			if has[w.creator] > has[from] {
				from = w.creator
			}
		}
	}
	var oldest pendingRecord[R]
	for _, w := range waiting {
		if w.creator == from && (oldest.record == nil || cmp.Less(w.since, oldest.since)) {
			oldest = w
		}
	}
	return oldest.record
}
