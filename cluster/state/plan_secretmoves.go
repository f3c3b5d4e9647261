package state

import (
	"slices"
	"strings"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/entity"
)

// restoreBeside restores a version under another path, because the cluster has given its name or number to another
// value. "of" is its secret in the backup.
func (p *planner) restoreBeside(v *entity.SecretVersion, of *entity.Secret) {
	t := tablesByName[tableSecretVersions]
	w := p.besideSecret(of)
	secret, _ := w.next.(*entity.Secret)
	if secret == nil || secretVersionOf(p.txn, secret.SecretRef, v.Number) != nil {
		p.note(&p.plan.Skipped, t, v, "is not restored, because another value has its name and number")
		return
	}

	p.addAs("is restored under this path, because another value has its name and number",
		p.addingSecretVersion(v, secret), w)
}

// besideSecret returns the write that creates or updates a secret of the backup under another path. Its "next" is nil if
// that path cannot be used.
func (p *planner) besideSecret(of *entity.Secret) write {
	ref := besideRef(of)
	w := write{table: tablesByName[tableSecrets]}

	switch current := secretBornAt(p.txn, ref, of); {
	case entity.CheckSecretPath(ref.Store, ref.Path) != nil:
	case current != nil:
		w.old = current
		w.next = p.withNumbersOf(current, of)
	case secretOf(p.txn, ref) == nil:
		w = p.adding(tableSecrets, of)
		next := w.next.(*entity.Secret)
		next.SecretRef = ref
		next.FirstPath = ""
		next.ReturnedAt = 0
		next.RestoredAside = false
	}
	return w
}

// returnPath moves a live secret of the backup from beside its path to that path, if the secret there is removed. A client
// that finds nothing at the path might generate a new key.
func (p *planner) returnPath(r *entity.Secret) {
	t := tablesByName[tableSecrets]
	holder := secretOf(p.txn, r.SecretRef)
	lost := secretOf(p.txn, besideRef(r))

	liveInBackup := !r.Removed && r.FirstPath == ""
	if !liveInBackup || holder == nil {
		return
	}
	liveBeside := lost != nil && !lost.Removed && sameSecret(lost, r)
	if !liveBeside || !p.vacates(holder) {
		return
	}

	writtenThere := func(v *entity.SecretVersion) bool { return v.SealedPath != r.Path }
	inUse := lost.Versions > r.Versions || movedSecret(p.backup.txn, lost) != nil ||
		slices.ContainsFunc(secretVersionsNumbered(p.txn, lost.SecretRef, nil), writtenThere)

	returned := *lost
	returned.ReturnedAt = p.At
	exchanged := !inUse && p.exchange(write{t, holder, holder}, write{t, lost, &returned})
	if !exchanged {
		p.note(&p.plan.Skipped, t, lost,
			"keeps this path, which may be in use; its first path has no value, so write it there")
		return
	}

	p.note(&p.plan.Changed, t, lost, "returns to its first path, and the deleted secret there is set aside")

	// An earlier restore may have added it.
	p.mergeSecret(secretOf(p.txn, r.SecretRef), r, p.orderOf(lost.Stamps, r.Stamps))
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

// movedSecret returns a state's record of a secret from another state, under any path, or nil.
func movedSecret(txn *memdb.Txn, s *entity.Secret) *entity.Secret {
	return secretBornAt(txn, firstRef(s), s)
}

// movedSecretVersion is like movedSecret for a version.
func movedSecretVersion(txn *memdb.Txn, v *entity.SecretVersion) *entity.SecretVersion {
	r := sealedRef(v)
	if found := secretVersionOf(txn, r, v.Number); found != nil && sameSecretVersion(found, v) {
		return found
	}

	for _, found := range all[entity.SecretVersion](txn, tableSecretVersions, indexMoved+"_prefix",
		r.Tenant, r.Store, birthKey(v.Stamps), r.Path, numberKey(v.Number)) {
		if sameSecretVersion(found, v) {
			return found
		}
	}
	return nil
}

// homesOf returns the secrets that a version can belong to: the one that it was written to, and those that a restore has
// put beside that one. "of" is the version's secret in the other state.
func homesOf(txn *memdb.Txn, v *entity.SecretVersion, of *entity.Secret) []*entity.Secret {
	r := sealedRef(v)
	origin := firstRef(of)
	writtenAfterMove := !strings.HasPrefix(origin.Path, r.Path) && !strings.HasPrefix(origin.Path, besidePrefix(r))
	if writtenAfterMove {
		r.Path, _, _ = strings.Cut(origin.Path, restoredSuffix)
	}

	homes := listOf(secretBornAt(txn, r, of))
	for _, prefix := range slices.Compact([]string{besidePrefix(r), besidePrefix(origin)}) {
		beside := entity.Span{Prefix: prefix}
		homes = slices.AppendSeq(homes, scan[entity.Secret](txn, tableSecrets, indexID, beside, r.Tenant, r.Store))
		homes = slices.AppendSeq(homes,
			scan[entity.Secret](txn, tableSecrets, indexMoved, beside, r.Tenant, r.Store, birthKey(of.Stamps)))
	}
	return homes
}

// secretEvicted reports whether a state has erased one of the other state's secrets, which may be nil, and kept no
// tombstone. Every version of the secret that the state has seen and lacks is then erased.
func secretEvicted(in *side, s *entity.Secret) bool {
	if s == nil || s.KMIP != nil {
		return false
	}
	sawBirth := !s.Stamps.Born.IsZero() && in.saw(s.Stamps.Born)
	if !sawBirth {
		return false
	}

	store := secretStoreOf(in.txn, s.Tenant, s.Store)
	mayBePruned := store != nil && !store.KMIP && s.CreatedAt <= store.PrunedThrough
	if !mayBePruned {
		return false
	}

	return movedSecret(in.txn, s) == nil || restoredBeside(s) || markedDeleted(in.txn, s.Tenant, evictionID(s))
}

// restoredBeside reports whether a restore created a secret. It has the birth of its original, so the stamps do not show
// which states have had it.
func restoredBeside(s *entity.Secret) bool {
	return strings.Contains(firstRef(s).Path, restoredSuffix)
}

// evictionID marks, in the table of tombstones, a secret that a restored backup has evicted. The cluster's record of the
// secret does not know all the erased numbers.
func evictionID(s *entity.Secret) string { return "~" + tombstoneID(tablesByName[tableSecrets], s) }
