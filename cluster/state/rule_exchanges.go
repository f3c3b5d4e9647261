package state

import (
	"cmp"
	"slices"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

func firstKeyName(o *keys.NamedKey) string { return cmp.Or(o.FormerName, o.Name) }

func keyNamesakeName(o *keys.NamedKey) string {
	return entity.NamesakeName(firstKeyName(o), o.Stamps.Born, o.CreatedAt)
}

// renameNamedKey is renameKey for a named key, which stays in its context.
func renameNamedKey(txn *memdb.Txn, o *keys.NamedKey, name string) *keys.NamedKey {
	for _, v := range (&View{txn: txn}).Tenant(o.Tenant).NamedKeyVersions(o.Name) {
		amend(txn, tableVersions, v, func(n *keys.Version) { n.KeyName = name })
	}

	next := *o
	next.Name = name
	next.FormerName = firstKeyName(o)
	if next.FormerName == name {
		next.FormerName = ""
	}

	swap(txn, tableNamedKeys, o, &next)
	return &next
}

// exchangeContexts makes a context the namesake of its namesake, which w writes. It needs protocol version 6.
func exchangeContexts(txn *memdb.Txn, holder *entity.Context, w write) bool {
	lost := w.next.(*entity.Context)
	tenant := (&View{txn: txn}).Tenant(holder.Tenant)
	imported := func(n *keys.LegacyCount) bool { return n.Context == holder.Name }
	further := func(o *keys.NamedKey) bool { return o != ownNamedKey(txn, holder) }
	otherKeysStay := func() bool {
		return slices.ContainsFunc(tenant.NamedKeysInContext(holder.Name), further) ||
			slices.ContainsFunc(tenant.LegacyCounts(), imported)
	}
	enablesName := holder.Status != entity.Enabled && lost.Status == entity.Enabled

	switch {
	case !nameIsFree(txn, holder.Tenant, holder.NamesakeName()), checkUnreferenced(txn, lost).Refused != 0:
		return false
	case ownNamedKey(txn, lost) != nil && tenant.NamedKey(holder.Name) != ownNamedKey(txn, holder):
		return false
	case len(slices.Collect(tenant.VersionsInContext(lost.Name))) != len(ownVersions(txn, lost)):
		return false
	case enablesName && otherKeysStay(): // the keys that stay would become usable
		return false
	}

	if !applyStep(txn, []write{w}) {
		return false
	}
	renameKey(txn, holder, holder.NamesakeName())
	renameKey(txn, lost, holder.Name)
	return true
}

// exchangeNamedKeys is exchangeContexts for two named keys, neither of which may be part of a transit key.
func exchangeNamedKeys(txn *memdb.Txn, holder, lost *keys.NamedKey) bool {
	tenant := (&View{txn: txn}).Tenant(holder.Tenant)
	ofTransit := func(o *keys.NamedKey) bool {
		c := tenant.Context(o.Context)
		return c != nil && ownNamedKey(txn, c) == o
	}

	isNamesake := lost.Tenant == holder.Tenant && lost.FormerName == holder.Name
	if !isNamesake || ofTransit(holder) || ofTransit(lost) {
		return false
	}
	if tenant.NamedKey(keyNamesakeName(holder)) != nil {
		return false
	}

	renameNamedKey(txn, holder, keyNamesakeName(holder))
	renameNamedKey(txn, lost, holder.Name)
	return true
}

// exchangeNames applies a step with command.RestoreStep.Exchange, or reports that it cannot.
func exchangeNames(txn *memdb.Txn, writes []write) bool {
	if len(writes) != 2 {
		return false
	}

	if writes[0].table.name == tableSecrets {
		return exchangePaths(txn, writes)
	}
	if holder, ok := writes[0].old.(*keys.NamedKey); ok {
		lost, ok := writes[1].old.(*keys.NamedKey)
		return ok && since6(txn) && exchangeNamedKeys(txn, holder, lost)
	}

	holder, _ := writes[0].old.(*entity.Context)
	lost, _ := writes[1].next.(*entity.Context)
	hadHoldersName := holder != nil && lost != nil && lost.Tenant == holder.Tenant && lost.FormerName == holder.Name
	if !hadHoldersName {
		return false
	}

	if since6(txn) && entity.IsNamesakeOf(lost.Name, holder.Name) && !holder.TransitDeleted() {
		return exchangeContexts(txn, holder, writes[1])
	}

	if holder.Transit == nil {
		return false
	}

	protects := slices.ContainsFunc(ownVersions(txn, holder), func(v *keys.Version) bool {
		return v.Allows(keys.Protect, false)
	})
	inLostContext := all[keys.Version](txn, tableVersions, indexContext, lost.Tenant, lost.Name)
	shared := len(inLostContext) != len(ownVersions(txn, lost))
	if protects || shared {
		return false
	}
	if checkSetAside(txn, holder).Refused != 0 || checkUnreferenced(txn, lost).Refused != 0 {
		return false
	}

	if !applyStep(txn, writes[1:]) {
		return false
	}
	renameKey(txn, holder, holder.AsideName())
	renameKey(txn, lost, holder.Name)
	return true
}

// newReferences returns the names of the contexts that a record refers to only after a write.
func newReferences(w write) (names []string) {
	old, _ := w.old.(*entity.Application)
	if w.old != nil && old == nil {
		return nil
	}

	switch r := w.next.(type) {
	case *keys.Version:
		return []string{r.Context}
	case *keys.NamedKey:
		return []string{r.Context}
	case *keys.Certificate:
		return []string{r.Context}
	case *keys.LegacyKey:
		return []string{r.Context}
	case *entity.Application:
		old = cmp.Or(old, &entity.Application{})
		for _, g := range r.Grants {
			if _, had := old.Grant(g.Context); !had {
				names = append(names, g.Context)
			}
		}
		for _, g := range r.SigningGrants {
			if _, had := old.SigningGrant(g.Context); !had {
				names = append(names, g.Context)
			}
		}
	}
	return names
}
