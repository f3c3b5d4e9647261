package state

import (
	"bytes"
	"slices"

	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/record/stamp"
)

// A KMIP object is a secret and its only version, which a restore always writes together.

const destroyedTwin = "has the ID of an object that was destroyed before the backup; destroy it if it is the same key"

// pruned reports whether a state may have dropped the tombstone of a KMIP object.
func pruned(in *View, s *entity.Secret) bool {
	store := secretStoreOf(in.txn, s.Tenant, s.Store)
	return s.KMIP != nil && store != nil && s.CreatedAt <= store.PrunedThrough
}

func (p *planner) restoreObject(backup *entity.Secret) {
	t := tablesByName[tableSecretVersions]
	v := secretVersionOf(p.backup.txn, backup.SecretRef, 1)
	switch twin := p.twinOf(backup); {
	case twin != nil:
		p.noteTwin(twin, backup)
		return
	case v == nil:
		p.addAs("", p.adding(tableSecrets, backup)) // a tombstone
		return
	case underRetiredMasterKey(p.txn, t, v):
		p.note(&p.plan.Skipped, tablesByName[tableSecrets], backup, retiredMasterKey)
		return
	}

	text := "is restored"
	next := p.withFreeNames(backup)
	material := *v
	if next != backup {
		if p.postpone() { // a later record may free the name, as a key does that this one replaced
			return
		}
		text += "; it is renamed, because a current object has its name"
	}

	retired := !entity.IsOwnObjectID(backup.Tenant, backup.Path) &&
		markedDeleted(p.cluster.txn, backup.Tenant, objectMark(backup.SecretRef))
	birthUnknown := backup.Stamps.Born.IsZero() && !p.backup.saw(stamp.Stamp{})
	mayBePruned := birthUnknown && pruned(p.cluster.View, backup)
	if mayBePruned || retired || mayBeErasedWithStore(p.cluster, v) {
		next = p.destroyedObject(next, &material)
		text = "may have been erased, and is restored as destroyed"
	}

	p.addAs(text, p.adding(tableSecrets, next), p.adding(tableSecretVersions, &material))
}

// twinOf returns the current object with the ID of a lost one, or nil. An import may have put it in another store, and
// users address an object by its ID alone.
func (p *planner) twinOf(backup *entity.Secret) *entity.Secret {
	if twin := kmipObjectOf(p.txn, backup.SecretRef); twin != nil {
		return twin
	}
	return (&View{txn: p.txn}).Tenant(backup.Tenant).KMIPObject(backup.Path)
}

// noteTwin reports a lost object whose ID an import has given to a current one.
func (p *planner) noteTwin(current, backup *entity.Secret) {
	switch t := tablesByName[tableSecrets]; {
	case backup.KMIP.Destroyed() && !current.KMIP.Destroyed():
		p.note(&p.plan.Skipped, t, current, destroyedTwin)
	case backup.KMIP.Destroyed():
		p.note(&p.plan.Kept, t, current, "was created separately on both sides and keeps its current state")
	case current.Store != backup.Store || !bytes.Equal(current.KMIP.Digest, backup.KMIP.Digest):
		p.skipKey(t, backup, "is not restored, because another object has its ID")
		p.restrictTwin(current, backup)
	case !p.restrictTwin(current, backup):
		p.note(&p.plan.Kept, t, current, "was created separately on both sides and keeps its current state")
	}
}

// restrictTwin gives an object the revocation and export restrictions of a lost object with the same ID and key. It
// reports whether that changes anything.
func (p *planner) restrictTwin(current, backup *entity.Secret) bool {
	now := current.KMIP
	then := backup.KMIP
	if now.Destroyed() || !bytes.Equal(now.Digest, then.Digest) {
		return false
	}

	object := *now
	if then.State > max(now.State, entity.ObjectActive) {
		object = *withRevocationOf(now, then)
	}
	object.Sensitive = now.Sensitive || then.Sensitive
	object.NotExtractable = now.NotExtractable || then.NotExtractable

	sameExportRestrictions := object.Sensitive == now.Sensitive && object.NotExtractable == now.NotExtractable
	if object.State == now.State && sameExportRestrictions {
		return false
	}

	p.change("was created separately on both sides and gets the backup's restrictions",
		p.changing(tableSecrets, current, withObject(current, &object, p.At), stamp.Set{}, diverged))
	return true
}

// withFreeNames returns an object whose names no other current object has.
func (p *planner) withFreeNames(s *entity.Secret) *entity.Secret {
	taken := func(name entity.ObjectName) bool { return nameTaken(p.txn, s, name) }
	if !slices.ContainsFunc(liveNames(s), taken) {
		return s
	}

	next := withObject(s, s.KMIP, s.UpdatedAt)
	next.KMIP.Names = freeNames(s, taken)
	return next
}

// destroyedObject returns an object as destroyed, and schedules the erasure of its material.
func (p *planner) destroyedObject(s *entity.Secret, material *entity.SecretVersion) *entity.Secret {
	if s.KMIP.Destroyed() {
		return s
	}

	p.scheduleSecretVersion(material)
	next := withObject(s, s.KMIP, p.At)
	next.KMIP.DestroyedAt = p.At
	return next
}

// takeObject takes an object whole, together with the cancellation of its destruction.
func (p *planner) takeObject(current, next, backup *entity.Secret) bool {
	v := secretVersionOf(p.txn, current.SecretRef, 1)
	if v == nil || backup.KMIP.Erased {
		return false
	}

	next.UpdatedAt = backup.UpdatedAt
	material := *v
	if backup.KMIP.Destroyed() {
		next.KMIP.DestroyedAt = backup.KMIP.DestroyedAt
		p.scheduleSecretVersion(&material)
	} else {
		material.DestroyAt = 0
		material.Destruction = keys.Destruction{}
	}

	named := p.withFreeNames(next)
	if named != next && p.postpone() {
		return true
	}

	p.mergeLocks(current, backup, named)
	if p.differs(named, current) {
		named.KMIP.Revision = current.KMIP.Revision + 1
	}

	return p.take(tableSecrets, current, named, backup, write{tablesByName[tableSecretVersions], v, &material})
}

// mergeObject applies the lost changes of any other object. It never undoes a revocation, a destruction or an export
// restriction.
func (p *planner) mergeObject(current, backup *entity.Secret, o order) {
	now := current.KMIP
	then := backup.KMIP

	unstamped := current.Stamps.Last().IsZero() && backup.Stamps.Last().IsZero()
	if unstamped && o == diverged { // revisions predate stamps
		o = backupOlder
		if then.Revision > now.Revision {
			o = backupNewer
		}
	}

	next := *current
	object := *now
	if o == backupNewer && !now.Destroyed() && !then.Erased {
		object = *withRevocationOf(then, now)
		object.Revision = now.Revision
		object.DestroyedAt = 0
		object.Fresh = now.Fresh && then.Fresh
		if then.State == now.State { // the dates that will change the state
			object = *withRevocationOf(&object, then)
		}
		object.Sensitive = now.Sensitive
		object.NotExtractable = now.NotExtractable
	}

	if o.lostChanges() && !now.Erased {
		object.Sensitive = object.Sensitive || then.Sensitive
		object.NotExtractable = object.NotExtractable || then.NotExtractable
	}

	if then.State > now.State {
		object.State = then.State
		if !now.Erased && !then.Erased { // a tombstone has no dates
			object = *withRevocationOf(&object, then)
		}
	}

	next.KMIP = &object
	merged := p.withFreeNames(&next)
	if !now.Erased {
		p.mergeLocks(current, backup, merged)
	}

	merged.KMIP.Revision = now.Revision
	if p.differs(merged, current) {
		merged.KMIP.Revision++
	}

	lostDestruction := o.lostChanges() && then.Destroyed()
	if !now.Destroyed() && (then.Erased || lostDestruction) {
		p.destroyObject(current, merged)
		return
	}

	p.merged(tableSecrets, current, merged, backup, o.forward())
}

// keepObject reports an object that only the cluster has, if the backup's state may have erased it without a trace. Other
// secrets are reported by version.
func (p *planner) keepObject(current *entity.Secret) {
	o := current.KMIP
	liveImport := o != nil && o.Imported && !o.Destroyed()
	if liveImport && markedDeleted(p.backup.txn, current.Tenant, objectMark(current.SecretRef)) {
		p.note(&p.plan.Skipped, tablesByName[tableSecrets], current, destroyedTwin)
		return
	}

	mayBePruned := pruned(p.backup.View, current) && !o.Destroyed()
	if mayBePruned && current.Stamps.Born.IsZero() && !p.cluster.saw(current.Stamps.Born) {
		p.note(&p.plan.Skipped, tablesByName[tableSecrets], current,
			"is kept, although it may have been erased before the backup")
	}
}

func (p *planner) revokeObject(current *entity.Secret) {
	if current.KMIP != nil && !current.KMIP.Destroyed() {
		p.destroyObject(current, current)
	}
}

// destroyObject destroys an object that the backup's state has destroyed. The cluster may be using it, so it gets a new
// waiting period.
func (p *planner) destroyObject(current, next *entity.Secret) {
	v := secretVersionOf(p.txn, current.SecretRef, 1)
	if v == nil {
		return
	}

	material := *v
	p.change("was destroyed before the backup and is scheduled for erasure",
		p.changing(tableSecrets, current, p.destroyedObject(next, &material), stamp.Set{}, diverged),
		write{tablesByName[tableSecretVersions], v, &material})
}

// mergeLocks sets the locks of the record that a restore writes. The cluster may be using the object, so a lost
// restriction gets a new waiting period, even if it was permanent in the backup.
func (p *planner) mergeLocks(current, backup, merged *entity.Secret) {
	merged.SetLocks(current.LocksAfter(merged.KMIP, p.At, func(cause entity.LockCause) (int64, bool) {
		i := slices.IndexFunc(backup.Locks, func(l entity.ObjectLock) bool { return l.Cause == cause })
		lockedInBackup := i >= 0
		if lockedInBackup && backup.Locks[i].Until == 0 {
			return 0, true
		}

		until := undoDeadline(p.txn, current.Tenant, cause, p.At, p.deadline(current.Tenant))
		return until, lockedInBackup || cause != entity.LockAttributes
	}))

	if !p.differs(merged.Locks, current.CurrentLocks()) { // keep the encoding of postponed locks
		merged.Locks = current.Locks
		merged.LocksDueAt = current.LocksDueAt
	}
}
