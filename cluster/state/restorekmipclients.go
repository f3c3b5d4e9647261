package state

import (
	"fmt"
	"slices"

	"cryptoserve/engine/record/directory"
)

// mergeNewerKMIPClient returns the restored form of a current application that the backup lacks, or nil unless it is
// only a KMIP client. Such a client is kept with its objects, because its data is unreadable until it is enrolled
// again. It is disabled if it joined a store of the backup, so that a restore still revokes all newer access to the
// backup's keys.
func (m *merger) mergeNewerKMIPClient(a *directory.Application) any {
	otherKind := func(g directory.SecretGrant) bool {
		store := secretStoreOf(m.current.txn, a.Tenant, g.Store)
		return store == nil || !store.KMIP
	}
	if a.KMIPCertificate == nil || len(a.SecretGrants) == 0 || len(a.Grants)+len(a.PrefixGrants) > 0 ||
		slices.ContainsFunc(a.SecretGrants, otherKind) {
		return nil
	}
	next, note := *a, "KMIP client %s is newer than the backup and is kept"
	next.NotBefore = max(a.NotBefore, m.at) // revoke all earlier tokens, since a restore loses revocation records
	if a.Status == directory.Enabled && slices.ContainsFunc(a.SecretGrants, func(g directory.SecretGrant) bool {
		return m.backupKnowsStore(a.Tenant, g.Store)
	}) {
		next.Status, next.DisabledByAdmin = directory.Disabled, true
		note += ", but disabled because it joined a store of the backup; enable it with 'cryptoserve app enable'"
	}
	for n := 2; hasNamesake(m.backup, &next) || next.Name != a.Name && hasNamesake(m.current, &next); n++ {
		next.Name = fmt.Sprintf("%.240s-%d", a.Name, n)
	}
	if next.Name != a.Name {
		note += "; it is renamed because an application in the backup has its name"
	}
	m.notePreserved(a.Tenant, note, a.ID)
	if next.NotBefore == a.NotBefore && next.Status == a.Status && next.Name == a.Name {
		return a
	}
	return &next
}

// applicationDroppedByRestore is droppedByRestore for an application of the backup, which may be nil. A restore may
// have kept a KMIP client, so a missing one counts as deleted.
func (m *merger) applicationDroppedByRestore(a *directory.Application) bool {
	return a != nil && a.KMIPCertificate == nil && m.droppedByRestore(a.CreatedAt)
}

// backupKnowsStore reports whether a current store is in the backup, or was deleted before it.
func (m *merger) backupKnowsStore(tenant, name string) bool {
	return secretStoreOf(m.backup.txn, tenant, name) != nil && !m.backupStoreOmitted(tenant, name) ||
		secretStoreDeleted(m.current, m.backup, tenant, name)
}

// hasNamesake reports whether a state has an application with the same creator, name and environment as a.
func hasNamesake(v *View, a *directory.Application) bool {
	return first[directory.Application](v.txn, tableApplications, indexOwner, a.CreatedBy, a.Tenant, a.Name, a.Environment) != nil
}
