package state

import (
	"bytes"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/stamp"
)

// planRestore calls the plan's functions for every record of the kind.
func (r *restorePlan[R]) planRestore(p *planner) {
	t := tablesByName[r.kind.name]
	if t.deletable(p.txn) { // first, because a lost record may have taken the name
		for record := range allRecords(p.cluster.txn, t.name) {
			if r.counterpart(p.backup.txn, t, record.(*R)) == nil {
				p.takeDeletion(t, record)
			}
		}
	}

	for record := range allRecords(p.backup.txn, t.name) {
		if p.err != nil {
			return
		}

		tenant := t.tenantOf(record)
		needsTenant := tenant != "" && t.name != tableTenants
		outlivesTenant := t.class == classMasterKey || t.class == classTombstone
		if !needsTenant || p.hasTenant(tenant) || outlivesTenant {
			p.retry = func() { r.planFromBackup(p, t, record.(*R)) }
			p.retry()
		}
	}

	if !t.hasStamps {
		return
	}
	for record := range allRecords(p.cluster.txn, t.name) {
		if p.err == nil && r.counterpart(p.backup.txn, t, record.(*R)) == nil {
			p.retry = func() { r.planFromCluster(p, t, record.(*R)) }
			p.retry()
		}
	}
}

// counterpart returns a state's version of a record from the other state, or nil.
func (r *restorePlan[R]) counterpart(txn *memdb.Txn, t *table, record *R) *R {
	if found, _ := find(txn, t, record).(*R); found != nil && r.isSame(found, record) {
		return found
	}
	if r.moved == nil {
		return nil
	}
	return r.moved(txn, record)
}

func (r *restorePlan[R]) planFromBackup(p *planner, t *table, backup *R) {
	if current := r.counterpart(p.txn, t, backup); current != nil {
		current = r.recoverMaterial(p, t, current, backup)
		if !bytes.Equal(encodedRecord(current), encodedRecord(backup)) {
			r.planBoth(p, t, current, backup)
		}
		return
	}

	deleted := p.deletedHere(t, backup)
	changed := t.stampsOf(backup).Changed
	accessDeleted := deleted && t.class == classAccess
	if accessDeleted && !changed.IsZero() && !p.cluster.saw(changed) {
		p.note(&p.plan.Skipped, t, backup, "has lost changes, but the cluster has deleted it")
	}

	switch {
	case !deleted:
		r.lost(p, backup)
	case r.deleted != nil && (t.class != classAccess || p.revives(t, backup)):
		r.deleted(p, backup)
	default:
		p.staysDeleted(t, backup)
	}
}

func (r *restorePlan[R]) planFromCluster(p *planner, t *table, before *R) {
	current, _ := find(p.txn, t, before).(*R)
	if current == nil || !r.isSame(current, before) {
		return
	}
	if t.name != tableTenants && p.spares(t.tenantOf(before)) {
		return
	}

	switch deleted, _ := p.backup.deleted(t, before); {
	case deleted && p.takeDeletion(t, current): // its successor as an owner or operator is back
	case deleted:
		if t.class == classAccess && p.retry != nil {
			p.noteLostDeletion(t, current)
		}
		p.absorbing(t, current, stamp.Set{}, diverged, func() { r.revoked(p, current) })
	case r.newer != nil:
		r.newer(p, current)
	case t.class != classCredential:
		p.keepNewer(t, current)
	}
}
