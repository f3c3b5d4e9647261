package state

import (
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// Difference compares the backup's records with those of a state. It finds nothing lost in an ancestor of that state.
func (b *Backup) Difference(current *View) entity.BackupDifference {
	cluster := sideOf(current)
	backup := sideOf(b.view)
	cluster.other = backup
	backup.other = cluster
	backup.isBackup = true

	d := entity.BackupDifference{Names: map[entity.ClientName]bool{}}
	for _, t := range tables {
		if t.hasStamps {
			t.plan().compare(cluster, backup, &d)
		}
	}

	inUse := map[entity.ClientName]bool{}
	current.clientNames(func(name entity.ClientName) { inUse[name] = true })
	b.view.clientNames(func(name entity.ClientName) {
		if !inUse[name] {
			d.Names[name] = true
		}
	})

	// Several objects can have one label, so a label that is in use here may still belong to a lost object.
	labeled := current.labelUses()
	for use := range b.view.labelUses() {
		if !labeled[use] {
			d.Names[entity.NameOfSigningObject(use.tenant, use.context, use.name)] = true
		}
	}

	return d
}

func sideOf(v *View) *side {
	h := historyOf(v.txn)
	if h == nil {
		h = historyBefore5(v.Cluster(), v.applied)
	}
	return &side{View: v, seen: h.vector(), unstamped: h.Unstamped, shared: map[entity.SecretRef]uint32{}}
}

func (r *restorePlan[R]) compare(cluster, backup *side, d *entity.BackupDifference) {
	t := tablesByName[r.kind.name]
	for record := range allRecords(cluster.txn, t.name) {
		if last := t.stampsOf(record).Last(); !d.LostChanges && backup.saw(last) {
			other := r.counterpart(backup.txn, t, record.(*R))
			d.LostChanges = other == nil || t.stampsOf(other).Last() != last
		}
	}

	if t.class != classKey {
		return
	}
	for record := range allRecords(backup.txn, t.name) {
		if !d.LostKeys && r.counterpart(cluster.txn, t, record.(*R)) == nil {
			deleted, _ := cluster.deleted(t, record)
			d.LostKeys = !deleted
		}
	}
}

// clientNames calls visit with each name that is in use.
func (v *View) clientNames(visit func(entity.ClientName)) {
	for _, c := range all[entity.Context](v.txn, tableContexts, indexID) {
		if !c.TransitDeleted() {
			visit(entity.NameOfKey(c.Tenant, c.Name))
		}
	}

	for _, k := range all[keys.NamedKey](v.txn, tableNamedKeys, indexID) {
		if k.Name != k.Context { // otherwise, its context decides
			visit(entity.NameOfKey(k.Tenant, k.Name))
		}
	}

	for _, s := range all[entity.Secret](v.txn, tableSecrets, indexID) {
		if s.KMIP == nil && !s.Removed {
			visit(entity.NameOfSecret(s.SecretRef))
		}
		for _, name := range liveNames(s) {
			visit(entity.NameOfObject(s.SecretRef, name.Value))
		}
	}

	for _, a := range all[entity.Application](v.txn, tableApplications, indexID) {
		visit(entity.NameOfApplication(a.Tenant, a.CreatedBy, a.Name, a.Environment))
	}
}
