package state

import (
	"slices"

	"github.com/hashicorp/go-memdb"

	"cryptoserve/engine/record/directory"
	"cryptoserve/engine/record/keys"
)

// deletedRecord records that a tenant or secret store was deleted, or that a destroyed key version was deleted with its
// context. It keeps a restore from bringing them back. Their IDs are random and never reused. These records were
// introduced in protocol version 4.
type deletedRecord struct {
	Tenant  string `cbor:"1,keyasint"`
	Version string `cbor:"2,keyasint,omitempty"` // ID of a key version or secret store; empty for the whole tenant
	At      int64  `cbor:"3,keyasint"`           // when the keys were destroyed
}

// markDeleted records the deletion of a key version or, if version is empty, of a tenant.
func markDeleted(txn *memdb.Txn, tenant, version string, at int64) {
	if !since4(txn) {
		return
	}
	if version == "" {
		dropAll(txn, tableDeleted, indexID+"_prefix", tenant)
	}
	put(txn, tableDeleted, &deletedRecord{Tenant: tenant, Version: version, At: at})
}

// restoreDeletions copies the backup's records of deleted tenants and key versions into a restored state, so that a
// cluster rebuilt after a site loss still knows of those deletions.
func (b *Backup) restoreDeletions(txn *memdb.Txn) {
	for record := range allRecords(b.view.txn, tableDeleted) {
		put(txn, tableDeleted, record)
	}
}

// replayDeletions keeps a restore from bringing back tenants and contexts that were deleted after the backup. It
// repeats those deletions on a private copy of the backup and stores the copy in m.backup. If the name of a deleted
// tenant or context has since been reused, the merge treats the new record like any other record that is newer than the
// backup.
func (m *merger) replayDeletions(b *Backup) {
	// Before protocol version 4, a deletion left no record, so it has to be inferred from m.descends.
	var tenants []*directory.Tenant
	var versions []*keys.Version // deleted key versions, marked as destroyed
	for _, t := range b.view.Tenants() {
		then, now := b.view.Tenant(t.ID), m.current.Tenant(t.ID)
		if now.Record() == nil && (m.deletion(t.ID, "") != nil ||
			m.descends && len(then.Versions()) > 0 && !m.droppedByRestore(t.CreatedAt)) {
			tenants = append(tenants, t)
			continue
		}
		for _, v := range then.Versions() {
			if now.Version(v.ID) != nil {
				continue
			}
			if d := m.deletion(t.ID, v.ID); d != nil {
				versions = append(versions, v.Destroy(d.At))
			} else if m.descends && !m.droppedByRestore(v.CreatedAt) {
				versions = append(versions, v.Destroy(max(m.at, v.CreatedAt)))
			}
		}
	}
	if len(tenants) == 0 && len(versions) == 0 {
		return
	}
	txn := cloneState(b.view.txn)
	for _, t := range tenants {
		m.notePreserved("", "tenant %s and its keys remain deleted", t.Name)
		dropTenant(txn, t)
	}
	for _, v := range versions {
		m.notePreserved(v.Tenant, "key version %s remains destroyed because context %s was deleted", v.ID, v.Context)
		put(txn, tableVersions, v)
	}
	m.freeReusedNames(txn, versions)
	m.backup, m.tenantDeleted = ViewInTxn(txn, b.view.applied), len(tenants) > 0
}

func (m *merger) deletion(tenant, version string) *deletedRecord {
	return first[deletedRecord](m.current.txn, tableDeleted, indexID, tenant, version)
}

// freeReusedNames drops from txn the context or named key that owns each destroyed version, if the current state has a
// new context or named key with the same name. The old settings, such as the algorithm and minimum version, must not
// apply to the unrelated new key.
func (m *merger) freeReusedNames(txn *memdb.Txn, destroyed []*keys.Version) {
	seen := map[[3]string]bool{}
	for _, v := range destroyed {
		owner := [3]string{v.Tenant, v.Context, v.Object}
		if seen[owner] {
			continue
		}
		seen[owner] = true
		now := m.current.Tenant(v.Tenant)
		if v.Object == "" {
			c := first[directory.Context](txn, tableContexts, indexID, v.Tenant, v.Context)
			versions := all[keys.Version](txn, tableVersions, indexContext, v.Tenant, v.Context)
			if c != nil && now.Context(c.Name) != nil && allDestroyed(versions) {
				dropContext(txn, c, versions)
				dropGrants(txn, c)
			}
			continue
		}
		o := first[keys.Object](txn, tableObjects, indexID, v.Tenant, v.Object)
		versions := all[keys.Version](txn, tableVersions, indexContext, v.Tenant, v.Context, v.Object)
		if o != nil && now.Object(o.Name) != nil && allDestroyed(versions) {
			dropVersions(txn, versions)
			drop(txn, tableObjects, o)
		}
	}
}

func allDestroyed(versions []*keys.Version) bool {
	return !slices.ContainsFunc(versions, func(v *keys.Version) bool { return v.State != keys.Destroyed })
}

// dropGrants removes a context from the grants of every application.
func dropGrants(txn *memdb.Txn, c *directory.Context) {
	for _, a := range all[directory.Application](txn, tableApplications, indexTenant, c.Tenant) {
		if _, granted := a.Grant(c.Name); granted {
			replace(txn, tableApplications, a, func(n *directory.Application) {
				n.Grants = slices.DeleteFunc(slices.Clone(a.Grants), func(g directory.Grant) bool {
					return g.Context == c.Name
				})
			})
		}
	}
}

// cloneState copies the state of the given transaction and returns a write transaction on the copy. Both states share
// the records in memory and the imported keys on disk.
func cloneState(from *memdb.Txn) *memdb.Txn {
	db := New()
	txn := db.Txn(true)
	for table := range db.DBSchema().Tables {
		for record := range recordsInMemory(from, table) {
			insert(txn, table, record)
		}
	}
	return txn
}
