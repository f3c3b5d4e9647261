package state

// keyTables are the tables that hold key material or decide how it is protected. Tables that ordinary traffic writes,
// such as those of usage counts and tokens, are absent.
var keyTables = [...]string{
	tableCluster, tableMembers, tableMasterKeys, tableCustodians, tableTenants, tableUsers, tableApplications,
	tableContexts, tableNamedKeys, tableVersions, tableImports, tableSecretStores, tableSecrets, tableSecretVersions,
	tableMasters, tableLegacy, tableDiskKeys, tableTombstones, tableCounts,
}

// KeyRevision returns a comparable value that is equal for two views only if they have the same keys, secrets, master
// keys, members, tenants, users and applications. It is local to this process.
func (v *View) KeyRevision() any {
	var revision [len(keyTables)]any
	for i, name := range keyTables {
		revision[i] = v.txn.Revision(name)
	}
	return revision
}

// expiryTables are the tables that hold long-term credentials, certificates, and their holders and keys.
var expiryTables = [...]string{
	tableTenants, tableUsers, tableApplications, tableSessions, tableRefresh, tableTokens,
	tableContexts, tableNamedKeys, tableVersions, tableCertificates,
}

// ExpiryRevision is like KeyRevision for the records from which the expiry list is derived.
func (v *View) ExpiryRevision() any {
	var revision [len(expiryTables)]any
	for i, name := range expiryTables {
		revision[i] = v.txn.Revision(name)
	}
	return revision
}

// Size returns the approximate number of records, including the imported keys on disk, without reading them.
func (v *View) Size() int { return v.txn.Size() + v.CountLegacyKeys() }
