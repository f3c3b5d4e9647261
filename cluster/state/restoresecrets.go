package state

import (
	"cmp"
	"slices"

	"cryptoserve/engine/record/directory"
	"cryptoserve/engine/record/keys"
)

// A restore never rolls a secret back, because data may be encrypted with any of its versions. The result has the
// records of both states, and the current record where both have one. It omits what was destroyed after the backup.

// secretStoreDeleted reports whether a store of one state was deleted in the other. A state can have both a store and
// the record of its deletion, after a newer backup was restored over it. The store then counts.
func secretStoreDeleted(of, in *View, tenant, name string) bool {
	s, other := secretStoreOf(of.txn, tenant, name), secretStoreOf(in.txn, tenant, name)
	return s != nil && (other == nil || other.ID != s.ID) &&
		first[deletedRecord](in.txn, tableDeleted, indexID, tenant, s.ID) != nil
}

// newerThanStoreDeletion reports whether a current record was created after the backup's state deleted its store. That
// deletion cannot have erased the record: the cluster was rebuilt from an older backup and has kept using the store.
func (m *merger) newerThanStoreDeletion(r directory.SecretRef, createdAt int64) bool {
	if !secretStoreDeleted(m.current, m.backup, r.Tenant, r.Store) {
		return false
	}
	id := secretStoreOf(m.current.txn, r.Tenant, r.Store).ID
	return createdAt > first[deletedRecord](m.backup.txn, tableDeleted, indexID, r.Tenant, id).At
}

// storeKindDiffers reports whether a name belongs to a KMIP store in one state and to a key-value store in the other.
// The current store then wins. The other cannot be renamed, because its values are encrypted under its name.
func (m *merger) storeKindDiffers(tenant, name string) bool {
	then, now := secretStoreOf(m.backup.txn, tenant, name), secretStoreOf(m.current.txn, tenant, name)
	return then != nil && now != nil && then.KMIP != now.KMIP
}

// backupStoreOmitted reports whether the restore omits a store of the backup, with its contents and the grants for it.
func (m *merger) backupStoreOmitted(tenant, name string) bool {
	return secretStoreDeleted(m.backup, m.current, tenant, name) || m.storeKindDiffers(tenant, name)
}

// restoresObjects reports whether the restored store with the given name is a KMIP store.
func (m *merger) restoresObjects(r directory.SecretRef) bool {
	store := cmp.Or(secretStoreOf(m.current.txn, r.Tenant, r.Store), secretStoreOf(m.backup.txn, r.Tenant, r.Store))
	return store != nil && store.KMIP
}

// secretVersionErased reports whether a version of one state was erased in the other, which must lack it.
func secretVersionErased(of, in *View, v *directory.SecretVersion) bool {
	s := secretOf(in.txn, v.SecretRef)
	return secretStoreDeleted(of, in, v.Tenant, v.Store) ||
		s != nil && v.Number <= s.Versions && !secretStoreDeleted(in, of, v.Tenant, v.Store)
}

// mergeSecretStore, mergeSecret and mergeSecretVersion return the restored form of a backed-up record, or nil.
func (m *merger) mergeSecretStore(r *directory.SecretStore) any {
	if now := secretStoreOf(m.current.txn, r.Tenant, r.Name); now != nil {
		if m.storeKindDiffers(r.Tenant, r.Name) && !secretStoreDeleted(m.backup, m.current, r.Tenant, r.Name) {
			m.notePreserved(r.Tenant, "secret store %s of tenant %s is not restored, because a store of another kind has its "+
				"name; delete that store and restore again", r.Name, r.Tenant)
		}
		if m.backupStoreOmitted(r.Tenant, r.Name) {
			return now
		}
		next := *now
		next.PrunedThrough = max(r.PrunedThrough, now.PrunedThrough)
		added := slices.DeleteFunc(storeIDs(r), func(id string) bool { return slices.Contains(storeIDs(now), id) })
		next.MergedIDs = slices.Concat(now.MergedIDs, added)
		return &next
	}
	if secretStoreDeleted(m.backup, m.current, r.Tenant, r.Name) {
		m.notePreserved(r.Tenant, "secret store %s of tenant %s remains deleted", r.Name, r.Tenant)
		return nil
	}
	return r
}

func (m *merger) mergeSecret(r *directory.Secret) any {
	if m.restoresObjects(r.SecretRef) {
		return m.mergeObjectSecret(r.SecretRef)
	}
	now, deleted := secretOf(m.current.txn, r.SecretRef), m.backupStoreOmitted(r.Tenant, r.Store)
	switch {
	case now == nil && deleted:
		return nil
	case now == nil:
		return r
	case deleted || now.Versions >= r.Versions:
		return now
	}
	next := *r // the current state has lost writes, or was rebuilt from an older backup
	next.RemovedThrough = max(r.RemovedThrough, now.RemovedThrough)
	return &next
}

func (m *merger) mergeSecretVersion(r *directory.SecretVersion) any {
	now := secretVersionOf(m.current.txn, r.SecretRef, r.Number)
	switch {
	case now == nil && m.storeKindDiffers(r.Tenant, r.Store):
		return nil
	case m.restoresObjects(r.SecretRef):
		return m.mergeObjectVersion(r.SecretRef)
	case now != nil:
		if now.CreatedAt != r.CreatedAt && !m.backupStoreOmitted(r.Tenant, r.Store) {
			m.notePreserved(r.Tenant, "version %d of secret %s keeps its current value; the backup has another "+
				"value under this number", r.Number, r.Name())
		}
		return now
	}
	generation, _ := keys.SealedUnder(r.Sealed)
	switch {
	case secretVersionErased(m.backup, m.current, r):
		m.notePreserved(r.Tenant, "version %d of secret %s remains destroyed", r.Number, r.Name())
		return nil
	case generationRetired(m.current.txn, generation):
		m.notePreserved(r.Tenant, "version %d of secret %s is destroyed because its master key was retired", r.Number, r.Name())
		return nil
	}
	next := *r
	next.DestroyAt = m.postponedDeadline(r.DestroyAt)
	return &next
}

// mergeNewerSecretVersion returns the restored form of a current version that the backup lacks. If the backup shows
// that the version was destroyed, the current state comes from an older backup and may have used the number again, so
// the version gets a new waiting period instead of being erased.
func (m *merger) mergeNewerSecretVersion(v *directory.SecretVersion) *directory.SecretVersion {
	if !secretVersionErased(m.current, m.backup, v) || m.newerThanStoreDeletion(v.SecretRef, v.CreatedAt) {
		m.notePreserved(v.Tenant, "version %d of secret %s is newer than the backup and is kept", v.Number, v.Name())
		return v
	}
	m.notePreserved(v.Tenant, "version %d of secret %s was destroyed before the backup and is scheduled for destruction",
		v.Number, v.Name())
	next := *v
	next.DestroyAt = max(v.DestroyAt, m.at+directory.DefaultDestroyWait)
	return &next
}

// keepsSecretRecord reports whether a current record is a store, secret or version that survives the merge with its
// form in the backup. The restore only adds to a store.
func (m *merger) keepsSecretRecord(now, then any) bool {
	switch now.(type) {
	case *directory.SecretStore:
		return true
	case *directory.Secret, *directory.SecretVersion:
		return m.merge(then) == now
	default:
		return false
	}
}
