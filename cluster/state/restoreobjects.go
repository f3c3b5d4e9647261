package state

import (
	"slices"

	"cryptoserve/engine/record/directory"
	"cryptoserve/engine/record/keys"
)

// As with secrets, a restore keeps the KMIP objects of both states. Where both have an object, the higher revision
// applies, but a revocation, a destruction or an export restriction in the current state is never undone.

// restoredObject holds the restored records of a KMIP object. The version is nil for a tombstone, and both are nil if
// the object is omitted.
type restoredObject struct {
	secret  *directory.Secret
	version *directory.SecretVersion
	// warning completes the sentence "the object ..." if the restore itself destroys the object.
	warning string
}

func objectIn(v *View, r directory.SecretRef) restoredObject {
	return restoredObject{secret: kmipObjectOf(v.txn, r), version: secretVersionOf(v.txn, r, 1)}
}

// mergeObjectSecret and mergeObjectVersion return the restored form of a record from either state, or nil. The first
// reports what needs attention, so that the routine notes of the second cannot crowd it out.
func (m *merger) mergeObjectSecret(r directory.SecretRef) any {
	o := m.mergeObject(r)
	if o.secret == nil {
		return nil
	}
	if o.warning != "" {
		m.notePreserved(r.Tenant, "KMIP object %s "+o.warning, r.Name())
	}
	taken := func(name directory.ObjectName) bool { return m.nameStaysTaken(o.secret, name) }
	if !slices.ContainsFunc(liveNames(o.secret), taken) {
		return o.secret
	}
	m.notePreserved(r.Tenant, "KMIP object %s is renamed, because a current object has its name", r.Name())
	next := withObject(o.secret, o.secret.Object, o.secret.UpdatedAt)
	next.Object.Names = freeNames(o.secret, taken)
	return next
}

func (m *merger) mergeObjectVersion(r directory.SecretRef) any {
	o, then := m.mergeObject(r), kmipObjectOf(m.backup.txn, r)
	switch {
	case o.warning != "":
	case then == nil:
		m.notePreserved(r.Tenant, "KMIP object %s is newer than the backup and is kept", r.Name())
	case o.version == nil || o.secret.Object.Destroyed() && !then.Object.Destroyed():
		m.notePreserved(r.Tenant, "KMIP object %s remains destroyed", r.Name())
	case o.secret.Object.State > max(then.Object.State, directory.ObjectActive):
		m.notePreserved(r.Tenant, "KMIP object %s remains %s", r.Name(), o.secret.Object.State)
	}
	if o.version == nil {
		return nil
	}
	return o.version
}

// nameStaysTaken reports whether a restored object must give up a name. The object that has it now keeps it.
func (m *merger) nameStaysTaken(s *directory.Secret, name directory.ObjectName) bool {
	if name.Shared || slices.Contains(liveNames(secretOf(m.current.txn, s.SecretRef)), name) {
		return false
	}
	for other := range kmipObjectsNamed(m.current.txn, s.Tenant, s.Store, name.Value) {
		if excludes(m.mergeObject(other.SecretRef).secret, s, name) {
			return true
		}
	}
	return nameTaken(m.backup.txn, s, name) // possible for the replacement name
}

// mergeObject returns the restored form of an object, except for name collisions.
func (m *merger) mergeObject(r directory.SecretRef) restoredObject {
	then, now := objectIn(m.backup, r), objectIn(m.current, r)
	if m.backupStoreOmitted(r.Tenant, r.Store) {
		then = restoredObject{}
	}
	switch {
	case then.secret == nil && now.secret == nil:
		return restoredObject{}
	case now.secret == nil:
		return m.mergeLostObject(then)
	case then.secret == nil:
		if m.erasedWithoutTombstone(now.secret) {
			return m.destroyAgain(now, destroyedBeforeBackup)
		}
		return now
	}
	old, object := then.secret.Object, now.secret.Object
	if old.Revision > object.Revision && !old.Erased && !object.Destroyed() { // the current state has lost writes
		old, now.secret = object, withObject(then.secret, old, then.secret.UpdatedAt)
		object = now.secret.Object
		object.Sensitive, object.NotExtractable = object.Sensitive || old.Sensitive, object.NotExtractable || old.NotExtractable
		if object.Destroyed() {
			now.version = m.scheduledVersion(now.version, then.version.DestroyAt)
			now.warning = destroyedBeforeBackup
		}
	}
	if old.State > object.State {
		if !old.Erased && !object.Erased { // a tombstone has no dates
			object = withRevocationOf(object, old)
		}
		now.secret = withObject(now.secret, object, now.secret.UpdatedAt)
		now.secret.Object.State = old.State
	}
	if then.secret.Object.Erased {
		return m.destroyAgain(now, destroyedBeforeBackup)
	}
	return now
}

const destroyedBeforeBackup = "was destroyed before the backup and is scheduled for erasure"

// erasedWithoutTombstone reports whether the backup's state has erased a current object that it lacks, or may have.
// Only a backup that is ahead of the current state can have.
func (m *merger) erasedWithoutTombstone(s *directory.Secret) bool {
	if secretStoreDeleted(m.current, m.backup, s.Tenant, s.Store) {
		return !m.newerThanStoreDeletion(s.SecretRef, s.CreatedAt)
	}
	pruned := m.prunedThrough(m.backup, s.SecretRef)
	return pruned > m.prunedThrough(m.current, s.SecretRef) && s.CreatedAt <= pruned
}

// mergeLostObject returns the restored form of an object that only the backup has.
func (m *merger) mergeLostObject(o restoredObject) restoredObject {
	pruned := o.secret.CreatedAt <= m.prunedThrough(m.current, o.secret.SecretRef)
	switch {
	case pruned && (o.version == nil || m.descends): // otherwise, the object may be a lost write
		return restoredObject{}
	case o.version == nil:
		return o
	}
	if generation, _ := keys.SealedUnder(o.version.Sealed); generationRetired(m.current.txn, generation) {
		return restoredObject{
			secret: erasedObject(m.destroyAgain(o, "").secret), warning: "is destroyed because its master key was retired",
		}
	}
	v := *o.version
	v.DestroyAt = m.postponedDeadline(v.DestroyAt)
	if o.version = &v; pruned {
		return m.destroyAgain(o, "is presumed destroyed after the backup and is scheduled for erasure")
	}
	return o
}

// prunedThrough returns SecretStore.PrunedThrough in one of the states, or 0 unless both have the same store.
func (m *merger) prunedThrough(in *View, r directory.SecretRef) int64 {
	then, now := secretStoreOf(m.backup.txn, r.Tenant, r.Store), secretStoreOf(m.current.txn, r.Tenant, r.Store)
	if then == nil || now == nil || !slices.Contains(storeIDs(now), then.ID) && !slices.Contains(storeIDs(then), now.ID) {
		return 0
	}
	return secretStoreOf(in.txn, r.Tenant, r.Store).PrunedThrough
}

// destroyAgain destroys an object that the other state has erased, or may have. The object gets a new waiting period,
// because it may be in use.
func (m *merger) destroyAgain(o restoredObject, warning string) restoredObject {
	if o.secret.Object.Destroyed() {
		return o
	}
	at := max(m.at, 1) // a preview has no time
	next := withObject(o.secret, o.secret.Object, at)
	next.Object.DestroyedAt = at
	return restoredObject{secret: next, version: m.scheduledVersion(o.version, 0), warning: warning}
}

// scheduledVersion returns a copy of v that is erased after the default waiting period, or at the given time if later.
func (m *merger) scheduledVersion(v *directory.SecretVersion, at int64) *directory.SecretVersion {
	next := *v
	next.DestroyAt = max(at, m.at+directory.DefaultDestroyWait)
	return &next
}
