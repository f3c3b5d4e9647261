package state

import (
	"cmp"
	"slices"

	"cryptoserve/engine/record/entity"
)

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
