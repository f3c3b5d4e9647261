package state

import (
	"fmt"
	"iter"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/keys"
)

func init() {
	declare(legacyMasterKind())
	declare(legacyKeyKind())
}

func legacyMasterKind() recordKind[keys.LegacyMaster] {
	return recordKind[keys.LegacyMaster]{
		number:   11,
		name:     tableMasters,
		recovery: recovery[keys.LegacyMaster]{class: classKeyOwner},
		id:       func(r *keys.LegacyMaster) []string { return []string{numberKey(r.Number)} },
		indexes: secondaryIndexes[keys.LegacyMaster]{
			indexTenant: {of: func(r *keys.LegacyMaster) []string { return []string{r.Tenant} }},
		},
		display: func(r *keys.LegacyMaster) (string, string) { return "imported master key", fmt.Sprint(r.Number) },
		owner:   func(r *keys.LegacyMaster) (string, string) { return r.Tenant, "" },
		tenantDeletion: tenantDeletion{cascade: func(txn *memdb.Txn, tenant string) {
			// The records remain without a tenant or key, to reserve their numbers.
			for _, r := range all[keys.LegacyMaster](txn, tableMasters, indexTenant, tenant) {
				eraseLegacyMaster(txn, r, "")
			}
		}},
		check: func(c *consistencyChecker, r *keys.LegacyMaster) {
			if r.Tenant != "" { // empty if the tenant was deleted
				c.requireTenant(r.Tenant, fmt.Sprintf("imported master key %d", r.Number))
			}
		},
		material: legacyMasterMaterial(),
		deadline: &deadline[keys.LegacyMaster]{
			at:         func(r *keys.LegacyMaster) *int64 { return &r.DestroyAt },
			request:    func(r *keys.LegacyMaster) *keys.Destruction { return &r.Destruction },
			index:      indexID,
			candidates: func(t *TenantView, _ int64) []*keys.LegacyMaster { return t.LegacyMasters() },
		},
		none: noQuota,
	}
}

func legacyMasterMaterial() *keyMaterial[keys.LegacyMaster] {
	return &keyMaterial[keys.LegacyMaster]{
		fields: []string{"Wrapped"},
		needs: func(r *keys.LegacyMaster, count needCounter) {
			count.wrapped(r.Wrapped, keys.NeedHSMKey, keys.StateUnknown)
		},
		inventory: func(r *keys.LegacyMaster, found keys.Inventory) {
			if !r.Destroyed() {
				generation, _ := keys.WrappedUnder(r.Wrapped)
				found.Add(fmt.Sprintf("legacy-master/%d", r.Number), 1, generation)
			}
		},
		keysUnder: func(t *TenantView, generation uint32, add reportLine) {
			for _, r := range t.LegacyMasters() {
				if under, _ := keys.WrappedUnder(r.Wrapped); under == generation {
					add("imported master key %d", r.Number)
				}
			}
		},
		none: noReseal, // HSM-protected keys stay under their master key
	}
}

// legacyKeyKind declares the imported keys. There can be millions, mostly on disk, so the table is accessed only
// through tables_legacykeys.go, and totals come from legacyCounts.
func legacyKeyKind() recordKind[keys.LegacyKey] {
	return recordKind[keys.LegacyKey]{
		number:   legacyTableNumber,
		name:     tableLegacy,
		recovery: legacyKeyRecovery(),
		id:       func(r *keys.LegacyKey) []string { return []string{r.Tenant, r.KeyID} },
		display:  func(r *keys.LegacyKey) (string, string) { return "imported key version", r.KeyID },
		owner:    func(r *keys.LegacyKey) (string, string) { return r.Tenant, "" },
		tenantDeletion: tenantDeletion{cascade: func(txn *memdb.Txn, tenant string) {
			dropLegacy(txn, tenant, 0)
		}},
		check:    (*consistencyChecker).checkLegacyKey,
		material: legacyKeyMaterial(),
		// The keys are destroyed with their imported master key, which has the deadline.
		none: noQuota | noDeadline,
	}
}

func legacyKeyMaterial() *keyMaterial[keys.LegacyKey] {
	return &keyMaterial[keys.LegacyKey]{
		fields: []string{"Sealed"},
		needs: func(r *keys.LegacyKey, count needCounter) {
			count.sealed(r.Sealed, keys.NeedSealedKey, keys.Deactivated)
		},
		totalNeeds: func(txn *memdb.Txn, count needCounter) {
			for _, group := range legacyCounts(txn, "") {
				if group.SealedUnder != 0 {
					count(group.SealedUnder, keys.Need{What: keys.NeedSealedKey, State: keys.Deactivated}, group.Keys)
				}
			}
		},
		totalInventory: func(txn *memdb.Txn, found keys.Inventory) {
			for _, group := range legacyCounts(txn, "") {
				name := fmt.Sprintf("legacy/%s/%s/%d/%s", group.Tenant, group.Context, group.Master, group.Algorithm)
				found.Add(name, group.Keys, group.SealedUnder)
			}
		},
		keysUnder: func(t *TenantView, generation uint32, add reportLine) {
			for _, group := range t.LegacyCounts() {
				if group.SealedUnder == generation {
					add("%d imported keys in context %s", group.Keys, group.Context)
				}
			}
		},
		reseal: &resealing[keys.LegacyKey]{
			in:    command.InLegacyKey,
			id:    func(r *keys.LegacyKey) string { return r.KeyID },
			field: func(r *keys.LegacyKey) *[]byte { return &r.Sealed },
			find: func(txn *memdb.Txn, tenant, id string) *keys.LegacyKey {
				if r := legacyKey(txn, tenant, id); r != nil && len(r.Sealed) > 0 {
					return r
				}
				return nil
			},
			candidates: func(t *TenantView, due func(uint32) bool) iter.Seq[*keys.LegacyKey] {
				for _, group := range t.LegacyCounts() {
					if group.SealedUnder != 0 && due(group.SealedUnder) {
						return t.LegacyKeys()
					}
				}
				return func(func(*keys.LegacyKey) bool) {}
			},
		},
	}
}

func legacyKeyRecovery() recovery[keys.LegacyKey] {
	return recovery[keys.LegacyKey]{
		class: classKey,
		admits: func(txn *memdb.Txn, _, next *keys.LegacyKey) bool {
			// Its master key may have been destroyed since the plan.
			return (&View{txn: txn}).Tenant(next.Tenant).LegacyMaster(next.Master) != nil
		},
	}
}
