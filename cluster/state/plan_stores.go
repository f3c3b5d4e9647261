package state

import (
	"slices"

	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/stamp"
)

func storePlan() restorePlan[entity.SecretStore] {
	return restorePlan[entity.SecretStore]{
		same:  sameStore,
		trace: func(in *side, r *entity.SecretStore) bool { return storeMarkedDeleted(in, r.Tenant, r.Name) },
		lost:  restoreSecretStore,
		keep:  keepOfSecretStore,
		whole: takeSecretStore,
		both:  mergeStore,
		revoked: func(p *planner, r *entity.SecretStore) { // its values are scheduled for destruction
			if secretStoreOf(p.backup.txn, r.Tenant, r.Name) == nil {
				p.noteLostDeletion(tablesByName[tableSecretStores], r)
			}
		},
	}
}

func restoreSecretStore(p *planner, r *entity.SecretStore) {
	t := tablesByName[tableSecretStores]
	current := secretStoreOf(p.txn, r.Tenant, r.Name)
	other := overlappingStore(p.txn, r)

	switch {
	case other != nil:
		p.skipKey(t, r, "is not restored, because its name overlaps that of the store "+p.mention(r.Tenant, other.Name)+
			"; delete that store and restore again")
	case current == nil:
		next := *r
		next.PrunedThrough = 0
		if p.add(tableSecretStores, &next) {
			p.takePruningLast(r)
		}
	case current.KMIP == r.KMIP && current.Unversioned == r.Unversioned:
		mergeStore(p, current, r, diverged)
		p.note(&p.plan.Skipped, t, r, "is combined with another store that has its name; check its settings")
	default: // the store cannot be renamed, because its values are encrypted under its name
		p.skipKey(t, r, "is not restored, because a store of another kind has its name; delete that "+
			"store and restore again")
	}
}

// keepOfSecretStore keeps the identity of the current store, because the stores may have been combined.
func keepOfSecretStore(next, current *entity.SecretStore) {
	next.ID = current.ID
	next.CreatedAt = current.CreatedAt
	next.CreatedBy = current.CreatedBy
	next.MergedIDs = current.MergedIDs
	next.PrunedThrough = current.PrunedThrough
}

func takeSecretStore(p *planner, current, next, backup *entity.SecretStore) bool {
	taken := p.take(tableSecretStores, current, next, backup)
	if taken {
		mergeStore(p, secretStoreOf(p.txn, next.Tenant, next.Name), backup, backupOlder)
	}
	return taken
}

func sameStore(a, b *entity.SecretStore) bool {
	return slices.Contains(storeIDs(a), b.ID) || slices.Contains(storeIDs(b), a.ID)
}

// storeMarkedDeleted reports whether a state has deleted the other state's store with the given name. If the state has
// both the store and its tombstone, which a restore brought, the store counts.
func storeMarkedDeleted(in *side, tenant, name string) bool {
	s := secretStoreOf(in.other.txn, tenant, name)
	own := secretStoreOf(in.txn, tenant, name)
	onlyOtherHasIt := s != nil && (own == nil || !sameStore(own, s))
	return onlyOtherHasIt && markedDeleted(in.txn, tenant, s.ID)
}

// deletedWithStore reports whether a state deleted the store of one of the other state's records. A record without stamps
// is exempt if a state has kept using the store, unless the cluster has seen the record.
func deletedWithStore(in *side, r entity.SecretRef, stamps stamp.Set, createdAt int64) bool {
	own := secretStoreOf(in.txn, r.Tenant, r.Store)
	return slices.ContainsFunc(storeDeletions(in, r, stamps, createdAt), func(id string) bool {
		outlived := own != nil && slices.Contains(storeIDs(own), id)
		if !outlived && !in.isBackup {
			outlived = markedDeleted(in.other.txn, r.Tenant, id)
		}

		mayBeExempt := stamps.Born.IsZero() && outlived
		if !mayBeExempt {
			return true
		}
		return !in.isBackup && in.saw(stamps.Born)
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
		createdAfterDeletion := mark != nil && stamps.Born.IsZero() && createdAt > mark.At
		return mark == nil || createdAfterDeletion
	})
}

// mayBeErasedWithStore reports whether a state may have erased a version that deletedWithStore exempts. Such a version
// comes back from a backup with a deadline, so that it is neither usable nor lost. If the cluster has it, it is reported.
func mayBeErasedWithStore(in *side, v *entity.SecretVersion) bool {
	return v.Stamps.Born.IsZero() && len(storeDeletions(in, v.SecretRef, v.Stamps, v.CreatedAt)) > 0
}

func mergeStore(p *planner, current, backup *entity.SecretStore, o order) {
	if o.lostChanges() && current.Unversioned == backup.Unversioned {
		next := *current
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
