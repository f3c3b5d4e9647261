package state

import (
	"fmt"
	"iter"
	"slices"

	"github.com/fxamacker/cbor/v2"
	"github.com/hashicorp/go-memdb"

	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/directory"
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
	tableObjects      = "objects"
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

	tableSecretStores   = "secretstores"
	tableSecrets        = "secrets"
	tableSecretVersions = "secretversions"
)

// Index names. memdb requires every table's primary index to be named "id".
const (
	indexID      = "id"
	indexName    = "name"
	indexTenant  = "tenant"
	indexContext = "context"
	// indexOwner finds sessions by user, tokens by application and applications by creator.
	indexOwner = "owner"
	// indexCertificate finds an application by client certificate, indexIdentity a user by identity provider subject,
	// and indexCode an invitation or device login by its code.
	indexCertificate = "certificate"
	indexIdentity    = "identity"
	indexCode        = "code"
	indexLogIndex    = "place" // by log index
	// indexLabel finds HSM-protected key versions by the label of their HSM object.
	indexLabel = "label"
	// indexIssuer finds a trusted issuer by identifier and audience, and workload bindings by their issuer.
	indexIssuer = "issuer"
	// indexDestruction finds the secret versions that are scheduled for destruction, and erased KMIP objects.
	indexDestruction = "destruction"
)

// table describes the indexes, snapshot encoding and restore behavior of one record type.
type table struct {
	name        string
	number      uint8 // identifies the table in snapshots; never change or reuse
	restoreMode restoreMode
	indexes     map[string]*memdb.IndexSchema
	decode      func(data []byte) (any, error) // returns a pointer to the record
	id          func(record any) []string      // returns the primary key parts
}

// tables lists all tables in snapshot and digest order.
var tables = []table{
	newTable(1, tableCluster, restoreKeepCurrent, func(*directory.Cluster) []string { return []string{""} }, nil),
	newTable(2, tableTenants, restoreFromBackup, func(r *directory.Tenant) []string { return []string{r.ID} }, secondaryIndexes[directory.Tenant]{
		indexName: {unique: true, of: func(r *directory.Tenant) []string { return []string{r.Name} }},
	}),
	newTable(3, tableContexts, restoreFromBackup, func(r *directory.Context) []string { return []string{r.Tenant, r.Name} }, nil),
	newTable(4, tableVersions, restoreFromBackup, func(r *keys.Version) []string { return []string{r.ID} }, secondaryIndexes[keys.Version]{
		// r.Object is the name of a named key, or empty for a version of the context's own key.
		indexContext: {of: func(r *keys.Version) []string { return []string{r.Tenant, r.Context, r.Object, numberKey(r.Number)} }},
		indexLabel:   {optional: true, of: func(r *keys.Version) []string { return []string{hsmLabel(r)} }},
	}),
	newTable(5, tableApplications, restoreFromBackup, func(r *directory.Application) []string { return []string{r.ID} },
		secondaryIndexes[directory.Application]{
			indexTenant: {of: func(r *directory.Application) []string { return []string{r.Tenant} }},
			indexOwner: {optional: true, unique: true, of: func(r *directory.Application) []string {
				return []string{r.CreatedBy, r.Tenant, r.Name, r.Environment}
			}},
			indexCertificate: {optional: true, unique: true, of: func(r *directory.Application) []string {
				return []string{string(r.Certificate)}
			}},
		}),
	newTable(6, tableUsers, restoreFromBackup, func(r *directory.User) []string { return []string{r.ID} }, secondaryIndexes[directory.User]{
		indexName: {unique: true, of: func(r *directory.User) []string { return []string{r.Tenant, r.Name} }},
		indexIdentity: {optional: true, unique: true, of: func(r *directory.User) []string {
			return []string{r.Issuer, r.Tenant, r.Subject}
		}},
	}),
	newTable(7, tableSessions, restoreClear, func(r *directory.Session) []string { return []string{string(r.Hash[:])} },
		secondaryIndexes[directory.Session]{
			indexOwner: {of: func(r *directory.Session) []string { return []string{r.User} }},
		}),
	newTable(8, tableRefresh, restoreClear, func(r *directory.RefreshFamily) []string { return []string{r.ID} },
		secondaryIndexes[directory.RefreshFamily]{
			indexOwner: {of: func(r *directory.RefreshFamily) []string { return []string{r.Application} }},
		}),
	newTable(9, tableObjects, restoreFromBackup, func(r *keys.Object) []string { return []string{r.Tenant, r.Name} }, nil),
	newTable(10, tableImports, restoreClear, func(r *keys.Import) []string { return []string{r.Tenant, r.ID} }, nil),
	newTable(11, tableMasters, restoreFromBackup, func(r *keys.LegacyMaster) []string { return []string{numberKey(r.Number)} },
		secondaryIndexes[keys.LegacyMaster]{
			indexTenant: {of: func(r *keys.LegacyMaster) []string { return []string{r.Tenant} }},
		}),
	newTable(legacyTableNumber, tableLegacy, restoreFromBackup, func(r *keys.LegacyKey) []string { return []string{r.Tenant, r.KeyID} }, nil),
	newTable(13, tableInvitations, restoreClear, func(r *directory.Invitation) []string { return []string{r.Tenant, r.ID} },
		secondaryIndexes[directory.Invitation]{
			indexCode: {unique: true, of: func(r *directory.Invitation) []string { return []string{string(r.Hash[:])} }},
		}),
	newTable(14, tableDevices, restoreClear, func(r *directory.Device) []string { return []string{string(r.Hash[:])} },
		secondaryIndexes[directory.Device]{
			indexCode: {unique: true, of: func(r *directory.Device) []string { return []string{r.UserCode} }},
		}),
	newTable(15, tablePolicies, restoreFromBackup, func(r *directory.Policy) []string { return []string{r.Tenant, r.Name} }, nil),
	newTable(16, tableUsage, restoreFromBackup, func(r *keys.Usage) []string { return []string{r.Key} }, nil),
	newTable(17, tableApprovals, restoreFromBackup, func(r *directory.Approval) []string { return []string{r.Tenant, r.ID} }, nil),
	newTable(18, tableMembers, restoreKeepCurrent, func(r *directory.Member) []string { return []string{r.ID} }, nil),
	newTable(19, tableJoinCodes, restoreKeepCurrent, func(r *directory.JoinInvitation) []string { return []string{r.ID} },
		secondaryIndexes[directory.JoinInvitation]{
			indexCode: {unique: true, of: func(r *directory.JoinInvitation) []string { return []string{string(r.Hash[:])} }},
		}),
	newTable(20, tableJoins, restoreKeepCurrent, func(r *directory.Join) []string { return []string{r.ID} }, nil),
	newTable(21, tableBackupRuns, restoreKeepCurrent, func(r *directory.BackupRun) []string { return []string{r.ID} }, nil),
	newTable(22, tableOutcomes, restoreKeepCurrent, func(r *StoredOutcome) []string { return []string{string(r.ID[:])} }, secondaryIndexes[StoredOutcome]{
		indexLogIndex: {unique: true, of: func(r *StoredOutcome) []string { return []string{logIndexKey(r.Index)} }},
	}),
	newTable(23, tableRevoked, restoreKeepCurrent, func(r *directory.RevokedToken) []string { return []string{string(r.Token[:])} },
		secondaryIndexes[directory.RevokedToken]{
			indexOwner: {of: func(r *directory.RevokedToken) []string { return []string{r.Application} }},
		}),
	newTable(24, tableMasterKeys, restoreKeepCurrent, func(r *directory.MasterKey) []string { return []string{numberKey(r.Generation)} }, nil),
	newTable(25, tableCustodians, restoreKeepCurrent, func(*directory.Custodians) []string { return []string{""} }, nil),
	newTable(26, tableAuditLogs, restoreKeepCurrent, func(r *directory.AuditLog) []string { return []string{r.Origin} }, nil),
	newTable(27, tableAuditHolds, restoreKeepCurrent, func(r *directory.AuditHold) []string { return []string{r.ID} }, secondaryIndexes[directory.AuditHold]{
		indexName: {unique: true, of: func(r *directory.AuditHold) []string { return []string{r.Tenant, r.Name} }},
	}),
	newTable(31, tableDeleted, restoreKeepCurrent, func(r *deletedRecord) []string { return []string{r.Tenant, r.Version} }, nil),
	newTable(32, tableKeyDeletions, restoreKeepCurrent, func(r *keys.Deletion) []string { return []string{r.Label} }, nil),
	newTable(33, tableIssuers, restoreFromBackup,
		func(r *directory.WorkloadIssuer) []string { return []string{r.Tenant, r.ID} },
		secondaryIndexes[directory.WorkloadIssuer]{
			indexName: {unique: true, of: func(r *directory.WorkloadIssuer) []string {
				return []string{r.Tenant, r.Name}
			}},
			indexIssuer: {unique: true, of: func(r *directory.WorkloadIssuer) []string {
				return []string{r.Issuer, r.Audience}
			}},
		}),
	newTable(34, tableBindings, restoreFromBackup,
		func(r *directory.WorkloadBinding) []string { return []string{r.Tenant, r.ID} },
		secondaryIndexes[directory.WorkloadBinding]{
			indexOwner:  {of: func(r *directory.WorkloadBinding) []string { return []string{r.Tenant, r.Application} }},
			indexIssuer: {of: func(r *directory.WorkloadBinding) []string { return []string{r.Tenant, r.Issuer} }},
		}),
	newTable(35, tableAuditMemberships, restoreKeepCurrent,
		func(r *directory.AuditMembership) []string { return []string{numberKey(r.Number)} }, nil),
	newTable(36, tableTokens, restoreClear, // refilled by merger.restoreTokens
		func(r *directory.OpaqueToken) []string { return []string{string(r.Hash[:])} },
		secondaryIndexes[directory.OpaqueToken]{
			indexOwner: {unique: true, of: func(r *directory.OpaqueToken) []string {
				return []string{r.Tenant, r.Application, r.ID}
			}},
		}),
	newTable(38, tableSecretStores, restoreFromBackup,
		func(r *directory.SecretStore) []string { return []string{r.Tenant, r.Name} }, nil),
	withObjectNameIndex(newTable(39, tableSecrets, restoreFromBackup,
		func(r *directory.Secret) []string { return []string{r.Tenant, r.Store, r.Path} },
		secondaryIndexes[directory.Secret]{indexDestruction: {optional: true, of: tombstoneKey}})),
	newTable(40, tableSecretVersions, restoreFromBackup,
		func(r *directory.SecretVersion) []string {
			return []string{r.Tenant, r.Store, r.Path, numberKey(r.Number)}
		},
		secondaryIndexes[directory.SecretVersion]{indexDestruction: {optional: true, of: destructionKey}}),
}

func tableNamed(name string) table {
	return tables[slices.IndexFunc(tables, func(t table) bool { return t.name == name })]
}

// numberKey formats a number as 10 digits, so that index keys sort numerically.
func numberKey(number uint32) string { return fmt.Sprintf("%010d", number) }

// secondaryIndexes maps the names of a table's secondary indexes to their definitions.
type secondaryIndexes[R any] map[string]struct {
	unique bool
	// If optional is true, a record is omitted from the index when the first part of its index key is empty.
	optional bool
	of       func(*R) []string
}

func newTable[R any](number uint8, name string, restored restoreMode, id func(*R) []string, further secondaryIndexes[R]) table {
	indexes := map[string]*memdb.IndexSchema{
		indexID: {Name: indexID, Unique: true, Indexer: indexer[R]{parts: id}},
	}
	for name, k := range further {
		indexes[name] = &memdb.IndexSchema{
			Name: name, Unique: k.unique, AllowMissing: k.optional, Indexer: indexer[R]{parts: k.of, optional: k.optional},
		}
	}
	return table{name: name, number: number, restoreMode: restored, indexes: indexes, decode: func(data []byte) (any, error) {
		r := new(R)
		return r, command.Unmarshal(data, r)
	}, id: func(record any) []string {
		r, _ := record.(*R)
		return id(r)
	}}
}

// indexer builds an index key from string parts, each followed by a zero byte. Only the last part may itself contain a
// zero byte, and Apply rejects IDs and names that contain one. Index keys are therefore unambiguous, and none is a
// prefix of another. Unlike memdb's indexers, this type uses no reflection.
type indexer[R any] struct {
	parts    func(*R) []string
	optional bool
}

// FromObject returns the index key of a record.
func (x indexer[R]) FromObject(record any) (bool, []byte, error) {
	r, ok := record.(*R)
	if !ok {
		return false, nil, fmt.Errorf("cluster: unexpected %T in a table of %T", record, r)
	}
	parts := x.parts(r)
	if x.optional && parts[0] == "" {
		return false, nil, nil
	}
	var key []byte
	for _, p := range parts {
		key = append(append(key, p...), 0)
	}
	return true, key, nil
}

// FromArgs returns the index key made of the given parts, which must be strings.
func (x indexer[R]) FromArgs(args ...any) ([]byte, error) {
	n := 0
	for _, a := range args {
		s, ok := a.(string)
		if !ok {
			return nil, fmt.Errorf("cluster: index argument is a %T, not a string", a)
		}
		n += len(s) + 1
	}
	key := make([]byte, 0, n)
	for _, a := range args {
		key = append(append(key, a.(string)...), 0)
	}
	return key, nil
}

// PrefixFromArgs returns the index key prefix shared by all records with the given leading parts.
func (x indexer[R]) PrefixFromArgs(args ...any) ([]byte, error) { return x.FromArgs(args...) }

// New returns an empty state.
func New() *memdb.MemDB {
	schema := &memdb.DBSchema{Tables: map[string]*memdb.TableSchema{}}
	schema.Tables[tableRecordCounts] = &memdb.TableSchema{Name: tableRecordCounts, Indexes: recordCountIndexes}
	for name, index := range legacyTables {
		schema.Tables[name] = &memdb.TableSchema{Name: name, Indexes: map[string]*memdb.IndexSchema{
			indexID: {Name: indexID, Unique: true, Indexer: index},
		}}
	}
	for _, t := range tables {
		schema.Tables[t.name] = &memdb.TableSchema{Name: t.name, Indexes: t.indexes}
	}
	db, err := memdb.NewMemDB(schema)
	if err != nil {
		panic(fmt.Sprintf("cluster: schema of the state: %v", err)) // the schema is constant and every test loads it
	}
	return db.Snapshot() // a memdb snapshot skips watch notifications, which are not needed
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

func put(txn *memdb.Txn, table string, record any) {
	if k, ok := record.(*keys.LegacyKey); ok {
		putLegacy(txn, k)
		return
	}
	if !recordExists(txn, table, record) {
		adjustRecordCounts(txn, table, record, 1)
	}
	insert(txn, table, record)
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

func drop(txn *memdb.Txn, table string, record any) {
	adjustRecordCounts(txn, table, record, -1)
	remove(txn, table, record)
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

// item is the encoding of one record in snapshots and digests: the array [table number, record].
type item struct {
	_      struct{} `cbor:",toarray"`
	Table  uint8
	Record cbor.RawMessage
}

// EncodeItems calls yield with every encoded record, ordered by table and primary key. Equal states yield equal
// sequences.
func (v *View) EncodeItems(yield func(encoded []byte) error) error {
	for _, t := range tables {
		if t.name == tableLegacy {
			if err := v.encodeLegacy(yield); err != nil {
				return err
			}
			continue
		}
		for r := range allRecords(v.txn, t.name) {
			encoded, err := encodeItem(t.number, r)
			if err != nil {
				return fmt.Errorf("encode a record of %s: %w", t.name, err)
			}
			if err := yield(encoded); err != nil {
				return err
			}
		}
	}
	return nil
}

func encodeItem(table uint8, r any) ([]byte, error) {
	record, err := command.Marshal(r)
	if err != nil {
		return nil, err
	}
	return command.Marshal(item{Table: table, Record: record})
}

// DecodeItems inserts a sequence of records from EncodeItems into txn and returns their number.
func DecodeItems(txn *memdb.Txn, b []byte) (n uint64, err error) {
	for len(b) > 0 {
		var i item
		if b, err = command.UnmarshalFirst(b, &i); err != nil {
			return n, err
		}
		if err := putItem(txn, i); err != nil {
			return n, err
		}
		n++
	}
	return n, nil
}

// putItem decodes and inserts one record from EncodeItems.
func putItem(txn *memdb.Txn, i item) error {
	at := slices.IndexFunc(tables, func(t table) bool { return t.number == i.Table })
	if at < 0 {
		return fmt.Errorf("unknown table %d; upgrade this node", i.Table)
	}
	t := tables[at]
	r, err := t.decode(i.Record)
	if err != nil {
		return fmt.Errorf("record of table %s: %w", t.name, err)
	}
	if k, ok := r.(*keys.LegacyKey); ok {
		putLegacy(txn, k)
		return nil
	}
	adjustRecordCounts(txn, t.name, r, 1)
	if err := txn.Insert(t.name, r); err != nil {
		return fmt.Errorf("record of table %s: %w", t.name, err)
	}
	return nil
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
