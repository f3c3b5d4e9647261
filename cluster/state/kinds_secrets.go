package state

import (
	"cmp"
	"fmt"
	"iter"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/record/stamp"
)

func init() {
	declare(storeKind())
	declare(secretKind())
	declare(secretVersionKind())
}

func storeKind() recordKind[entity.SecretStore] {
	return recordKind[entity.SecretStore]{
		number:         38,
		name:           tableSecretStores,
		recovery:       storeRecovery(),
		id:             func(r *entity.SecretStore) []string { return []string{r.Tenant, r.Name} },
		display:        func(r *entity.SecretStore) (string, string) { return "secret store", r.Name },
		owner:          func(r *entity.SecretStore) (string, string) { return r.Tenant, r.CreatedBy },
		tenantDeletion: tenantDeletion{index: indexID},
		quota:          &quota{noun: "stores"},
		check: func(c *consistencyChecker, r *entity.SecretStore) {
			c.requireTenant(r.Tenant, "secret store "+r.Name)
			if other := overlappingStore(c.view.txn, r); other != nil {
				c.problem("the names of the secret stores %s and %s overlap", r.Name, other.Name)
			}
		},
		none: noMaterial | noDeadline,
	}
}

// secretKind declares the metadata of secrets and KMIP objects.
func secretKind() recordKind[entity.Secret] {
	return recordKind[entity.Secret]{
		number:   39,
		name:     tableSecrets,
		recovery: secretRecovery(),
		id:       func(r *entity.Secret) []string { return []string{r.Tenant, r.Store, r.Path} },
		indexes: secondaryIndexes[entity.Secret]{
			indexDestruction: {optional: true, of: tombstoneKey},
			indexName:        {optional: true, custom: objectNameIndexer{liveNames}},
			indexFormerName:  {optional: true, custom: objectNameIndexer{formerNames}},
			indexLocks:       {optional: true, of: lockKey},
			indexRemoved:     {optional: true, of: removedKey},
			indexMoved:       {optional: true, of: movedSecretKey},
			indexErased:      {optional: true, of: erasedKey},
		},
		display: func(r *entity.Secret) (string, string) {
			if r.KMIP != nil {
				return "KMIP object", r.Name()
			}
			return "secret", r.Name()
		},
		owner:          func(r *entity.Secret) (string, string) { return r.Tenant, r.CreatedBy },
		tenantDeletion: tenantDeletion{index: indexID},
		quota:          &quota{count: countSecret},
		check:          (*consistencyChecker).checkSecret,
		deadline: &deadline[entity.Secret]{
			at:         func(r *entity.Secret) *int64 { return &r.LocksDueAt },
			index:      indexLocks,
			candidates: func(t *TenantView, _ int64) []*entity.Secret { return listOf(nextLockDue(t.view.txn, t.id)) },
		},
		none: noMaterial, // it is in the secret's versions
	}
}

// secretVersionKind declares the values of secrets and the material of KMIP objects.
func secretVersionKind() recordKind[entity.SecretVersion] {
	return recordKind[entity.SecretVersion]{
		number:   40,
		name:     tableSecretVersions,
		recovery: secretVersionRecovery(),
		id: func(r *entity.SecretVersion) []string {
			return []string{r.Tenant, r.Store, r.Path, numberKey(r.Number)}
		},
		indexes: secondaryIndexes[entity.SecretVersion]{
			indexDestruction: {optional: true, of: destructionKey},
			indexMoved:       {optional: true, of: movedVersionKey},
			indexUnpruned:    {optional: true, of: unprunedKey},
		},
		display: func(r *entity.SecretVersion) (string, string) {
			if r.KMIP {
				return "material of KMIP object", r.Name()
			}
			return "secret version", fmt.Sprintf("%s v%d", r.Name(), r.Number)
		},
		owner:          func(r *entity.SecretVersion) (string, string) { return r.Tenant, r.CreatedBy },
		tenantDeletion: tenantDeletion{index: indexID},
		quota:          &quota{count: countSecretVersion},
		check: func(c *consistencyChecker, r *entity.SecretVersion) {
			s := secretOf(c.view.txn, r.SecretRef)
			known := s != nil && r.Number <= s.Versions && r.KMIP == (s.KMIP != nil)
			if !known {
				c.problem("version %d of secret %s is unknown to its secret", r.Number, r.Name())
			}
		},
		material: secretMaterial(),
		deadline: &deadline[entity.SecretVersion]{
			at:         func(r *entity.SecretVersion) *int64 { return &r.DestroyAt },
			request:    func(r *entity.SecretVersion) *keys.Destruction { return &r.Destruction },
			index:      indexDestruction,
			candidates: func(t *TenantView, _ int64) []*entity.SecretVersion { return listOf(t.NextSecretDestruction()) },
		},
	}
}

func secretMaterial() *keyMaterial[entity.SecretVersion] {
	return &keyMaterial[entity.SecretVersion]{
		fields: []string{"Sealed"},
		needs: func(r *entity.SecretVersion, count needCounter) {
			count.sealed(r.Sealed, keys.NeedSecret, keys.StateUnknown)
		},
		inventory: func(r *entity.SecretVersion, found keys.Inventory) {
			generation, _ := keys.SealedUnder(r.Sealed)
			name := fmt.Sprintf("secret/%s/%s/%d/%s", r.Tenant, sealedRef(r).Name(), r.Number, birthKey(r.Stamps))
			found.Add(name, 1, generation)
		},
		keysUnder: reportSecretsUnder,
		reseal: &resealing[entity.SecretVersion]{
			in:    command.InSecret, // no secret exists before protocol version 4
			id:    (*entity.SecretVersion).ID,
			field: func(r *entity.SecretVersion) *[]byte { return &r.Sealed },
			find: func(txn *memdb.Txn, tenant, id string) *entity.SecretVersion {
				ref, number := entity.ParseSecretVersionID(tenant, id)
				return secretVersionOf(txn, resolveStore(txn, ref), number)
			},
			candidates: func(t *TenantView, _ func(uint32) bool) iter.Seq[*entity.SecretVersion] {
				return t.SecretVersionsIn("")
			},
		},
	}
}

func reportSecretsUnder(t *TenantView, generation uint32, add reportLine) {
	var secrets, objects int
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
}

func storeRecovery() recovery[entity.SecretStore] {
	return recovery[entity.SecretStore]{
		class:     classKeyOwner,
		stamps:    func(r *entity.SecretStore) *stamp.Set { return &r.Stamps },
		createdAt: func(r *entity.SecretStore) int64 { return r.CreatedAt },
		admits:    func(txn *memdb.Txn, _, next *entity.SecretStore) bool { return overlappingStore(txn, next) == nil },
	}
}

func secretRecovery() recovery[entity.Secret] {
	return recovery[entity.Secret]{
		class:     classKeyOwner,
		stamps:    func(r *entity.Secret) *stamp.Set { return &r.Stamps },
		createdAt: func(r *entity.Secret) int64 { return r.CreatedAt },
		unmove:    func(r *entity.Secret) { r.SecretRef = firstRef(r) },
		forked: func(f *fork, r *entity.Secret) {
			if r.KMIP == nil {
				r.Erasures = erasedVersions(f.from.txn, r)
				r.Reserved = f.reserve(r.Versions, r.Reserved)
				r.Erased = r.Removed && !hasSecretVersions(f.from.txn, r.SecretRef) // a backup may predate the field
			}
		},
	}
}

func secretVersionRecovery() recovery[entity.SecretVersion] {
	return recovery[entity.SecretVersion]{
		class:     classKey,
		stamps:    func(r *entity.SecretVersion) *stamp.Set { return &r.Stamps },
		createdAt: func(r *entity.SecretVersion) int64 { return r.CreatedAt },
		unmove:    func(r *entity.SecretVersion) { r.Path = cmp.Or(r.SealedPath, r.Path) },
	}
}
