package state

import (
	"cmp"
	"fmt"

	"github.com/hashicorp/go-memdb"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/directory"
	"cryptoserve/engine/record/keys"
)

// maxVersions is how many versions a key can have in its life.
const maxVersions = 100_000

// quota is how many records of one kind there may be. What there is above it stays, and can be used and deleted.
type quota struct {
	table, noun           string
	perCluster, perTenant int
	// perCreator is for each user who is neither an administrator nor an owner; 0 is no limit.
	perCreator int
}

// quotas has a row for each kind of record that people make and that stays until somebody deletes it.
var quotas = []quota{
	{table: tableTenants, noun: "tenants", perCluster: 100_000},
	{table: tableContexts, noun: "contexts", perCluster: 1_000_000, perTenant: 100_000},
	{table: tableObjects, noun: "keys", perCluster: 1_000_000, perTenant: 100_000},
	{table: tableApplications, noun: "applications", perCluster: 1_000_000, perTenant: 100_000, perCreator: 500},
	{table: tableUsers, noun: "users", perCluster: 1_000_000, perTenant: 100_000},
}

// recordCount is the number of records in a table: in total, of a tenant, or of one creator. Tallies follow from the
// records, so they are in no snapshot and in no digest.
type recordCount struct {
	table, tenant, creator string
	n                      int
}

const tableRecordCounts = "tallies"

var recordCountIndexes = map[string]*memdb.IndexSchema{
	indexID: {Name: indexID, Unique: true, Indexer: indexer[recordCount]{parts: func(t *recordCount) []string {
		return []string{t.table, t.tenant, t.creator}
	}}},
}

// ownerOf tells whose a counted record is.
func ownerOf(record any) (tenant, creator string, counted bool) {
	switch r := record.(type) {
	case *directory.Tenant:
		return "", "", true
	case *directory.Context:
		return r.Tenant, "", true
	case *keys.Object:
		return r.Tenant, "", true
	case *directory.Application:
		return r.Tenant, r.CreatedBy, true
	case *directory.User:
		return r.Tenant, "", true
	default:
		return "", "", false
	}
}

// recordExists reports whether a counted record replaces one that is there.
func recordExists(txn *memdb.Txn, name string, record any) bool {
	if _, _, counted := ownerOf(record); !counted {
		return true
	}
	found, err := txn.First(name, indexID, idOf(tableNamed(name), record)...)
	if err != nil {
		panic(fmt.Sprintf("cluster: look up in %s: %v", name, err)) // the schema is fixed
	}
	return found != nil
}

// adjustRecordCounts adds by to the tallies that a record belongs to.
func adjustRecordCounts(txn *memdb.Txn, table string, record any, by int) {
	tenant, creator, counted := ownerOf(record)
	if !counted {
		return
	}
	counts := []*recordCount{{table: table}}
	if tenant != "" {
		counts = append(counts, &recordCount{table: table, tenant: tenant})
	}
	if creator != "" {
		counts = append(counts, &recordCount{table: table, tenant: tenant, creator: creator})
	}
	for _, t := range counts { // all are read first: memdb copies what it has written as soon as that is read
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

// checkQuota refuses a new record for which there is no place. The released program took any number, so it does nothing before version 3.
func checkQuota(txn *memdb.Txn, table, tenant, creator string) command.Outcome {
	if !since3(txn) {
		return accepted
	}
	for _, q := range quotas {
		if q.table != table {
			continue
		}
		switch {
		case countRecords(txn, table, "", "") >= q.perCluster:
			return rejection(fault.Conflict, fmt.Sprintf("the cluster has %d %s, as many as it can have: delete those that nobody needs", q.perCluster, q.noun))
		case q.perTenant > 0 && countRecords(txn, table, tenant, "") >= q.perTenant:
			return rejection(fault.Conflict, fmt.Sprintf("the tenant has %d %s, as many as it can have: delete those that nobody needs", q.perTenant, q.noun))
		case q.perCreator > 0 && creator != "" && countRecords(txn, table, tenant, creator) >= q.perCreator && !isTenantAdmin(txn, creator):
			return rejection(fault.Conflict, fmt.Sprintf(
				"the user has made %d %s, as many as a developer can have: delete those that nobody needs, or ask an administrator to make more",
				q.perCreator, q.noun))
		}
	}
	return accepted
}

// isTenantAdmin reports whether a user administers their tenant.
func isTenantAdmin(txn *memdb.Txn, id string) bool {
	u := first[directory.User](txn, tableUsers, indexID, id)
	return u != nil && (u.Has(directory.Admin) || u.Has(directory.Owner))
}

// pendingRecord is a record that awaits an action, with its creator.
type pendingRecord[R any] struct {
	record  *R
	creator string
	since   int64
}

// pickEviction returns which of the records that wait must go for one more of a maker, nil when none must: their oldest when they have
// as many as one can have, and the oldest of whoever has most when all places are taken. So nobody keeps others out.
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
		for _, w := range waiting { // in their order: the choice is the same on all nodes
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
