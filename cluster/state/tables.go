package state

import (
	"fmt"
	"iter"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/keys"
)

// Table names.
const (
	tableCluster      = "cluster"
	tableTenants      = "tenants"
	tableContexts     = "contexts"
	tableVersions     = "versions"
	tableApplications = "applications"
	tableUsers        = "users"
	tableSessions     = "sessions"
	tableRefresh      = "refresh"
	tableNamedKeys    = "objects"
	tableImports      = "imports"
	tableMasters      = "masters"
	tableLegacy       = "legacy"
	tableInvitations  = "invitations"
	tableDevices      = "devices"
	tablePolicies     = "policies"
	tableUsage        = "usage"
	tableApprovals    = "approvals"
	tableMembers      = "members"
	tableJoinCodes    = "joincodes"
	tableJoins        = "joins"
	tableBackupRuns   = "backupruns"
	tableOutcomes     = "answered"
	tableRevoked      = "revoked"
	tableCustodians   = "custodians"
	tableMasterKeys   = "masterkeys"
	tableAuditLogs    = "auditlogs"
	tableAuditHolds   = "auditholds"
	tableDeleted      = "deleted"
	tableKeyDeletions = "keydeletions"
	tableIssuers      = "issuers"
	tableBindings     = "bindings"
	tableTokens       = "tokens"

	tableAuditMemberships = "auditmemberships"
	tableHistory          = "history"
	tableDeletedUsers     = "deletedusers"
	tableCertificates     = "certificates"

	tableClusterSettings  = "clustersettings"
	tableSettingsRequests = "settingsrequests"

	tableSecretStores   = "secretstores"
	tableSecrets        = "secrets"
	tableSecretVersions = "secretversions"
)

func newSchema() memdb.Schema {
	schema := memdb.Schema{tableRecordCounts: recordCountIndexes}
	for name, index := range legacyTables {
		schema[name] = map[string]*memdb.IndexSchema{indexID: {Unique: true, Indexer: index}}
	}
	for _, t := range tables {
		schema[t.name] = t.indexes
	}
	return schema
}

// New returns an empty state.
func New() *memdb.MemDB {
	db, err := memdb.New(newSchema())
	if err != nil {
		panic(fmt.Sprintf("cluster: schema of the state: %v", err)) // the schema is constant and every test loads it
	}
	return db
}

// first returns the record whose index key has the given parts, or nil. It panics on a memdb error, which can only be a
// bug because the schema is fixed.
func first[R any](txn *memdb.Txn, table, index string, parts ...any) *R {
	found, err := txn.First(table, index, parts...)
	if err != nil {
		panic(fmt.Sprintf("cluster: look up in %s by %s: %v", table, index, err))
	}

	r, _ := found.(*R)
	return r
}

// all returns the records whose index key has the given parts, in index order. If the index name ends in "_prefix",
// parts may be just the leading parts.
func all[R any](txn *memdb.Txn, table, index string, parts ...any) []*R {
	it, err := txn.Get(table, index, parts...)
	if err != nil {
		panic(fmt.Sprintf("cluster: list %s by %s: %v", table, index, err))
	}

	var found []*R
	for r := it.Next(); r != nil; r = it.Next() {
		found = append(found, r.(*R))
	}
	return found
}

// find returns the record in txn that has the same primary key as the given one, or nil.
func find(txn *memdb.Txn, t *table, record any) any {
	if k, ok := record.(*keys.LegacyKey); ok {
		if found := legacyKey(txn, k.Tenant, k.KeyID); found != nil {
			return found
		}
		return nil
	}

	parts := t.id(record)
	args := make([]any, len(parts))
	for i, p := range parts {
		args[i] = p
	}

	found, err := txn.First(t.name, indexID, args...)
	if err != nil {
		panic(fmt.Sprintf("cluster: look up in %s: %v", t.name, err)) // the schema is fixed
	}
	return found
}

// put stores a new or changed record, and stamps it. A change must not affect what the record counts toward its quotas;
// see recount.
func put(txn *memdb.Txn, table string, record any) {
	t := tablesByName[table]
	if !t.hasStamps {
		if t.class.restored() && t.class != classKey { // usage is bookkeeping, and an import counts once
			countWrite(txn)
		}
		store(txn, table, record)
		return
	}

	old := find(txn, t, record)
	if old == nil {
		adjustRecordCounts(txn, table, record, 1)
	}

	next := t.stamped(txn, old, withWithdrawals(txn, old, record))
	insert(txn, table, next)
	markUnseenMembers(txn, t, old, next)
	markCreated(txn, old, next)
}

// recount is like put for a change that affects the quota counts. old is nil for a new record.
func recount[R any](txn *memdb.Txn, table string, old, next *R) {
	if old != nil {
		adjustRecordCounts(txn, table, old, -1)
		adjustRecordCounts(txn, table, next, 1)
	}
	put(txn, table, next)
}

// store is like put, but leaves the record's stamps as they are.
func store(txn *memdb.Txn, table string, record any) {
	if k, ok := record.(*keys.LegacyKey); ok {
		putLegacy(txn, k)
		return
	}

	if t := tablesByName[table]; t.quota != nil && find(txn, t, record) == nil {
		adjustRecordCounts(txn, table, record, 1)
	}
	insert(txn, table, record)
}

// swap replaces one record with another, as they are. Either may be nil.
func swap(txn *memdb.Txn, table string, old, next any) {
	if old != nil && table != tableLegacy {
		adjustRecordCounts(txn, table, old, -1)
		remove(txn, table, old)
	}
	if next != nil {
		store(txn, table, next)
	}
}

// insert and remove modify a table without updating the record counts used for quotas. They panic on error, which can
// only be a bug because the schema is fixed.
func insert(txn *memdb.Txn, table string, record any) {
	if err := txn.Insert(table, record); err != nil {
		panic(fmt.Sprintf("cluster: put a record into %s: %v", table, err))
	}
}

func remove(txn *memdb.Txn, table string, record any) {
	if err := txn.Delete(table, record); err != nil {
		panic(fmt.Sprintf("cluster: drop a record from %s: %v", table, err))
	}
}

// replace copies r, applies the given function to the copy, and stores the result. Records are never modified in place,
// because concurrent readers share them.
func replace[R any](txn *memdb.Txn, table string, r *R, how func(*R)) command.Outcome {
	next := *r
	how(&next)
	put(txn, table, &next)
	return accepted
}

// amend is like replace for bookkeeping, such as a counter. A restore does not regard that as a change.
func amend[R any](txn *memdb.Txn, table string, r *R, how func(*R)) command.Outcome {
	next := *r
	how(&next)
	store(txn, table, &next)
	return accepted
}

func drop(txn *memdb.Txn, table string, record any) {
	adjustRecordCounts(txn, table, record, -1)
	remove(txn, table, record)

	if t := tablesByName[table]; t.hasStamps {
		countWrite(txn)
		markIfUnseen(txn, t, record)
		markDropped(txn, record)
	}
}

// dropWhere deletes the records that match the given index key parts and satisfy condition.
func dropWhere[R any](txn *memdb.Txn, table string, condition func(*R) bool, index string, parts ...any) {
	for _, r := range all[R](txn, table, index, parts...) {
		if condition(r) {
			drop(txn, table, r)
		}
	}
}

// dropAll deletes the records that match the given index key parts.
func dropAll(txn *memdb.Txn, table, index string, parts ...any) {
	it, err := txn.Get(table, index, parts...)
	if err != nil {
		panic(fmt.Sprintf("cluster: list %s: %v", table, err))
	}

	var found []any
	for r := it.Next(); r != nil; r = it.Next() {
		found = append(found, r)
	}

	for _, r := range found {
		drop(txn, table, r)
	}
}

// allRecords returns the records of a table in order.
func allRecords(txn *memdb.Txn, table string) iter.Seq[any] {
	if table != tableLegacy {
		return recordsInMemory(txn, table)
	}

	return func(yield func(any) bool) {
		for k := range legacyKeys(txn, "") {
			if !yield(k) {
				return
			}
		}
	}
}

// recordsInMemory is like allRecords but omits imported keys that are on disk.
func recordsInMemory(txn *memdb.Txn, table string) iter.Seq[any] {
	return func(yield func(any) bool) {
		it, err := txn.Get(table, indexID)
		if err != nil {
			panic(fmt.Sprintf("cluster: list %s: %v", table, err)) // the schema is fixed
		}

		for r := it.Next(); r != nil; r = it.Next() {
			if !yield(r) {
				return
			}
		}
	}
}
