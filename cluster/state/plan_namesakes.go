package state

import (
	"slices"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// If the cluster has given the name of a lost key to another, both stay. One holds the name, and the other becomes its
// namesake; see entity.NamesakeName. The lost key always arrives as the namesake, and an exchange follows if the
// operator chooses it, so a later choice has the same result.

func sameNamedKey(a, b *keys.NamedKey) bool {
	return a.Stamps.Born == b.Stamps.Born && a.CreatedAt == b.CreatedAt
}

// standsAlone reports whether a key that only the backup has can come back as a key of its own.
func (p *planner) standsAlone(table string, key any, active string) bool {
	t := tablesByName[table]
	v := p.backup.Tenant(t.tenantOf(key)).Version(active)
	if v == nil || p.deletedHere(t, key) {
		return false
	}
	return v.State == keys.Destroyed || !isRetired(p.txn, v)
}

// keyNameInCluster is nameInCluster for a named key.
func (p *planner) keyNameInCluster(o *keys.NamedKey) string {
	tenant := p.cluster.Tenant(o.Tenant)
	if here := tenant.NamedKey(o.Name); here != nil && sameNamedKey(here, o) {
		return o.Name
	}

	for _, v := range p.backup.Tenant(o.Tenant).NamedKeyVersions(o.Name) {
		if here := tenant.Version(v.ID); here != nil {
			return here.KeyName
		}
	}
	return ""
}

// alignNamedKeys is alignKeyNames for the named keys that have not moved with a context.
func (p *planner) alignNamedKeys(txn *memdb.Txn) (displaced []*keys.NamedKey) {
	rename := func(o *keys.NamedKey, name string) {
		if first[keys.NamedKey](txn, tableNamedKeys, indexID, o.Tenant, name) != nil {
			return
		}

		moved := renameNamedKey(txn, o, name)
		if o.FormerName == "" {
			displaced = append(displaced, moved)
		}
	}

	var returning []*keys.NamedKey
	for record := range allRecords(p.backup.txn, tableNamedKeys) {
		o := record.(*keys.NamedKey)
		taken := p.cluster.Tenant(o.Tenant).NamedKey(o.Name) != nil
		switch name := p.keyNameInCluster(o); {
		case name == "" && taken && p.standsAlone(tableNamedKeys, o, o.ActiveKey):
			rename(o, keyNamesakeName(o))
		case name == "", name == o.Name:
		case name == o.FormerName:
			returning = append(returning, o)
		default:
			rename(o, name)
		}
	}

	for _, o := range returning {
		if other := first[keys.NamedKey](txn, tableNamedKeys, indexID, o.Tenant, o.FormerName); other != nil {
			rename(other, keyNamesakeName(other))
		}
		rename(o, o.FormerName)
	}

	p.backup.View = ViewInTxn(txn, p.backup.applied)
	return displaced
}

// guardNamesake ends the self-service of a name before a key without it becomes a namesake, which the name's grants
// cover.
func (p *planner) guardNamesake(c *entity.Context) {
	holder := p.result.Tenant(c.Tenant).Context(c.FormerName)
	onlyHolderIsSelfService := holder != nil && holder.SelfService && !c.SelfService
	if !onlyHolderIsSelfService || !entity.IsNamesakeOf(c.Name, c.FormerName) {
		return
	}

	next := *holder
	next.SelfService = false
	next.Revision = holder.Revision + 1
	p.change("is no longer self-service, because its grants also cover a lost key with its name",
		p.changing(tableContexts, holder, &next, holder.Stamps, diverged))
}

// followNamesake is guardNamesake for a namesake whose self-service was ended in the backup, where it holds the name.
func (p *planner) followNamesake(current, next *entity.Context) {
	losesSelfService := current.SelfService && !next.SelfService
	if !losesSelfService {
		return
	}

	holderUnknownThere := p.backup.Tenant(next.Tenant).Context(next.FormerName) == nil
	if holderUnknownThere {
		p.guardNamesake(next)
	}
}

// withholdSelfService keeps a name from gaining self-service that would also cover a namesake without it, unless it
// covers that namesake in the backup too.
func (p *planner) withholdSelfService(current, next *entity.Context) {
	gainsSelfService := next.SelfService && !current.SelfService
	if !gainsSelfService {
		return
	}

	namesakes := entity.Span{Prefix: entity.NamesakePrefix(next.Name)}
	for c := range p.result.Tenant(next.Tenant).ContextsIn(namesakes) {
		coveredThere := p.source.view.Tenant(c.Tenant).Context(c.Name) != nil
		if !c.SelfService && !coveredThere && anyLives(ownVersions(p.txn, c)) {
			next.SelfService = false
		}
	}
}

// assignContextName decides which context holds a name that the backup gives to a namesake.
func (p *planner) assignContextName(holder, lost *entity.Context) {
	next := *lost
	next.Revision = max(lost.Revision, holder.Revision) + 1 // a concurrent ChangeContext is meant for the other
	vacant := !anyLives(ownVersions(p.txn, holder))
	next.SelfService = lost.SelfService && (holder.SelfService || vacant)

	p.assignName(tablesByName[tableContexts], holder, lost, &next, vacant)
}

// assignKeyName is assignContextName for a displaced named key.
func (p *planner) assignKeyName(o *keys.NamedKey) {
	t := tablesByName[tableNamedKeys]
	tenant := p.result.Tenant(o.Tenant)
	holder := tenant.NamedKey(o.FormerName)
	lost := tenant.NamedKey(o.Name)

	switch {
	case lost == nil || !sameNamedKey(lost, o):
	case holder != nil:
		p.assignName(t, holder, lost, lost, !anyLives(tenant.NamedKeyVersions(holder.Name)))
	case p.unseen:
		p.note(&p.plan.Skipped, t, lost, "keeps this name, because another key had its original name")
	}
}

func anyLives(versions []*keys.Version) bool {
	return slices.ContainsFunc(versions, func(v *keys.Version) bool {
		return v.State != keys.Destroyed && v.DestroyAt == 0
	})
}

// assignName gives a lost key its name back if the operator chooses that, or if the holder is being destroyed. "next"
// is the lost key's record in that case.
func (p *planner) assignName(t *table, holder, lost, next any, vacant bool) {
	const sides = "is one key in the cluster and another in the backup; the key that holds the name protects new " +
		"data, and both decrypt and verify"
	const apart = "is the backup's key, renamed because another key has its original name; "

	needsChoice := !vacant || !p.unseen
	if needsChoice && !p.choose(t, holder, sides) {
		p.note(&p.plan.Skipped, t, lost, apart+"to exchange them, repeat the restore and choose the backup's key")
		return
	}

	if p.exchange(write{t, holder, holder}, write{t, lost, next}) {
		p.note(&p.plan.Changed, t, holder, "is set aside, and the backup's key takes its name")
	} else {
		p.note(&p.plan.Skipped, t, lost, apart+"they cannot be exchanged while a grant names this key, or while the "+
			"other is disabled and has further keys, or is part of a transit key")
	}
}

// exchange is step for command.RestoreStep.Exchange.
func (p *planner) exchange(writes ...write) bool {
	step, size := encodeStep(p.txn, writes)
	step.Exchange = exchangeNames(p.txn, writes)
	if step.Exchange {
		p.emitStep(step, size)
	}
	return step.Exchange
}
