package state

import (
	"cmp"
	"slices"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// The two states of a restore may have one transit key under different names, and different keys under one name. The
// planner therefore works on a copy of the backup in which each key has the name that it has in the cluster, and a lost
// key whose name is in use is set aside. At the end, such a key takes its name back from a key that is deleted.
// plan_namesakes.go handles two keys that are both in use.

func sameContext(a, b *entity.Context) bool {
	return a.Stamps.Born == b.Stamps.Born && a.CreatedAt == b.CreatedAt
}

// nameInCluster returns the name of the cluster's context that is a context of the backup or has its versions, or "".
func (p *planner) nameInCluster(c *entity.Context) string {
	tenant := p.cluster.Tenant(c.Tenant)
	if here := tenant.Context(c.FirstName()); here != nil && sameContext(here, c) {
		return here.Name
	}
	if here := tenant.Context(c.AsideName()); here != nil && sameContext(here, c) {
		return here.Name
	}

	for _, v := range p.backup.Tenant(c.Tenant).ContextVersions(c.Name) {
		if here := tenant.Version(v.ID); here != nil {
			return here.Context
		}
	}
	return ""
}

// nameApart returns the name for a context that only the backup has, or "" if it needs no other. A transit key is only
// set aside if the name has passed from one key to the other, or either is deleted.
func (p *planner) nameApart(c *entity.Context) string {
	t := tablesByName[tableContexts]
	here := p.cluster.Tenant(c.Tenant).Context(c.Name)
	if here == nil {
		return ""
	}

	if here.Transit != nil && c.Transit != nil {
		erased, _ := p.backup.deleted(t, here)
		replaced := erased || p.backup.Tenant(c.Tenant).Context(here.AsideName()) != nil
		switch deleted := p.deletedHere(t, c); {
		case deleted && !here.Transit.Recreated: // otherwise, the grants for the name remain valid
			return ""
		case deleted, replaced, here.Transit.Deleted, c.Transit.Deleted:
			return c.AsideName()
		}
	}

	if !p.standsAlone(tableContexts, c, c.ActiveKey) {
		return ""
	}
	return c.NamesakeName()
}

// alignKeyNames replaces the planner's view of the backup with the copy, which it edits in txn. It returns the contexts
// that have left their first name.
func (p *planner) alignKeyNames(txn *memdb.Txn) (displaced []*entity.Context) {
	rename := func(c *entity.Context, name string) {
		t := (&View{txn: txn}).Tenant(c.Tenant)
		if !sameRecord(t.Context(c.Name), c) || t.Context(name) != nil {
			return
		}
		namedKeysCollide := t.NamedKey(name) != nil && ownNamedKey(txn, c) != nil
		if namedKeysCollide {
			return
		}

		moved := renameKey(txn, c, name)
		if c.FormerName == "" {
			displaced = append(displaced, moved)
		}
	}

	var returning []*entity.Context
	for record := range allRecords(p.backup.txn, tableContexts) {
		c := record.(*entity.Context)
		switch name := p.nameInCluster(c); {
		case name == "" && p.nameApart(c) != "":
			rename(c, p.nameApart(c))
		case name == "", name == c.Name:
		case name == c.FormerName:
			returning = append(returning, c)
		default:
			p.noteOtherAsideName(c, name)
			rename(c, name)
		}
	}

	for _, c := range returning {
		switch other := p.backup.Tenant(c.Tenant).Context(c.FormerName); {
		case other == nil && p.unseen:
			p.note(&p.plan.Skipped, tablesByName[tableContexts], c, "has its first name in the cluster, and keeps it")
		case other != nil && p.nameInCluster(other) == "":
			rename(other, cmp.Or(p.nameApart(other), other.AsideName()))
		}
		rename(c, c.FormerName)
	}

	p.backup.View = ViewInTxn(txn, p.backup.applied)
	for _, c := range displaced { // the grants for a transit key do not pass to a native context
		here := p.cluster.Tenant(c.Tenant).Context(c.FormerName)
		namesake := entity.IsNamesakeOf(c.Name, c.FormerName)
		if namesake && c.Status != entity.Enabled { // its named keys stay with the name
			p.noteLostBlocks(slices.Collect(p.backup.Tenant(c.Tenant).VersionsInContext(c.FormerName)))
		}

		passes := here != nil && (here.Transit != nil || namesake)
		if !passes && p.backup.Tenant(c.Tenant).Context(c.FormerName) == nil {
			p.leaveOut(tablesByName[tableContexts], &entity.Context{Tenant: c.Tenant, Name: c.FormerName})
		}
	}

	return displaced
}

// noteOtherAsideName reports a context that is a namesake in one state and only set aside in the other. That decides
// whether requests for its first name reach it. "name" is its name in the cluster.
func (p *planner) noteOtherAsideName(c *entity.Context, name string) {
	here := p.cluster.Tenant(c.Tenant).Context(name)
	asideInBoth := c.FormerName != "" && here != nil && sameContext(here, c)
	if !p.unseen || !asideInBoth {
		return
	}

	effect := "requests for its first name do not decrypt with it"
	if entity.IsNamesakeOf(name, c.FormerName) {
		effect = "requests for its first name still decrypt with it, unless it is disabled or deleted"
	}
	p.note(&p.plan.Skipped, tablesByName[tableContexts], here, "has another name in the backup, but keeps this one; "+effect)
}

// backupContext returns the context that has a name in the backup, after or else before alignKeyNames.
func (p *planner) backupContext(tenant, name string) *entity.Context {
	return cmp.Or(p.backup.Tenant(tenant).Context(name), p.source.view.Tenant(tenant).Context(name))
}

// blocksInBackup returns the settings that block a version of the backup. A named key does not move with its context, so
// it reads the backup as it was before alignKeyNames.
func (p *planner) blocksInBackup(v *keys.Version) blocks {
	return blocksOf(p.source.view, p.source.view.Tenant(v.Tenant).Version(v.ID))
}

// revokeContext marks a transit key that the backup's state has erased as deleted, once the plan has scheduled its versions.
func revokeContext(p *planner, r *entity.Context) {
	p.last = append(p.last, func() {
		c := p.result.Tenant(r.Tenant).Context(r.Name)
		liveTransitKey := c.Transit != nil && !c.Transit.Deleted
		if liveTransitKey && !p.keepsVersionOf(c) {
			next := *c
			editTransitKey(&next).Deleted = true
			p.revoke(tableContexts, c, &next, "is deleted")
		}
	})
}

// returnName gives a lost key that was restored aside its first name, if the key that has the name is deleted, or was
// recovered under another name in the backup.
func (p *planner) returnName(c *entity.Context) {
	t := tablesByName[tableContexts]
	tenant := p.result.Tenant(c.Tenant)
	holder := tenant.Context(c.FormerName)
	lost := tenant.Context(c.Name)
	if holder == nil || lost == nil || !sameContext(lost, c) {
		return
	}

	if entity.IsNamesakeOf(c.Name, c.FormerName) && !lost.TransitDeleted() {
		p.assignContextName(holder, lost)
		return
	}
	if p.cluster.saw(c.Stamps.Born) {
		return
	}

	aside := p.source.view.Tenant(c.Tenant).Context(holder.AsideName()) != nil
	if holder.TransitDeleted() || aside {
		w := write{table: t, old: lost}
		before := p.cluster.Tenant(c.Tenant).Context(holder.Name)
		if before == nil || !p.backup.sawChange(before.Stamps.Last()) {
			w = p.inheriting(lost, holder)
		}

		if p.exchange(write{t, holder, holder}, write{t, lost, cmp.Or(w.next, w.old)}) {
			p.note(&p.plan.Changed, t, holder, "is set aside, and the key that replaced it in the backup takes its name")
			return
		}
	}

	p.note(&p.plan.Skipped, t, lost, "remains set aside, because another key has its name")
}

// restrictSuccessor applies the lost restrictions of a displaced key to a re-created key that only the cluster has.
func (p *planner) restrictSuccessor(c *entity.Context) {
	holder := p.result.Tenant(c.Tenant).Context(c.FormerName)
	recreated := holder != nil && holder.Transit != nil && holder.Transit.Recreated
	if !recreated || sameContext(holder, c) || p.backup.Tenant(c.Tenant).Context(holder.Name) != nil {
		return
	}

	if !p.cluster.saw(c.Stamps.Last()) {
		p.change(mergeTexts[diverged], p.inheriting(holder, c))
	}

	if o := ownNamedKey(p.backup.txn, c); o != nil && o.Disabled && !p.cluster.saw(o.Stamps.Last()) {
		holder = p.result.Tenant(c.Tenant).Context(c.FormerName)
		next := *holder
		next.Status = stricterStatus(next.Status, entity.Disabled) // the new key may have no named key
		next.DisabledByManifest = false
		p.change("is disabled, because the key that it replaced is disabled in the backup",
			p.changing(tableContexts, holder, &next, holder.Stamps, diverged))
	}
}

// besideTransitKey reports whether a named key only shares the context c, which may be nil, with a transit key.
func besideTransitKey(c *entity.Context, object string) bool {
	return c != nil && c.Transit != nil && !ofTransitKey(c, &keys.Version{KeyName: object})
}

// awaitsContext is the plan's text for a named key whose context's name is vacant.
const awaitsContext = "is not restored, because its context is gone; create a context with the same name, and " +
	"repeat the restore"

// restoreOrphan restores a lost named key whose context was erased with a transit key. An application can cause that
// erasure, so it must not cost an administrator's key. The key returns disabled, because the grants may differ now.
func (p *planner) restoreOrphan(r *keys.NamedKey) {
	t := tablesByName[tableNamedKeys]
	if p.result.Tenant(r.Tenant).Context(r.Context) == nil {
		p.skipKey(t, r, awaitsContext)
		return
	}

	next := *r
	next.Disabled = true
	next.DisabledByManifest = false
	p.addKey(tableNamedKeys, &next, r.Tenant, r.ActiveKey)
	if !p.isGone(tableNamedKeys, r.Tenant, r.Name) {
		p.review(t, r,
			"remains unusable: it is disabled, because its context was replaced; check the grants, then enable it")
	}
}

// leftItsName reports whether the backup's context with a name is a transit key that is erased or set aside, or a
// namesake of a name that is vacant.
func (p *planner) leftItsName(tenant, name string) bool {
	lost := p.source.view.Tenant(tenant).Context(name)
	aligned := p.backup.Tenant(tenant).Context(name)

	switch {
	case lost == nil:
		return false
	case !sameRecord(aligned, lost) && p.backup.Tenant(tenant).Context(lost.NamesakeName()) != nil:
		return p.isGone(tableContexts, tenant, name) // otherwise, the grants for the name cover both keys
	case aligned == nil || !sameContext(aligned, lost):
		return true
	default:
		return lost.Transit != nil && p.isGone(tableContexts, tenant, name)
	}
}

// restoreOrphanedImports restores the imported upstream keys of the contexts that left their names. Like named keys, they
// outlive a transit key. It must follow returnName, which decides what has each name.
func (p *planner) restoreOrphanedImports() {
	if !p.hasOrphanedImports {
		return
	}

	for k := range legacyKeys(p.backup.txn, "") {
		if p.err == nil && p.hasTenant(k.Tenant) && p.leftItsName(k.Tenant, k.Context) {
			p.mergeLegacyKey(k, p.addOrphanedImport)
		}
	}
}

// addOrphanedImport adds an imported key to the context that has its context's name, from which the key is derived. If that
// is another context, its grants were not meant for the key, so it is disabled first.
func (p *planner) addOrphanedImport(k *keys.LegacyKey) bool {
	t := tablesByName[tableContexts]
	tenant := p.result.Tenant(k.Tenant)
	lost := p.source.view.Tenant(k.Tenant).Context(k.Context)
	holder := tenant.Context(k.Context)
	if holder != nil && sameContext(holder, lost) {
		return p.add(tableLegacy, k)
	}

	key := keyOf(tableContexts, lost)
	if _, decided := p.orphaned[key]; !decided {
		p.orphaned[key] = p.disableHolder(lost, holder)
	}

	holder = tenant.Context(k.Context)
	return p.orphaned[key] && p.add(tableLegacy, k, write{t, holder, holder}) // the step fails unless it is still disabled
}

// disableHolder disables the context, if any, that has the name of a lost one, and reports whether it could.
func (p *planner) disableHolder(lost, holder *entity.Context) bool {
	t := tablesByName[tableContexts]
	if holder == nil {
		p.warn(&p.plan.Skipped, t, lost,
			"is gone, so its imported keys are not restored; create a context with the same name, and repeat the restore")
		return false
	}

	next := *holder
	next.Status = stricterStatus(next.Status, entity.Disabled)
	next.DisabledByManifest = false
	if !p.change("", p.changing(tableContexts, holder, &next, holder.Stamps, diverged)) {
		return false
	}

	p.warn(&p.plan.Changed, t, holder, "is disabled, because it receives the imported keys of another context with "+
		"its name; check the grants, then enable it")
	return true
}

// inheriting returns the write that adds the administrative restrictions of another key of the same name to a context.
func (p *planner) inheriting(c, other *entity.Context) write {
	next := *c
	restrictions := *other
	restrictions.Transit = nil
	p.restrictContext(&next, &restrictions, diverged)
	p.rememberMessageKeys(&next, c, c) // the other key's message keys are not this one's
	if !p.differs(c, &next) {
		return write{table: tablesByName[tableContexts], old: c}
	}

	next.Revision++
	return p.changing(tableContexts, c, &next, c.Stamps, diverged)
}
