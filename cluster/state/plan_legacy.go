package state

import (
	"bytes"
	"strings"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/keys"
)

// Imported keys have no stamps, because there can be millions. They are destroyed only with their imported master key,
// whose record remains. Two clusters can give one number to different imported master keys.

func legacyMasterPlan() restorePlan[keys.LegacyMaster] {
	return restorePlan[keys.LegacyMaster]{
		same: func(*keys.LegacyMaster, *keys.LegacyMaster) bool { return false }, // restoreLegacyMaster decides
		lost: restoreLegacyMaster,
		both: keepCurrent[keys.LegacyMaster],
	}
}

// masterImports holds a state's records of one upstream master key in one tenant. The key check value identifies the key
// on every site. A tenant can import it again only after destroying it, so the number of former imports orders the
// imports of two states without a clock.
type masterImports struct {
	same   *keys.LegacyMaster   // the record of the very import that was looked up
	live   *keys.LegacyMaster   // the latest import that is not destroyed
	former []*keys.LegacyMaster // destroyed, or superseded by an import that a restore brought back
}

func importsOf(txn *memdb.Txn, key *keys.LegacyMaster) (found masterImports) {
	for _, m := range all[keys.LegacyMaster](txn, tableMasters, indexID) {
		if !bytes.Equal(m.KCV, key.KCV) {
			continue
		}

		sameImport := m.CreatedAt == key.CreatedAt
		if sameImport && (found.same == nil || m.Destroyed() == key.Destroyed()) {
			found.same = m
		}

		switch {
		case m.Tenant != key.Tenant:
		case m.Destroyed():
			found.former = append(found.former, m)
		case found.live != nil:
			found.former = append(found.former, found.live)
			found.live = m
		default:
			found.live = m
		}
	}
	return found
}

// masterInCluster returns the cluster's record that stands for an imported master key of the backup, or nil.
func (p *planner) masterInCluster(backup *keys.LegacyMaster) *keys.LegacyMaster {
	here := importsOf(p.txn, backup)
	there := importsOf(p.backup.txn, backup)
	lostDestructions := len(there.former) - len(here.former)
	isLatest := func(m *keys.LegacyMaster) bool {
		return m != nil && there.live != nil && !m.Destroyed() && m.CreatedAt == there.live.CreatedAt
	}

	switch {
	case backup.Tenant == "", here.same != nil:
		return here.same
	case lostDestructions < 0, lostDestructions == 0 && !isLatest(backup):
		return here.former[0]
	case lostDestructions == 0:
		return here.live
	case isLatest(backup), isLatest(here.live): // a new import gets its own record, so that it outlives the destruction
		return nil
	case lostDestructions == 1, !backup.Destroyed():
		return here.live
	}
	return nil
}

func restoreLegacyMaster(p *planner, backup *keys.LegacyMaster) {
	current := p.masterInCluster(backup)
	masters := all[keys.LegacyMaster](p.txn, tableMasters, indexID)
	t := tablesByName[tableMasters]

	switch next := *backup; {
	case current == nil:
		next.Number = 1
		if len(masters) > 0 {
			next.Number = masters[len(masters)-1].Number + 1
		}

		added := p.add(tableMasters, &next)
		if added && !next.Destroyed() {
			p.masters[backup.Number] = next.Number
		}
	case current.Destroyed() && !backup.Destroyed():
		p.noteDeleted(t, current, "remains destroyed")
	case !current.Destroyed():
		p.masters[backup.Number] = current.Number

		// Without stamps, any lost write may be the one that scheduled the destruction.
		lostWrites := historyOf(p.backup.txn) != nil && !p.cluster.seen.Covers(p.backup.seen...)
		destroyedOrScheduledThere := backup.Destroyed() || backup.Scheduled()
		switch {
		case current.Scheduled() == destroyedOrScheduledThere:
		case current.Scheduled():
			p.review(t, current, "remains scheduled for destruction, unlike in the backup; cancel that to keep it")
		case backup.Scheduled() && !lostWrites:
			p.review(t, current, "is kept, although the backup has its destruction scheduled")
		default:
			next = *current
			next.DestroyAt = max(backup.DestroyAt, p.deadline(current.Tenant))
			next.Destruction = backup.Destruction
			if p.change("", write{t, current, &next}) {
				p.warn(&p.plan.Changed, t, current, "was deleted before the backup and is scheduled for destruction")
			}
		}
	}
}

func legacyKeyPlan() restorePlan[keys.LegacyKey] {
	return restorePlan[keys.LegacyKey]{
		lost: restoreLegacyKey,
		both: func(p *planner, current, backup *keys.LegacyKey, _ order) {
			if p.masters[backup.Master] != current.Master || !sameLegacyKey(current, backup) {
				restoreLegacyKey(p, backup)
			}
		},
	}
}

func restoreLegacyKey(p *planner, r *keys.LegacyKey) {
	if p.leftItsName(r.Tenant, r.Context) {
		p.hasOrphanedImports = true
	} else if !p.isGone(tableContexts, r.Tenant, r.Context) {
		p.mergeLegacyKey(r, func(k *keys.LegacyKey) bool {
			p.assumeUncountedUse(k)
			return p.add(tableLegacy, k)
		})
	}
}

// assumeUncountedUse counts the restore as a use of an imported key, if the backup is from before uses were counted. The
// key's destruction then waits as after any other use.
func (p *planner) assumeUncountedUse(k *keys.LegacyKey) {
	if p.backup.Cluster().Since3() {
		return
	}

	at := max(p.fork.at, p.fork.waitFrom)
	p.raiseUsage(keys.Usage{Key: keys.LegacyUse(k.Master, k.Context), Tenant: k.Tenant, LastProcess: at})
}

// storeFirstImport adds a context's first lost imported key to the planner's state. There are too many to store them all
// again, but an exchange of names depends on whether a context has any.
func (p *planner) storeFirstImport(w write) {
	k := w.next.(*keys.LegacyKey)
	context := [2]string{k.Tenant, k.Context}
	if w.old == nil && !p.imported[context] {
		p.imported[context] = true
		swap(p.txn, tableLegacy, nil, k)
	}
}

// mergeLegacyKey calls "add" if the cluster lacks an imported key version. If the cluster has another with its ID, either
// may be the correct one, so the lost one is added as a replaced version.
func (p *planner) mergeLegacyKey(r *keys.LegacyKey, add func(*keys.LegacyKey) bool) {
	next := *r
	t := tablesByName[tableLegacy]
	next.Master = p.masters[r.Master]
	if next.Master == 0 || underRetiredMasterKey(p.txn, t, r) {
		return
	}

	imported := next.AsImported()
	wasReplaced := imported.KeyID != r.KeyID
	isKeyPair := r.Algorithm != ""
	switch current := legacyKey(p.txn, r.Tenant, imported.KeyID); {
	case current == nil && !wasReplaced:
		add(&next)
	case current != nil && !wasReplaced && p.importedAgain(current, &next):
		p.moveLegacyKey(current, &next)
	case isKeyPair && current != nil && !sameApartFromMaster(current, imported): // a key pair is bound to its ID
		p.skipKey(t, r, "is not restored, because another imported key has its ID; keep the backup, "+
			"and repeat the restore if the other import is destroyed")
	case isKeyPair, current != nil && sameLegacyKey(current, imported):
	default:
		p.keepAsReplaced(imported, add)
	}
}

// keepAsReplaced calls "add" unless the cluster has an imported key among the replaced versions of its ID. It reports
// whether the key is among them afterward.
func (p *planner) keepAsReplaced(k *keys.LegacyKey, add func(*keys.LegacyKey) bool) bool {
	kept, ok := asReplaced(p.txn, k, p.replaced)
	if !ok {
		p.skipKey(tablesByName[tableLegacy], k,
			"is not restored, because too many imports have used its ID; destroy the wrong ones and repeat the restore")
		return false
	}
	if kept == nil {
		return true
	}

	added := add(kept)
	if added {
		p.replaced[legacyID(kept.Tenant, kept.KeyID)] = kept
	}
	return added
}

func sameApartFromMaster(a, b *keys.LegacyKey) bool {
	moved := *a
	moved.Master = b.Master
	return sameLegacyKey(&moved, b)
}

// importedAgain reports whether "next" is from a later import of the upstream master key of "current", and may take its
// place. A different key may not displace a key pair, which cannot be a replaced version, or bypass addOrphanedImport.
func (p *planner) importedAgain(current, next *keys.LegacyKey) bool {
	if next.Master <= current.Master {
		return false
	}

	differentKey := !sameApartFromMaster(current, next)
	isKeyPair := current.Algorithm != ""
	if differentKey && (isKeyPair || p.leftItsName(next.Tenant, next.Context)) {
		return false
	}

	tenant := p.result.Tenant(next.Tenant)
	from := tenant.LegacyMaster(current.Master)
	to := tenant.LegacyMaster(next.Master)
	return from != nil && to != nil && bytes.Equal(from.KCV, to.KCV)
}

// moveLegacyKey replaces a key version with its later import, so that it is not destroyed with the earlier one.
func (p *planner) moveLegacyKey(current, next *keys.LegacyKey) {
	if !sameApartFromMaster(current, next) {
		add := func(k *keys.LegacyKey) bool { return p.add(tableLegacy, k) }
		if !p.keepAsReplaced(current, add) {
			return
		}
	}

	p.change("was imported again and moves to the new import", write{tablesByName[tableLegacy], current, next})
}

func usagePlan() restorePlan[keys.Usage] {
	return restorePlan[keys.Usage]{
		same: func(*keys.Usage, *keys.Usage) bool { return false }, // restoreUsage decides
		lost: restoreUsage,
		both: keepCurrent[keys.Usage],
	}
}

// restoreUsage raises the usage counts of a key to those in the backup. It does nothing if the key is gone.
func restoreUsage(p *planner, backup *keys.Usage) {
	next := *backup
	if master, imported := keys.ParseLegacyUse(backup.Key); imported {
		_, context, _ := strings.Cut(backup.Key, "/")
		next.Key = keys.LegacyUse(p.masters[master], context)
	}
	p.raiseUsage(next)
}

func (p *planner) raiseUsage(next keys.Usage) {
	t := tablesByName[tableUsage]
	current := first[keys.Usage](p.txn, tableUsage, indexID, next.Key)
	if current == nil {
		p.step(write{table: t, next: &next})
		return
	}

	here, there := alignLookups(p.txn, *current, next)
	if merged := here.Max(&there); *merged != here {
		p.step(write{t, current, merged})
	}
}
