package state

import (
	"cmp"
	"slices"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/stamp"
)

// A restore never rolls a secret back, because data may be encrypted with any of its versions.

func storeRecovery() recovery[entity.SecretStore] {
	return recovery[entity.SecretStore]{
		class:     classKeyOwner,
		stamps:    func(r *entity.SecretStore) *stamp.Set { return &r.Stamps },
		createdAt: func(r *entity.SecretStore) int64 { return r.CreatedAt },
		admits:    func(txn *memdb.Txn, _, next *entity.SecretStore) bool { return overlappingStore(txn, next) == nil },
	}
}

func storePlan() restorePlan[entity.SecretStore] {
	return restorePlan[entity.SecretStore]{
		same:  sameStore,
		trace: func(in *side, r *entity.SecretStore) bool { return storeMarkedDeleted(in, r.Tenant, r.Name) },
		lost: func(p *planner, r *entity.SecretStore) {
			t := tablesByName[tableSecretStores]
			switch current, other := secretStoreOf(p.txn, r.Tenant, r.Name), overlappingStore(p.txn, r); {
			case other != nil:
				p.skipKey(t, r, "is not restored, because its name overlaps that of the store "+other.Name+"; delete that "+
					"store and restore again")
			case current == nil:
				next := *r
				if next.PrunedThrough = 0; p.add(tableSecretStores, &next) {
					p.takePruningLast(r)
				}
			case current.KMIP == r.KMIP && current.Unversioned == r.Unversioned:
				mergeStore(p, current, r, diverged)
				p.note(&p.plan.Skipped, t, r, "is combined with another store that has its name; check its settings")
			default: // the store cannot be renamed, because its values are encrypted under its name
				p.skipKey(t, r, "is not restored, because a store of another kind has its name; delete that "+
					"store and restore again")
			}
		},
		keep: func(next, current *entity.SecretStore) { // the stores may have been combined
			next.ID, next.CreatedAt, next.CreatedBy = current.ID, current.CreatedAt, current.CreatedBy
			next.MergedIDs, next.PrunedThrough = current.MergedIDs, current.PrunedThrough
		},
		whole: func(p *planner, current, next, backup *entity.SecretStore) bool {
			taken := p.take(tableSecretStores, current, next, backup)
			if taken {
				mergeStore(p, secretStoreOf(p.txn, next.Tenant, next.Name), backup, backupOlder)
			}
			return taken
		},
		both: mergeStore,
		revoked: func(p *planner, r *entity.SecretStore) { // its values are scheduled for destruction
			if secretStoreOf(p.backup.txn, r.Tenant, r.Name) == nil {
				p.noteLostDeletion(tablesByName[tableSecretStores], r)
			}
		},
	}
}

func sameStore(a, b *entity.SecretStore) bool {
	return slices.Contains(storeIDs(a), b.ID) || slices.Contains(storeIDs(b), a.ID)
}

// storeMarkedDeleted reports whether a state has deleted the other state's store with the given name. If the state has
// both the store and its tombstone, which a restore brought, the store counts.
func storeMarkedDeleted(in *side, tenant, name string) bool {
	s, own := secretStoreOf(in.other.txn, tenant, name), secretStoreOf(in.txn, tenant, name)
	return s != nil && (own == nil || !sameStore(own, s)) && markedDeleted(in.txn, tenant, s.ID)
}

// deletedWithStore reports whether a state deleted the store of one of the other state's records. A record without stamps
// is exempt if a state has kept using the store, unless the cluster has seen the record.
func deletedWithStore(in *side, r entity.SecretRef, stamps stamp.Set, createdAt int64) bool {
	own := secretStoreOf(in.txn, r.Tenant, r.Store)
	return slices.ContainsFunc(storeDeletions(in, r, stamps, createdAt), func(id string) bool {
		outlived := own != nil && slices.Contains(storeIDs(own), id) || !in.isBackup && markedDeleted(in.other.txn, r.Tenant, id)
		return !stamps.Born.IsZero() || !outlived || !in.isBackup && in.saw(stamps.Born)
	})
}

// storeDeletions returns the IDs of a record's store that a state has deleted. If the record has no stamps, it omits the
// deletions from before the record was created, on a site that kept using the store.
func storeDeletions(in *side, r entity.SecretRef, stamps stamp.Set, createdAt int64) []string {
	s := secretStoreOf(in.other.txn, r.Tenant, r.Store)
	if s == nil {
		return nil
	}
	return slices.DeleteFunc(storeIDs(s), func(id string) bool {
		mark := first[deletedRecord](in.txn, tableDeleted, indexID, r.Tenant, id)
		return mark == nil || stamps.Born.IsZero() && createdAt > mark.At
	})
}

// mayBeErasedWithStore reports whether a state may have erased a version that deletedWithStore exempts. Such a version
// comes back from a backup with a deadline, so that it is neither usable nor lost. If the cluster has it, it is reported.
func mayBeErasedWithStore(in *side, v *entity.SecretVersion) bool {
	return v.Stamps.Born.IsZero() && len(storeDeletions(in, v.SecretRef, v.Stamps, v.CreatedAt)) > 0
}

func mergeStore(p *planner, current, backup *entity.SecretStore, o order) {
	if next := *current; o.lostChanges() && current.Unversioned == backup.Unversioned {
		next.RequireCAS = current.RequireCAS || backup.RequireCAS
		if backup.Retention.MaxVersionsSet || !sameStore(current, backup) {
			raiseVersionLimit(&next.Retention, current.Retention, backup.Retention)
		}
		p.change(mergeTexts[o], p.changing(tableSecretStores, current, &next, backup.Stamps, o))
		current = secretStoreOf(p.txn, current.Tenant, current.Name)
	}
	next := *current
	added := slices.DeleteFunc(storeIDs(backup), func(id string) bool { return slices.Contains(storeIDs(current), id) })
	next.MergedIDs = slices.Concat(current.MergedIDs, added)
	p.amend(tableSecretStores, current, &next)
	p.takePruningLast(backup)
}

// takePruningLast takes a store's PrunedThrough after its objects. If the restore is interrupted, the objects that are
// still missing would otherwise seem to have been erased.
func (p *planner) takePruningLast(backup *entity.SecretStore) {
	p.last = append(p.last, func() {
		if current := secretStoreOf(p.txn, backup.Tenant, backup.Name); current != nil {
			next := *current
			next.PrunedThrough = max(current.PrunedThrough, backup.PrunedThrough)
			p.amend(tableSecretStores, current, &next)
		}
	})
}

func secretRecovery() recovery[entity.Secret] {
	return recovery[entity.Secret]{
		class:     classKeyOwner,
		stamps:    func(r *entity.Secret) *stamp.Set { return &r.Stamps },
		createdAt: func(r *entity.Secret) int64 { return r.CreatedAt },
		unmove:    func(r *entity.Secret) { r.SecretRef = firstRef(r) },
		forked: func(f *fork, r *entity.Secret) {
			if r.KMIP == nil {
				r.Erasures = erasedVersions(f.from.txn, r)
				r.Reserved = f.reserve(r.Versions, r.Reserved)
				r.Erased = r.Removed && !hasSecretVersions(f.from.txn, r.SecretRef) // a backup may predate the field
			}
		},
	}
}

func secretPlan() restorePlan[entity.Secret] {
	return restorePlan[entity.Secret]{
		same:  sameSecret,
		moved: movedSecret,
		trace: func(in *side, r *entity.Secret) bool {
			return deletedWithStore(in, r.SecretRef, r.Stamps, r.CreatedAt) || secretEvicted(in, r) ||
				pruned(in.View, r) && in.saw(r.Stamps.Born) // see restoreObject and keepObject
		},
		lost: func(p *planner, r *entity.Secret) {
			switch {
			case p.isGone(tableSecretStores, r.Tenant, r.Store):
				if r.KMIP != nil && r.KMIP.Destroyed() && since6(p.txn) {
					p.mark(r.Tenant, objectMark(r.SecretRef))
				}
				if r.Imported && r.Removed && since6(p.txn) {
					p.mark(r.Tenant, importMark(r.Store, firstRef(r).Path))
				}
			case r.KMIP != nil:
				p.restoreObject(r)
			case secretOf(p.txn, r.SecretRef) == nil:
				next := *r
				next.RestoredAside = r.FirstPath != "" && since6(p.txn)
				p.addAs("", p.adding(tableSecrets, &next), p.addingNewest(r, r)...)
			default: // its versions get another path, and so do its erasures
				if w := p.besideSecret(r); r.Versions == 0 && !r.Removed && w.old == nil {
					p.addAs("is restored under this path, because another secret has its name", w)
				} else if len(p.erasedThere(r)) > 0 && w.next != nil && p.differs(w.old, w.next) {
					p.step(w)
				}
				p.last = append(p.last, func() { p.returnPath(r) })
			}
		},
		keep: keepOfSecret,
		whole: func(p *planner, current, next, backup *entity.Secret) bool { // mergeSecret takes other secrets whole
			return next.KMIP != nil && !p.isGone(tableSecretStores, next.Tenant, next.Store) &&
				p.takeObject(current, next, backup)
		},
		erased: func(r *entity.Secret) bool { return r.Erased || r.KMIP != nil && r.KMIP.Erased },
		both: func(p *planner, current, backup *entity.Secret, o order) {
			switch {
			case p.isGone(tableSecretStores, backup.Tenant, backup.Store):
			case current.KMIP != nil:
				p.mergeObject(current, backup, o)
			default:
				p.mergeSecret(current, backup, o)
				p.noteLostMove(current, backup, o)
			}
		},
		revoked: func(p *planner, r *entity.Secret) {
			if secretEvicted(p.backup, r) && !restoredBeside(r) {
				p.mark(r.Tenant, evictionID(r))
			}
			p.revokeObject(r) // the versions of other secrets are scheduled for destruction
		},
		newer: (*planner).keepObject,
	}
}

func keepOfSecret(next, current *entity.Secret) {
	next.SecretRef, next.FirstPath, next.UpdatedAt = current.SecretRef, current.FirstPath, current.UpdatedAt
	next.Reserved, next.Erasures, next.Erased = current.Reserved, current.Erasures, current.Erased
	next.ReturnedAt, next.RestoredAside = current.ReturnedAt, current.RestoredAside
	next.Locks, next.LocksDueAt = current.Locks, current.LocksDueAt
	if now := current.KMIP; now != nil {
		object := *next.KMIP
		object.Revision, object.Fresh = now.Revision, object.Fresh && now.Fresh
		if object.Destroyed() {
			object.DestroyedAt = now.DestroyedAt
		}
		next.KMIP = &object
	}
}

func sameSecret(a, b *entity.Secret) bool {
	return a.Stamps.Born == b.Stamps.Born && (a.KMIP == nil) == (b.KMIP == nil)
}

// addingNewest returns the write that adds a secret's newest version, if that was lost. It must be applied with the
// secret's record, or readers would find the secret destroyed.
func (p *planner) addingNewest(s, backup *entity.Secret) []write {
	t, v := tablesByName[tableSecretVersions], secretVersionOf(p.backup.txn, backup.SecretRef, s.Versions)
	if v == nil || secretVersionOf(p.txn, s.SecretRef, s.Versions) != nil || movedSecretVersion(p.txn, v) != nil ||
		p.deletedHere(t, v) || underRetiredMasterKey(p.txn, t, v) {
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
	if v.DestroyAt == 0 && (v.Number <= s.RemovedThrough || mayBeErasedWithStore(p.cluster, v)) {
		p.scheduleSecretVersion(&next)
		p.joinsDeletion(tableSecretVersions, &next, &next.Stamps)
	}
	return p.adding(tableSecretVersions, &next)
}

func (p *planner) scheduleSecretVersion(v *entity.SecretVersion) {
	if v.DestroyAt != 0 {
		return
	}
	v.DestroyAt, v.Reason = p.deadline(v.Tenant), restoredDestruction
	if then := movedSecretVersion(p.backup.txn, v); then != nil {
		v.DestroyAt = max(v.DestroyAt, then.DestroyAt)
	}
}

// withNumbersOf returns a copy of a secret that makes room for the versions of a secret in the backup, and knows which of
// them were erased.
func (p *planner) withNumbersOf(current, backup *entity.Secret) *entity.Secret {
	next := *current
	if p.raiseNumbers(&next.Versions, &next.Reserved, backup.Versions, backup.Reserved); next.KeepsErasures() {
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
		if v.Number > current.RemovedThrough && v.Number <= backup.RemovedThrough && v.DestroyAt == 0 && !p.schedules(v) {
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
		next.UpdatedAt, next.Versions = backup.UpdatedAt, current.Versions
		next.Removed, next.RemovedThrough = false, min(current.RemovedThrough, backup.RemovedThrough)
	}
	here, there := secretStoreOf(p.txn, current.Tenant, current.Store), secretStoreOf(p.backup.txn, backup.Tenant, backup.Store)
	if o == diverged && backup.Retention.MaxVersionsSet && here != nil && there != nil {
		raiseVersionLimit(&next.Retention, here.RetentionOf(current), there.RetentionOf(backup))
	}
	next = *p.withNumbersOf(&next, backup)
	if o.lostChanges() {
		next.RequireCAS, next.RemovedThrough = next.RequireCAS || backup.RequireCAS, p.removedThrough(&next, backup)
		next.Removed = next.Removed || backup.Removed && next.RemovedThrough == next.Versions
	}
	stamps := backup.Stamps
	if !o.lostChanges() { // an older stamp would hide the cluster's changes from a later restore
		stamps = current.Stamps
	}
	w := p.changing(tableSecrets, current, &next, stamps, o.forward())
	var newest []write
	if next.Versions > current.Versions {
		newest = p.addingNewest(&next, backup)
	}
	text := ""
	switch v := secretVersionOf(p.backup.txn, backup.SecretRef, next.Versions); {
	case o == diverged && next.Versions > current.Versions && !next.Removed:
		if text = "gets a newer current version from the backup; its own versions stay readable by number"; v == nil || v.DestroyAt != 0 {
			text += "; that version is destroyed or scheduled for destruction, so write the secret again"
		}
	case next.RemovedThrough != current.RemovedThrough || next.RequireCAS != current.RequireCAS || next.Retention != current.Retention:
		text = recoveredWhole
	}
	p.change(text, w, newest...)
}

// noteLostMove reports a secret that keeps a path at which the backup's state has removed it.
func (p *planner) noteLostMove(current, backup *entity.Secret, o order) {
	other := secretOf(p.backup.txn, current.SecretRef)
	movedAgain := other != nil && !sameSecret(other, current) || o == backupNewer && current.Path != backup.Path
	if !p.unseen || current.FirstPath != "" && !movedAgain || backup.FirstPath == "" {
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

func secretVersionRecovery() recovery[entity.SecretVersion] {
	return recovery[entity.SecretVersion]{
		class:     classKey,
		stamps:    func(r *entity.SecretVersion) *stamp.Set { return &r.Stamps },
		createdAt: func(r *entity.SecretVersion) int64 { return r.CreatedAt },
		unmove:    func(r *entity.SecretVersion) { r.Path = cmp.Or(r.SealedPath, r.Path) },
	}
}

func secretVersionPlan() restorePlan[entity.SecretVersion] {
	return restorePlan[entity.SecretVersion]{
		same:  sameSecretVersion,
		moved: movedSecretVersion,
		trace: func(in *side, r *entity.SecretVersion) bool {
			return deletedWithStore(in, r.SecretRef, r.Stamps, r.CreatedAt) || secretEvicted(in, secretOf(in.other.txn, r.SecretRef)) ||
				numberErased(in, r) && (!erasureInDoubt(in, r) || !in.isBackup && beganInOneStore(in, r))
		},
		newer: keepSecretVersion,
		lost:  restoreSecretVersion,
		deleted: func(p *planner, r *entity.SecretVersion) {
			if t := tablesByName[tableSecretVersions]; erasureInDoubt(p.cluster, r) {
				p.note(&p.plan.Skipped, t, r, "is not restored, because the cluster has erased a version with its number")
				p.mark(r.Tenant, doubtID(r))
			} else {
				p.staysDeleted(t, r)
			}
		},
		keep: func(next, current *entity.SecretVersion) {
			next.SecretRef, next.SealedPath, next.Sealed = current.SecretRef, current.SealedPath, current.Sealed
			if next.KMIP { // it changes with its object
				next.DestroyAt = current.DestroyAt
			}
		},
		whole: func(p *planner, current, next, backup *entity.SecretVersion) bool {
			s := secretOf(p.txn, next.SecretRef) // its removal does not stamp a version that has a deadline already
			return s != nil && (next.DestroyAt != 0 || next.Number > s.RemovedThrough) &&
				p.take(tableSecretVersions, current, next, backup)
		},
		both: func(p *planner, current, backup *entity.SecretVersion, o order) {
			if next := *current; o.lostChanges() && !current.KMIP {
				next.ExpiresAt = min(cmp.Or(current.ExpiresAt, backup.ExpiresAt), cmp.Or(backup.ExpiresAt, current.ExpiresAt))
				next.Pruned = current.Pruned || backup.Pruned
				if next.DeletedAt = cmp.Or(next.DeletedAt, backup.DeletedAt); backup.DestroyAt != 0 {
					p.scheduleSecretVersion(&next)
				}
				if next.DestroyAt == current.DestroyAt {
					p.merged(tableSecretVersions, current, &next, backup, o)
				} else {
					p.change(scheduledAsInBackup, p.changing(tableSecretVersions, current, &next, backup.Stamps, o))
				}
			}
		},
		revoked: func(p *planner, r *entity.SecretVersion) {
			if next := *r; !r.KMIP {
				p.scheduleSecretVersion(&next)
				p.revoke(tableSecretVersions, r, &next, "is scheduled for destruction")
			}
		},
	}
}

func sameSecretVersion(a, b *entity.SecretVersion) bool {
	return a.Stamps.Born == b.Stamps.Born && a.CreatedAt == b.CreatedAt && a.KMIP == b.KMIP &&
		cmp.Or(a.SealedPath, a.Path) == cmp.Or(b.SealedPath, b.Path)
}

// restoredSuffix separates the path of a secret from the time that restoreBeside appends.
const restoredSuffix = ".restored-"

// numberErased reports whether a state has erased the version with the number of one of the other state's versions.
func numberErased(in *side, v *entity.SecretVersion) bool {
	of := secretOf(in.other.txn, v.SecretRef)
	return of != nil && !storeMarkedDeleted(in, v.Tenant, v.Store) && slices.ContainsFunc(homesOf(in.txn, v, of), func(s *entity.Secret) bool {
		return sameSecret(s, of) && s.ErasedNumbers().Contains(v.Number) && secretVersionOf(in.txn, s.SecretRef, v.Number) == nil
	})
}

// erasureInDoubt reports whether only its number suggests that a state has erased a version. Before protocol version 5,
// two sites could give one number to different values. In doubt, the cluster stays as it is, and the plan says so.
func erasureInDoubt(in *side, v *entity.SecretVersion) bool {
	return v.Stamps.Born.IsZero() && (!in.saw(v.Stamps.Born) || markedDeleted(in.txn, v.Tenant, doubtID(v))) &&
		numberErased(in, v) && v.Number > in.sharedThrough(v.SecretRef) &&
		!markedDeleted(in.txn, v.Tenant, tombstoneID(tablesByName[tableSecretVersions], v))
}

// doubtID marks, in the table of tombstones, a version that a restore has left out in doubt. The state has seen the
// version since, but never had it.
func doubtID(v *entity.SecretVersion) string {
	return "?" + tombstoneID(tablesByName[tableSecretVersions], v)
}

// beganInOneStore reports whether a version's store was created by the same write in both states. Secrets without stamps
// cannot be told from those of an earlier store with the same name.
func beganInOneStore(in *side, v *entity.SecretVersion) bool {
	here, there := secretStoreOf(in.txn, v.Tenant, v.Store), secretStoreOf(in.other.txn, v.Tenant, v.Store)
	return here != nil && there != nil && here.ID == there.ID
}

// sharedThrough returns the number of the newest version of a secret that both states have, or 0. They then had the same
// earlier versions too, unless a recovery has combined two histories in the secret.
func (s *side) sharedThrough(r entity.SecretRef) uint32 {
	through, known := s.shared[r]
	there := secretOf(s.other.txn, r)
	if known || there == nil || there.Reserved != 0 {
		return through
	}
	here := movedSecret(s.txn, there)
	if here == nil || here.Reserved != 0 {
		return 0
	}
	for _, v := range secretVersionsNumbered(s.txn, here.SecretRef, nil) {
		if other := secretVersionOf(s.other.txn, r, v.Number); other != nil && sameSecretVersion(v, other) {
			through = v.Number
		}
	}
	s.shared[r] = through
	return through
}

func keepSecretVersion(p *planner, v *entity.SecretVersion) {
	switch t := tablesByName[tableSecretVersions]; {
	case p.cluster.saw(v.Stamps.Born):
		p.keepNewer(t, v)
	case erasureInDoubt(p.backup, v):
		p.note(&p.plan.Skipped, t, v, "is kept, although the backup has erased a version with its number; destroy it if that is the same value")
	case mayBeErasedWithStore(p.backup, v):
		p.note(&p.plan.Skipped, t, v, "is kept, although the backup shows a deletion of its store; destroy it if it was in that store")
	default:
		p.keepNewer(t, v)
	}
}

func restoreSecretVersion(p *planner, v *entity.SecretVersion) {
	t := tablesByName[tableSecretVersions]
	var s *entity.Secret
	of := secretOf(p.backup.txn, v.SecretRef)
	if of != nil {
		s = movedSecret(p.txn, of)
	}
	switch {
	case v.KMIP || p.isGone(tableSecretStores, v.Tenant, v.Store): // the material comes back with its object
	case underRetiredMasterKey(p.txn, t, v):
		p.skipKey(t, v, retiredMasterKey)
	case of == nil || s == nil && secretOf(p.txn, v.SecretRef) == nil && deletedWithStore(p.cluster, of.SecretRef, of.Stamps, of.CreatedAt):
		p.note(&p.plan.Skipped, t, v, "is not restored, because its secret is missing")
	case s != nil && secretVersionOf(p.txn, s.SecretRef, v.Number) == nil && !numberErased(p.cluster, v):
		p.addAs("is restored", p.addingSecretVersion(v, s))
	default:
		p.restoreBeside(v, of)
	}
}

// restoreBeside restores a version under another path, because the cluster has given its name or number to another
// value. "of" is its secret in the backup.
func (p *planner) restoreBeside(v *entity.SecretVersion, of *entity.Secret) {
	t, w := tablesByName[tableSecretVersions], p.besideSecret(of)
	secret, _ := w.next.(*entity.Secret)
	if secret == nil || secretVersionOf(p.txn, secret.SecretRef, v.Number) != nil {
		p.note(&p.plan.Skipped, t, v, "is not restored, because another value has its name and number")
		return
	}
	p.addAs("is restored under this path, because another value has its name and number", p.addingSecretVersion(v, secret), w)
}

// besideSecret returns the write that creates or updates a secret of the backup under another path. Its "next" is nil if
// that path cannot be used.
func (p *planner) besideSecret(of *entity.Secret) write {
	ref, w := besideRef(of), write{table: tablesByName[tableSecrets]}
	switch current := secretBornAt(p.txn, ref, of); {
	case entity.CheckSecretPath(ref.Store, ref.Path) != nil:
	case current != nil:
		w.old, w.next = current, p.withNumbersOf(current, of)
	case secretOf(p.txn, ref) == nil:
		w = p.adding(tableSecrets, of)
		next := w.next.(*entity.Secret)
		next.SecretRef, next.FirstPath = ref, ""
		next.ReturnedAt, next.RestoredAside = 0, false
	}
	return w
}

// returnPath moves a live secret of the backup from beside its path to that path, if the secret there is removed. A client
// that finds nothing at the path might generate a new key.
func (p *planner) returnPath(r *entity.Secret) {
	t, holder, lost := tablesByName[tableSecrets], secretOf(p.txn, r.SecretRef), secretOf(p.txn, besideRef(r))
	if r.Removed || r.FirstPath != "" || holder == nil || lost == nil || lost.Removed || !sameSecret(lost, r) || !p.vacates(holder) {
		return
	}
	writtenThere := func(v *entity.SecretVersion) bool { return v.SealedPath != r.Path }
	inUse := lost.Versions > r.Versions || movedSecret(p.backup.txn, lost) != nil ||
		slices.ContainsFunc(secretVersionsNumbered(p.txn, lost.SecretRef, nil), writtenThere)
	returned := *lost
	if since6(p.txn) {
		returned.ReturnedAt = p.At
	}
	if inUse || !p.exchange(write{t, holder, holder}, write{t, lost, &returned}) {
		p.note(&p.plan.Skipped, t, lost, "keeps this path, which may be in use; its first path has no value, so write it there")
		return
	}
	p.note(&p.plan.Changed, t, lost, "returns to its first path, and the deleted secret there is set aside")
	p.mergeSecret(secretOf(p.txn, r.SecretRef), r, p.orderOf(lost.Stamps, r.Stamps)) // an earlier restore may have added it
}

// vacates reports whether a secret is removed, or has no usable version and was erased in the backup.
func (p *planner) vacates(s *entity.Secret) bool {
	if s.Removed || movedSecret(p.backup.txn, s) != nil {
		return s.Removed
	}
	erased, _ := p.backup.deleted(tablesByName[tableSecrets], s)
	usable := func(v *entity.SecretVersion) bool { return v.DestroyAt == 0 }
	return erased && !slices.ContainsFunc(secretVersionsNumbered(p.txn, s.SecretRef, nil), usable)
}
