package state

import (
	"cmp"
	"iter"
	"slices"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/record/stamp"
)

func init() {
	declare(contextKind())
	declare(versionKind())
	declare(namedKeyKind())
	declare(importKind())
	declare(usageKind())
	declare(deletedKind())
	declare(keyDeletionKind())
}

func contextKind() recordKind[entity.Context] {
	return recordKind[entity.Context]{
		number:   3,
		name:     tableContexts,
		recovery: contextRecovery(),
		id:       func(r *entity.Context) []string { return []string{r.Tenant, r.Name} },
		indexes: secondaryIndexes[entity.Context]{
			indexOwner:     {optional: true, unique: true, of: creatorKey},
			indexNearCap:   {optional: true, of: contextNearCapKey},
			indexScheduled: {optional: true, unique: true, of: scheduledContextKey},
			indexDeleted:   {optional: true, unique: true, of: deletedContextKey},
		},
		packing:        packed[entity.Context](),
		display:        func(r *entity.Context) (string, string) { return "context", r.Name },
		owner:          func(r *entity.Context) (string, string) { return r.Tenant, "" },
		tenantDeletion: tenantDeletion{index: indexID},
		quota:          &quota{noun: "contexts"},
		check:          (*consistencyChecker).checkContext,
		// The key material is in the context's versions.
		none: noMaterial | noDeadline,
	}
}

func versionKind() recordKind[keys.Version] {
	return recordKind[keys.Version]{
		number:   4,
		name:     tableVersions,
		recovery: versionRecovery(),
		id:       func(r *keys.Version) []string { return []string{r.ID} },
		indexes: secondaryIndexes[keys.Version]{
			// r.KeyName is the name of a named key, or empty for a version of the context's own key.
			indexContext: {of: func(r *keys.Version) []string {
				return []string{r.Tenant, r.Context, r.KeyName, numberKey(r.Number)}
			}},
			indexLabel:       {optional: true, of: func(r *keys.Version) []string { return []string{hsmLabel(r)} }},
			indexHSMOnly:     {optional: true, of: hsmOnlyKey},
			indexDestruction: {optional: true, of: versionDestructionKey},
			indexCertified:   {optional: true, of: certifiedKey},
			indexNearCap:     {optional: true, of: versionNearCapKey},
		},
		packing: packedVersions(),
		display: func(r *keys.Version) (string, string) { return "key version", r.ID },
		owner:   func(r *keys.Version) (string, string) { return r.Tenant, "" },
		tenantDeletion: tenantDeletion{cascade: func(txn *memdb.Txn, tenant string) {
			dropVersions(txn, all[keys.Version](txn, tableVersions, indexContext+"_prefix", tenant))
		}},
		check:    (*consistencyChecker).checkVersion,
		material: versionMaterial(),
		deadline: &deadline[keys.Version]{
			at:         func(r *keys.Version) *int64 { return &r.DestroyAt },
			request:    func(r *keys.Version) *keys.Destruction { return &r.Destruction },
			index:      indexDestruction,
			order:      func(a, b *keys.Version) int { return cmp.Compare(a.ID, b.ID) },
			candidates: versionsDueBy,
		},
		// checkVersionQuota enforces the quota. maxVersions limits the versions of each key.
		quota: &quota{count: countVersion},
	}
}

func namedKeyKind() recordKind[keys.NamedKey] {
	return recordKind[keys.NamedKey]{
		number:   9,
		name:     tableNamedKeys,
		recovery: namedKeyRecovery(),
		id:       func(r *keys.NamedKey) []string { return []string{r.Tenant, r.Name} },
		indexes: secondaryIndexes[keys.NamedKey]{
			indexContext: {optional: true, of: namedKeyContextKey},
			indexOwner:   {optional: true, of: namedKeyCreatorKey},
			indexNearCap: {optional: true, of: namedKeyNearCapKey},
		},
		display:        func(r *keys.NamedKey) (string, string) { return "key", r.Name },
		owner:          func(r *keys.NamedKey) (string, string) { return r.Tenant, "" },
		tenantDeletion: tenantDeletion{index: indexID},
		quota:          &quota{noun: "keys"},
		check:          (*consistencyChecker).checkNamedKey,
		// The key material is in the key's versions.
		none: noMaterial | noDeadline,
	}
}

func importKind() recordKind[keys.Import] {
	return recordKind[keys.Import]{
		number:         10,
		name:           tableImports,
		recovery:       recovery[keys.Import]{class: classEphemeral},
		id:             func(r *keys.Import) []string { return []string{r.Tenant, r.ID} },
		display:        func(r *keys.Import) (string, string) { return "import", r.ID },
		owner:          func(r *keys.Import) (string, string) { return r.Tenant, r.CreatedBy },
		tenantDeletion: tenantDeletion{index: indexID},
		check: func(c *consistencyChecker, r *keys.Import) {
			c.checkValid(r.Validate())
			c.requireTenant(r.Tenant, "import "+r.ID)
		},
		material: &keyMaterial[keys.Import]{
			fields: []string{"Sealed", "Wrapped"},
			needs: func(r *keys.Import, count needCounter) {
				count.sealed(r.Sealed, keys.NeedImport, keys.StateUnknown)
				count.wrapped(r.Wrapped, keys.NeedImport, keys.StateUnknown)
			},
			// Expired imports remain until the next one is created.
			expiry: func(r *keys.Import) int64 { return r.ExpiresAt },
			// The key pair is short-lived and protects no stored data.
			none: noInventory | noKeysUnder | noReseal,
		},
		// pickEviction limits pending imports.
		none: noQuota | noDeadline,
	}
}

func usageKind() recordKind[keys.Usage] {
	return recordKind[keys.Usage]{
		number:         16,
		name:           tableUsage,
		recovery:       recovery[keys.Usage]{class: classKey},
		id:             func(r *keys.Usage) []string { return []string{r.Key} },
		packing:        packed[keys.Usage](),
		display:        func(r *keys.Usage) (string, string) { return "usage counter of", r.Key },
		owner:          func(r *keys.Usage) (string, string) { return r.Tenant, "" },
		tenantDeletion: tenantDeletion{with: tableVersions}, // or tableMasters, for the usage of an imported master key
		check: func(c *consistencyChecker, r *keys.Usage) {
			if c.view.Tenant(r.Tenant).Version(r.Key) == nil && !isLegacyUsage(c.view.txn, r) {
				c.problem("a usage record refers to key version %s, which does not exist", r.Key)
			}
		},
		none: noQuota | noMaterial | noDeadline,
	}
}

func deletedKind() recordKind[deletedRecord] {
	return recordKind[deletedRecord]{
		number:         31,
		name:           tableDeleted,
		recovery:       recovery[deletedRecord]{class: classTombstone},
		id:             func(r *deletedRecord) []string { return []string{r.Tenant, r.Version} },
		display:        func(r *deletedRecord) (string, string) { return "deletion record", cmp.Or(r.Version, r.Tenant) },
		owner:          func(r *deletedRecord) (string, string) { return r.Tenant, "" },
		tenantDeletion: tenantDeletion{kept: "it keeps a restore from reviving destroyed keys"},
		none:           noQuota | noCheck | noMaterial | noDeadline,
	}
}

func keyDeletionKind() recordKind[keys.Deletion] {
	return recordKind[keys.Deletion]{
		number:   32,
		name:     tableKeyDeletions,
		recovery: recovery[keys.Deletion]{class: classLocal},
		id:       func(r *keys.Deletion) []string { return []string{r.Label} },
		display:  func(r *keys.Deletion) (string, string) { return "pending deletion of HSM object", r.Label },
		none:     noOwner | noQuota | noCheck | noMaterial | noDeadline,
	}
}

func versionMaterial() *keyMaterial[keys.Version] {
	return &keyMaterial[keys.Version]{
		fields: []string{"Sealed", "Wrapped"},
		needs:  countVersionNeeds,
		inventory: func(r *keys.Version, found keys.Inventory) {
			if r.State != keys.Destroyed {
				found.Add(r.ID, 1, r.MasterKey())
			}
		},
		keysUnder: func(t *TenantView, generation uint32, add reportLine) {
			for _, r := range t.Versions() {
				if r.State != keys.Destroyed && r.MasterKey() == generation {
					add("key version %s", r.ID)
				}
			}
		},
		// HSM-protected versions stay under their master key, and rule_resealdatakeys.go moves the derived ones.
		reseal: &resealing[keys.Version]{
			in:    command.InVersion,
			id:    func(r *keys.Version) string { return r.ID },
			field: func(r *keys.Version) *[]byte { return &r.Sealed },
			find: func(txn *memdb.Txn, tenant, id string) *keys.Version {
				if r := versionOf(txn, tenant, id); r != nil && len(r.Sealed) > 0 {
					return r
				}
				return nil
			},
			candidates: func(t *TenantView, _ func(uint32) bool) iter.Seq[*keys.Version] {
				return slices.Values(slices.DeleteFunc(t.Versions(), (*keys.Version).FromDerivation))
			},
			prepare: func(txn *memdb.Txn, next *keys.Version) {
				if next.Origin == 0 && since4(txn) {
					next.Origin = next.MasterKey()
				}
			},
		},
	}
}

func countVersionNeeds(r *keys.Version, count needCounter) {
	switch {
	case r.DestroyedAt != 0, r.HSMOnly():
	case r.Derived(), r.Resealed:
		count(r.MasterKey(), keys.Need{What: keys.NeedDataKey, State: r.State}, 1)
		if r.TiedToOrigin() {
			count.one(r.Origin, keys.NeedDeterministicKey)
		}
	default:
		count.sealed(r.Sealed, keys.NeedSealedKey, r.State)
		count.wrapped(r.Wrapped, keys.NeedHSMKey, r.State)
	}
}

func contextRecovery() recovery[entity.Context] {
	return recovery[entity.Context]{
		class:     classKeyOwner,
		stamps:    func(r *entity.Context) *stamp.Set { return &r.Stamps },
		createdAt: func(r *entity.Context) int64 { return r.CreatedAt },
		unmove:    func(r *entity.Context) { r.Name = r.FirstName() },
		forked:    func(f *fork, r *entity.Context) { r.Reserved = f.reserve(r.Versions, r.Reserved) },
	}
}

func namedKeyRecovery() recovery[keys.NamedKey] {
	return recovery[keys.NamedKey]{
		class:     classKeyOwner,
		stamps:    func(r *keys.NamedKey) *stamp.Set { return &r.Stamps },
		createdAt: func(r *keys.NamedKey) int64 { return r.CreatedAt },
		unmove:    func(r *keys.NamedKey) { r.Name = firstKeyName(r) },
		forked:    func(f *fork, r *keys.NamedKey) { r.Reserved = f.reserve(r.Versions, r.Reserved) },
	}
}

func versionRecovery() recovery[keys.Version] {
	return recovery[keys.Version]{
		class:  classKey,
		stamps: func(r *keys.Version) *stamp.Set { return &r.Stamps },
		forked: (*fork).chargeVersion,
		admits: numberIsCounted,
	}
}

func countVersion(txn *memdb.Txn, table string, record any, by int) {
	addToCounts(txn, table, record.(*keys.Version).Tenant, "", by)
}
