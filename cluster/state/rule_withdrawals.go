package state

import (
	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// This file marks withdrawn access, so that a manifest does not restore it. put and drop call it for every write, so no
// rule can omit a mark. Only the commands of a manifest are exempt; see rule_manifests.go.

// withWithdrawals returns a record as put must store it in place of old, which may be nil. It ignores the mark in the
// record, which may be from an outdated copy.
func withWithdrawals(txn *memdb.Txn, old, record any) any {
	a, isApplication := record.(*entity.Application)
	if !isApplication || !since9(txn) {
		return record
	}

	var mark entity.Withdrawals
	if before, exists := old.(*entity.Application); exists {
		mark = before.Withdrawals().Changing(entitlementsOf(txn, before), entitlementsOf(txn, a))
	} else if markedDeleted(txn, a.Tenant, deletedApplicationName(a)) {
		mark = entity.EverythingWithdrawn() // a manifest may still have the credentials of its predecessor
	}

	next := *a
	next.SetWithdrawals(mark)
	return &next
}

// entitlementsOf returns those of an application's grants and client keys.
func entitlementsOf(txn *memdb.Txn, a *entity.Application) []entity.Entitlement {
	return a.Entitlements(defaultBudget(txn, a.Tenant))
}

func defaultBudget(txn *memdb.Txn, tenant string) *entity.Budget {
	return first[entity.Tenant](txn, tableTenants, indexID, tenant).EffectiveSettings().Budget
}

// bindingEntitlements returns the entitlement of a binding, or nothing if its issuer does not exist.
func bindingEntitlements(txn *memdb.Txn, b *entity.WorkloadBinding) []entity.Entitlement {
	issuer := issuerOf(txn, b.Tenant, b.Issuer)
	if issuer == nil {
		return nil
	}
	return []entity.Entitlement{b.Entitlement(issuer.Name)}
}

// markCreated clears the mark of a binding that is created again. old is the record that put has replaced, or nil.
func markCreated(txn *memdb.Txn, old, record any) {
	if b, isBinding := record.(*entity.WorkloadBinding); isBinding && old == nil && since9(txn) {
		markBindingChange(txn, b, nil, bindingEntitlements(txn, b))
	}
}

// markDropped marks the deletion of a record that a manifest can declare.
func markDropped(txn *memdb.Txn, record any) {
	if !since9(txn) {
		return
	}

	switch r := record.(type) {
	case *entity.WorkloadBinding:
		markBindingChange(txn, r, bindingEntitlements(txn, r), nil)
	case *entity.WorkloadIssuer:
		markDeletedName(txn, r.Tenant, entity.DeletedIssuer, r.Name)
	case *entity.Application:
		markDeletedName(txn, r.Tenant, entity.DeletedApplication, r.Name, r.Environment)
	case *entity.Context:
		if r.Transit != nil {
			markDeletedName(txn, r.Tenant, entity.DeletedClientObject, r.FirstName())
		} else {
			markDeletedName(txn, r.Tenant, entity.DeletedContext, r.Name)
		}
	case *keys.NamedKey:
		switch {
		case r.Name == r.Context: // the context's tombstone covers it
		case r.CreatedBy != "":
			markDeletedName(txn, r.Tenant, entity.DeletedClientObject, r.Name)
		default:
			markDeletedName(txn, r.Tenant, entity.DeletedKey, r.Name)
		}
	}
}

func markBindingChange(txn *memdb.Txn, b *entity.WorkloadBinding, before, after []entity.Entitlement) {
	a := applicationOf(txn, b.Tenant, b.Application)
	if a == nil {
		return
	}

	mark := a.Withdrawals().Changing(before, after)
	if mark.Equal(a.Withdrawals()) {
		return
	}

	amend(txn, tableApplications, a, func(n *entity.Application) {
		n.SetWithdrawals(mark)

		// A step of a restore must have the result that its plan predicts, and the plan cannot predict a stamp.
		if h := historyOf(txn); h != nil && h.Restore == 0 {
			n.Stamps.Changed = newStamp(txn)
			n.Stamps.RolledBack = false
		}
	})
}

// markDeletedName stores a tombstone. It need not be removed when the name is used again: a manifest deletes none of these
// objects, so whenever the name is free, the tombstone is right.
func markDeletedName(txn *memdb.Txn, tenant string, kind entity.DeletedKind, parts ...string) {
	name := entity.DeletedName(kind, parts...)
	if old := first[deletedRecord](txn, tableDeleted, indexID, tenant, name); old != nil {
		drop(txn, tableDeleted, old)
	}
	putRecentDeletion(txn, string(kind), &deletedRecord{Tenant: tenant, Version: name})
}

func deletedApplicationName(a *entity.Application) string {
	return entity.DeletedName(entity.DeletedApplication, a.Name, a.Environment)
}

// DeletedNames returns the entity.DeletedName of each recently deleted application, context, named key and issuer. The
// object may have been created again since.
func (t *TenantView) DeletedNames() (names []string) {
	if !validKey(t.id) {
		return nil
	}

	for _, kind := range entity.DeletedKinds {
		for _, r := range recentDeletions(t.view.txn, t.id, string(kind)) {
			names = append(names, r.Version)
		}
	}
	return names
}
