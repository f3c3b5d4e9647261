package state

import (
	"cmp"
	"math"

	"cryptoserve/engine/record/entity"
)

// A restore never rolls a secret back, because data may be encrypted with any of its versions.

func secretPlan() restorePlan[entity.Secret] {
	return restorePlan[entity.Secret]{
		same:  sameSecret,
		moved: movedSecret,
		trace: hasSecretTrace,
		lost:  restoreLostSecret,
		keep:  keepOfSecret,
		whole: func(p *planner, current, next, backup *entity.Secret) bool { // mergeSecret takes other secrets whole
			return next.KMIP != nil && !p.isGone(tableSecretStores, next.Tenant, next.Store) &&
				p.takeObject(current, next, backup)
		},
		erased: func(r *entity.Secret) bool {
			erasedObject := r.KMIP != nil && r.KMIP.Erased
			return r.Erased || erasedObject
		},
		both:    mergeSecretOrObject,
		revoked: revokeSecretOrObject,
		newer:   (*planner).keepObject,
	}
}

func hasSecretTrace(in *side, r *entity.Secret) bool {
	if deletedWithStore(in, r.SecretRef, r.Stamps, r.CreatedAt) || secretEvicted(in, r) {
		return true
	}
	return pruned(in.View, r) && in.saw(r.Stamps.Born) // see restoreObject and keepObject
}

func restoreLostSecret(p *planner, r *entity.Secret) {
	switch {
	case p.isGone(tableSecretStores, r.Tenant, r.Store):
		destroyedObject := r.KMIP != nil && r.KMIP.Destroyed()
		if destroyedObject {
			p.mark(r.Tenant, objectMark(r.SecretRef))
		}

		removedImport := r.Imported && r.Removed
		if removedImport {
			p.mark(r.Tenant, importMark(r.Store, firstRef(r).Path))
		}
	case r.KMIP != nil:
		p.restoreObject(r)
	case secretOf(p.txn, r.SecretRef) == nil:
		next := *r
		next.RestoredAside = r.FirstPath != ""
		p.addAs("", p.adding(tableSecrets, &next), p.addingNewest(r, r)...)
	default: // its versions get another path, and so do its erasures
		w := p.besideSecret(r)
		neverWritten := r.Versions == 0 && !r.Removed
		if neverWritten && w.old == nil {
			p.addAs("is restored under this path, because another secret has its name", w)
		} else if len(p.erasedThere(r)) > 0 && w.next != nil && p.differs(w.old, w.next) {
			p.step(w)
		}

		p.last = append(p.last, func() { p.returnPath(r) })
	}
}

func mergeSecretOrObject(p *planner, current, backup *entity.Secret, o order) {
	switch {
	case p.isGone(tableSecretStores, backup.Tenant, backup.Store):
	case current.KMIP != nil:
		p.mergeObject(current, backup, o)
	default:
		p.mergeSecret(current, backup, o)
		p.noteLostMove(current, backup, o)
	}
}

func revokeSecretOrObject(p *planner, r *entity.Secret) {
	if secretEvicted(p.backup, r) && !restoredBeside(r) {
		p.mark(r.Tenant, evictionID(r))
	}
	p.revokeObject(r) // the versions of other secrets are scheduled for destruction
}

func keepOfSecret(next, current *entity.Secret) {
	next.SecretRef = current.SecretRef
	next.FirstPath = current.FirstPath
	next.UpdatedAt = current.UpdatedAt
	next.Reserved = current.Reserved
	next.Erasures = current.Erasures
	next.Erased = current.Erased
	next.ReturnedAt = current.ReturnedAt
	next.RestoredAside = current.RestoredAside
	next.Locks = current.Locks
	next.LocksDueAt = current.LocksDueAt

	if now := current.KMIP; now != nil {
		object := *next.KMIP
		object.Revision = now.Revision
		object.Fresh = object.Fresh && now.Fresh
		if object.Destroyed() {
			object.DestroyedAt = now.DestroyedAt
		}
		next.KMIP = &object
	}
}

// addingNewest returns the write that adds a secret's newest version, if that was lost. It must be applied with the
// secret's record, or readers would find the secret destroyed.
func (p *planner) addingNewest(s, backup *entity.Secret) []write {
	t := tablesByName[tableSecretVersions]
	v := secretVersionOf(p.backup.txn, backup.SecretRef, s.Versions)
	if v == nil {
		return nil
	}

	present := secretVersionOf(p.txn, s.SecretRef, s.Versions) != nil || movedSecretVersion(p.txn, v) != nil
	if present || p.deletedHere(t, v) || underRetiredMasterKey(p.txn, t, v) {
		return nil
	}

	w := p.addingSecretVersion(v, s)
	p.noteAdded(w, "is restored")
	return []write{w}
}

// addingSecretVersion returns the write that adds a lost version to a secret. If the secret has been removed since, the
// version goes the way of the others.
func (p *planner) addingSecretVersion(v *entity.SecretVersion, s *entity.Secret) write {
	next := *versionAt(v, s.SecretRef)
	removed := v.Number <= s.RemovedThrough
	if v.DestroyAt == 0 && (removed || mayBeErasedWithStore(p.cluster, v)) {
		p.scheduleSecretVersion(&next)
		p.joinsDeletion(tableSecretVersions, &next, &next.Stamps)
	}

	return p.adding(tableSecretVersions, &next)
}

func (p *planner) scheduleSecretVersion(v *entity.SecretVersion) {
	if v.DestroyAt != 0 {
		return
	}

	v.DestroyAt = p.deadline(v.Tenant)
	v.Reason = restoredDestruction
	if then := movedSecretVersion(p.backup.txn, v); then != nil {
		v.DestroyAt = max(v.DestroyAt, then.DestroyAt)
		v.Destruction = then.Destruction
	}
}

// withNumbersOf returns a copy of a secret that makes room for the versions of a secret in the backup, and knows which of
// them were erased.
func (p *planner) withNumbersOf(current, backup *entity.Secret) *entity.Secret {
	next := *current
	p.raiseNumbers(&next.Versions, &next.Reserved, backup.Versions, backup.Reserved)
	if next.KeepsErasures() {
		next.Erasures = current.ErasedNumbers().With(p.erasedThere(backup)...)
	}

	if backup.RemovedThrough >= current.RemovedThrough && backup.Versions > current.Versions {
		next.Removed = false // the backup's state wrote it after the removal
	} else if next.Removed {
		next.RemovedThrough = next.Versions
	}

	return &next
}

func (p *planner) erasedThere(backup *entity.Secret) entity.Numbers {
	if _, known := p.erased[backup.SecretRef]; !known {
		p.erased[backup.SecretRef] = erasedVersions(p.backup.txn, backup)
	}
	return p.erased[backup.SecretRef]
}

// removedThrough returns how far a secret follows its removal in the backup. A removal hides versions, so it must end below
// the first one that stays usable.
func (p *planner) removedThrough(current, backup *entity.Secret) uint32 {
	if backup.RemovedThrough <= current.RemovedThrough {
		return current.RemovedThrough
	}

	for _, v := range secretVersionsNumbered(p.txn, current.SecretRef, nil) {
		removedOnlyThere := v.Number > current.RemovedThrough && v.Number <= backup.RemovedThrough
		if removedOnlyThere && v.DestroyAt == 0 && !p.schedules(v) {
			return v.Number - 1
		}
	}
	return backup.RemovedThrough
}

// schedules reports whether the restore will schedule the destruction of a version that the cluster has.
func (p *planner) schedules(v *entity.SecretVersion) bool {
	if then := movedSecretVersion(p.backup.txn, v); then != nil {
		return then.DestroyAt != 0 && p.orderOf(v.Stamps, then.Stamps).lostChanges()
	}

	deleted, _ := p.backup.deleted(tablesByName[tableSecretVersions], v)
	return deleted
}

func (p *planner) mergeSecret(current, backup *entity.Secret, o order) {
	next := *current
	if o == backupNewer {
		next = *backup
		keepOfSecret(&next, current)
		next.UpdatedAt = backup.UpdatedAt
		next.Versions = current.Versions
		next.Removed = false
		next.RemovedThrough = min(current.RemovedThrough, backup.RemovedThrough)
	}

	here := secretStoreOf(p.txn, current.Tenant, current.Store)
	there := secretStoreOf(p.backup.txn, backup.Tenant, backup.Store)
	bothHaveStore := here != nil && there != nil
	if o == diverged && backup.Retention.MaxVersionsSet && bothHaveStore {
		raiseVersionLimit(&next.Retention, here.RetentionOf(current), there.RetentionOf(backup))
	}

	next = *p.withNumbersOf(&next, backup)
	if next.Versions > current.Versions && backup.Origin != nil {
		next.Origin = backup.Origin // it says how the current version is numbered at the source
	}
	if o.lostChanges() {
		next.RemovedThrough = p.removedThrough(&next, backup)
		next.RequireCAS = next.RequireCAS || backup.RequireCAS
		followsRemoval := backup.Removed && next.RemovedThrough == next.Versions
		next.Removed = next.Removed || followsRemoval
	}

	stamps := backup.Stamps
	if !o.lostChanges() { // an older stamp would hide the cluster's changes from a later restore
		stamps = current.Stamps
	}
	w := p.changing(tableSecrets, current, &next, stamps, o.forward())

	var newest []write
	if next.Versions > current.Versions {
		newest = p.addingNewest(&next, backup)
		p.noteOvertakenValue(current)
	}

	text := ""
	switch v := secretVersionOf(p.backup.txn, backup.SecretRef, next.Versions); {
	case o == diverged && next.Versions > current.Versions && !next.Removed:
		text = "gets its current version from the backup, which has a higher number; its own versions are kept"
		if v == nil || v.DestroyAt != 0 {
			text += "; that version is destroyed or scheduled for destruction, so write the secret again"
		}
	case next.RemovedThrough != current.RemovedThrough,
		next.RequireCAS != current.RequireCAS,
		next.Retention != current.Retention:
		text = recoveredWhole
	}
	p.change(text, w, newest...)
}

// noteOvertakenValue reports a secret whose current version gives way to a lost one that may be older. The cluster wrote
// it before it had reserved the lost numbers, or another site has reserved more.
func (p *planner) noteOvertakenValue(s *entity.Secret) {
	v := secretVersionOf(p.cluster.txn, s.SecretRef, s.Current())
	if v == nil || movedSecretVersion(p.backup.txn, v) != nil {
		return
	}

	if !p.backup.saw(v.Stamps.Born) || p.isReused(v.Stamps.Born) {
		p.reviews = append(p.reviews, func() {
			p.note(&p.plan.Skipped, tablesByName[tableSecrets], s, "has a current value that the backup lacks, but a "+
				"lost version with a higher number replaces it; to keep it, read it first and write that value again afterward")
		})
	}
}

// noteLostMove reports a secret that keeps a path at which the backup's state has removed it.
func (p *planner) noteLostMove(current, backup *entity.Secret, o order) {
	other := secretOf(p.backup.txn, current.SecretRef)
	pathReused := other != nil && !sameSecret(other, current)
	hasNewerPath := o == backupNewer && current.Path != backup.Path
	movedAgain := pathReused || hasNewerPath
	hasSameMove := current.FirstPath != "" && !movedAgain
	if !p.unseen || hasSameMove || backup.FirstPath == "" {
		return
	}

	p.reviews = append(p.reviews, func() {
		if now := movedSecret(p.txn, backup); now != nil && now.FirstPath == current.FirstPath && !now.Removed {
			p.note(&p.plan.Skipped, tablesByName[tableSecrets], now, "stays readable at this path, although it was "+
				"deleted here before the backup; delete or replace it again")
		}
	})
}

// onlyHasNewerVersion reports whether a record is a secret that differs from "want" only by a higher current version.
func (p *planner) onlyHasNewerVersion(record, want any) bool {
	now, ok := record.(*entity.Secret)
	if !ok {
		return false
	}

	same := *now
	same.Versions = want.(*entity.Secret).Versions
	return now.Versions > same.Versions && !now.Removed && !p.differs(&same, want)
}

// raiseVersionLimit applies the backup's limit if it keeps more versions than the current one, so that the next write
// does not prune what a restore has brought back. It never sets 0, which would defer to the store's or secret's limit.
func raiseVersionLimit(next *entity.SecretRetention, current, backup entity.SecretRetention) {
	limit := cmp.Or(backup.MaxVersions, math.MaxInt32)
	keepsMore := current.MaxVersions != 0 && limit > current.MaxVersions
	if keepsMore {
		next.MaxVersions = limit
		next.MaxVersionsSet = true
	}
}
