package state

import (
	"fmt"
	"iter"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/directory"
	"cryptoserve/engine/record/keys"
)

func init() {
	declare(storeKind())
	declare(secretKind())
	declare(secretVersionKind())
}

func storeKind() recordKind[directory.SecretStore] {
	return recordKind[directory.SecretStore]{
		number: 38, name: tableSecretStores, recovery: storeRecovery(),
		id:             func(r *directory.SecretStore) []string { return []string{r.Tenant, r.Name} },
		display:        func(r *directory.SecretStore) (string, string) { return "secret store", r.Name },
		owner:          func(r *directory.SecretStore) (string, string) { return r.Tenant, r.CreatedBy },
		tenantDeletion: tenantDeletion{index: indexID},
		quota:          &quota{noun: "stores"},
		check: func(c *consistencyChecker, r *directory.SecretStore) {
			c.requireTenant(r.Tenant, "secret store "+r.Name)
			if other := overlappingStore(c.view.txn, r); other != nil {
				c.problem("the names of the secret stores %s and %s overlap", r.Name, other.Name)
			}
		},
		none: noMaterial | noDeadline,
	}
}

// secretKind declares the metadata of secrets and KMIP objects.
func secretKind() recordKind[directory.Secret] {
	return recordKind[directory.Secret]{
		number: 39, name: tableSecrets, recovery: secretRecovery(),
		id: func(r *directory.Secret) []string { return []string{r.Tenant, r.Store, r.Path} },
		indexes: secondaryIndexes[directory.Secret]{
			indexDestruction: {optional: true, of: tombstoneKey},
			indexName:        {optional: true, custom: objectNameIndexer{}},
			indexLocks:       {optional: true, of: lockKey},
			indexRemoved:     {optional: true, of: removedKey},
			indexMoved:       {optional: true, of: movedSecretKey},
			indexErased:      {optional: true, of: erasedKey},
		},
		display: func(r *directory.Secret) (string, string) {
			if r.Object != nil {
				return "KMIP object", r.Name()
			}
			return "secret", r.Name()
		},
		owner:          func(r *directory.Secret) (string, string) { return r.Tenant, r.CreatedBy },
		tenantDeletion: tenantDeletion{index: indexID},
		quota:          &quota{count: countSecret},
		check:          (*consistencyChecker).checkSecret,
		deadline: &deadline[directory.Secret]{
			at:         func(r *directory.Secret) *int64 { return &r.LocksDueAt },
			index:      indexLocks,
			candidates: func(t *TenantView, _ int64) []*directory.Secret { return listOf(nextLockDue(t.view.txn, t.id)) },
		},
		none: noMaterial, // it is in the secret's versions
	}
}

// secretVersionKind declares the values of secrets and the material of KMIP objects.
func secretVersionKind() recordKind[directory.SecretVersion] {
	return recordKind[directory.SecretVersion]{
		number: 40, name: tableSecretVersions, recovery: secretVersionRecovery(),
		id: func(r *directory.SecretVersion) []string {
			return []string{r.Tenant, r.Store, r.Path, numberKey(r.Number)}
		},
		indexes: secondaryIndexes[directory.SecretVersion]{
			indexDestruction: {optional: true, of: destructionKey},
			indexMoved:       {optional: true, of: movedVersionKey},
			indexUnpruned:    {optional: true, of: unprunedKey},
		},
		display: func(r *directory.SecretVersion) (string, string) {
			if r.KMIP {
				return "material of KMIP object", r.Name()
			}
			return "secret version", fmt.Sprintf("%s v%d", r.Name(), r.Number)
		},
		owner:          func(r *directory.SecretVersion) (string, string) { return r.Tenant, r.CreatedBy },
		tenantDeletion: tenantDeletion{index: indexID},
		quota:          &quota{count: countSecretVersion},
		check: func(c *consistencyChecker, r *directory.SecretVersion) {
			if s := secretOf(c.view.txn, r.SecretRef); s == nil || r.Number > s.Versions || r.KMIP != (s.Object != nil) {
				c.problem("version %d of secret %s is unknown to its secret", r.Number, r.Name())
			}
		},
		material: secretMaterial(),
		deadline: &deadline[directory.SecretVersion]{
			at:         func(r *directory.SecretVersion) *int64 { return &r.DestroyAt },
			index:      indexDestruction,
			candidates: func(t *TenantView, _ int64) []*directory.SecretVersion { return listOf(t.NextSecretDestruction()) },
		},
	}
}

func secretMaterial() *keyMaterial[directory.SecretVersion] {
	return &keyMaterial[directory.SecretVersion]{
		fields: []string{"Sealed"},
		needs: func(r *directory.SecretVersion, count needCounter) {
			count.sealed(r.Sealed, keys.NeedSecret, keys.StateUnknown)
		},
		inventory: inventoryOf(tableSecretVersions, func(r *directory.SecretVersion, found keys.Inventory) {
			generation, _ := keys.SealedUnder(r.Sealed)
			name := fmt.Sprintf("secret/%s/%s/%d/%s", r.Tenant, sealedRef(r).Name(), r.Number, birthKey(r.Stamps))
			found[name] = keys.InventoryEntry{Count: 1, Generation: generation}
		}),
		keysUnder: func(t *TenantView, generation uint32, add reportLine) {
			secrets, objects := 0, 0
			for r := range t.SecretVersionsIn("") {
				switch {
				case !isSealedUnder(r.Sealed, generation):
				case r.KMIP:
					objects++
				default:
					secrets++
				}
			}
			if objects > 0 {
				add("%d KMIP objects", objects)
			}
			if secrets > 0 {
				add("%d secret versions", secrets)
			}
		},
		reseal: &resealing[directory.SecretVersion]{
			in:    command.InSecret, // no secret exists before protocol version 4
			id:    (*directory.SecretVersion).ID,
			field: func(r *directory.SecretVersion) *[]byte { return &r.Sealed },
			find: func(txn *memdb.Txn, tenant, id string) *directory.SecretVersion {
				ref, number := directory.ParseSecretVersionID(tenant, id)
				return secretVersionOf(txn, resolveStore(txn, ref), number)
			},
			candidates: func(t *TenantView, _ func(uint32) bool) iter.Seq[*directory.SecretVersion] {
				return t.SecretVersionsIn("")
			},
		},
	}
}
