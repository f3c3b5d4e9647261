package state

import (
	"bytes"
	"strings"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/keys"
)

// Imported keys have no stamps, because there can be millions. They are destroyed only with their imported master key,
// whose record remains. Two clusters can give one number to different imported master keys.

func legacyMasterRecovery() recovery[keys.LegacyMaster] {
	return recovery[keys.LegacyMaster]{
		class: classKeyOwner,
		same:  func(*keys.LegacyMaster, *keys.LegacyMaster) bool { return false }, // restoreLegacyMaster decides
		lost:  restoreLegacyMaster,
		both:  keepCurrent[keys.LegacyMaster],
	}
}

func restoreLegacyMaster(p *planner, backup *keys.LegacyMaster) {
	var current *keys.LegacyMaster
	masters := all[keys.LegacyMaster](p.txn, tableMasters, indexID)
	for _, m := range masters {
		importedTwice := m.Tenant == backup.Tenant && !m.Destroyed() && !backup.Destroyed()
		if bytes.Equal(m.KCV, backup.KCV) && (m.CreatedAt == backup.CreatedAt || current == nil && importedTwice) {
			current = m
		}
	}
	t := tablesByName[tableMasters]
	switch next := *backup; {
	case current == nil:
		if next.Number = 1; len(masters) > 0 {
			next.Number = masters[len(masters)-1].Number + 1
		}
		if p.add(tableMasters, &next) && !next.Destroyed() {
			p.masters[backup.Number] = next.Number
		}
	case current.Destroyed() && !backup.Destroyed():
		p.note(&p.plan.Kept, t, current, "remains destroyed")
	case !current.Destroyed():
		p.masters[backup.Number] = current.Number
		// Without stamps, any lost write may be the one that scheduled the destruction.
		lostWrites := historyOf(p.backup.txn) != nil && !p.cluster.seen.Covers(p.backup.seen...)
		if !current.Scheduled() && (backup.Destroyed() || backup.Scheduled() && lostWrites) {
			next = *current
			next.DestroyAt = p.deadline(current.Tenant)
			p.revoke(tableMasters, current, &next, "is scheduled for destruction")
		}
	}
}

func legacyKeyRecovery() recovery[keys.LegacyKey] {
	return recovery[keys.LegacyKey]{
		class: classKey,
		lost:  restoreLegacyKey,
		both: func(p *planner, current, backup *keys.LegacyKey, _ order) {
			if p.masters[backup.Master] != current.Master || backup.Algorithm == "" && !sameLegacyKey(current, backup) {
				restoreLegacyKey(p, backup)
			}
		},
		admits: func(txn *memdb.Txn, _, next *keys.LegacyKey) bool { // its master key may have been destroyed since the plan
			return (&View{txn: txn}).Tenant(next.Tenant).LegacyMaster(next.Master) != nil
		},
	}
}

// restoreLegacyKey adds an imported key version. If the cluster has another with its ID, either may be the correct one, so
// the lost one is added as a replaced version.
func restoreLegacyKey(p *planner, r *keys.LegacyKey) {
	next := *r
	t := tablesByName[tableLegacy]
	if next.Master = p.masters[r.Master]; next.Master == 0 || underRetiredMasterKey(p.txn, t, r) ||
		!p.takesImportedKeys(r.Tenant, r.Context) {
		return
	}
	imported := next.AsImported()
	switch current := legacyKey(p.txn, r.Tenant, imported.KeyID); {
	case current == nil && imported.KeyID == r.KeyID:
		p.add(tableLegacy, &next)
	case r.Algorithm != "", current != nil && sameLegacyKey(current, imported):
	default:
		if kept, ok := asReplaced(p.txn, imported, p.replaced); !ok {
			p.skipKey(t, r, "is not restored, because too many imports have used its ID; destroy the wrong ones and repeat the restore")
		} else if kept != nil && p.add(tableLegacy, kept) {
			p.replaced[legacyID(kept.Tenant, kept.KeyID)] = kept
		}
	}
}

func usageRecovery() recovery[keys.Usage] {
	return recovery[keys.Usage]{
		class: classKey,
		same:  func(*keys.Usage, *keys.Usage) bool { return false }, // restoreUsage decides
		lost:  restoreUsage,
		both:  keepCurrent[keys.Usage],
	}
}

// restoreUsage raises the usage counts of a key to those in the backup. It does nothing if the key is gone.
func restoreUsage(p *planner, backup *keys.Usage) {
	next := *backup
	if master, imported := keys.ParseLegacyUse(backup.Key); imported {
		_, context, _ := strings.Cut(backup.Key, "/")
		next.Key = keys.LegacyUse(p.masters[master], context)
	}
	t := tablesByName[tableUsage]
	switch current := first[keys.Usage](p.txn, tableUsage, indexID, next.Key); {
	case current == nil:
		p.step(write{table: t, next: &next})
	case *current.Max(&next) != *current:
		p.step(write{t, current, current.Max(&next)})
	}
}
