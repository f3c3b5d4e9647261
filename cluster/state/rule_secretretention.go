package state

import (
	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

const (
	// indexUnpruned orders the versions that count toward a secret's MaxVersions, oldest first.
	indexUnpruned = "unpruned"
	// maxPrunedVersions is the number of versions that one write prunes.
	maxPrunedVersions = 1000
)

func unprunedKey(v *entity.SecretVersion) []string {
	if v.KMIP || v.Pruned {
		return notIndexed
	}
	return []string{v.Tenant, v.Store, v.Path, numberKey(v.Number)}
}

func configureSecretStore(txn *memdb.Txn, c command.ConfigureSecretStore) command.Outcome {
	s := secretStoreOf(txn, c.Tenant, c.Name)
	switch {
	case s == nil:
		return secretStoreNotFound
	case s.KMIP || s.Unversioned:
		return secretStoreKind
	case !s.Retention.With(c.Retention).Valid():
		return secretInvalid
	}

	return replace(txn, tableSecretStores, s, func(n *entity.SecretStore) {
		n.Retention = s.Retention.With(c.Retention)
		if c.RequireCAS != nil {
			n.RequireCAS = *c.RequireCAS
		}
	})
}

// displacedVersions returns the versions that a write to a secret prunes, in their state afterward. It counts records,
// because a recovery leaves gaps in the numbers.
func displacedVersions(txn *memdb.Txn, s *entity.Secret, c command.PutSecret, limit uint32) (displaced []*entity.SecretVersion) {
	if limit == 0 || c.ErasePrunedAt == 0 || s.Versions == 0 {
		return nil
	}

	settings := first[entity.Tenant](txn, tableTenants, indexID, s.Tenant).EffectiveSettings()
	if settings.Approvers(entity.ActionDestroyKey) > 0 {
		return nil
	}

	excess := countKeys(txn, tableSecretVersions, indexUnpruned, "", s.Tenant, s.Store, s.Path) + 1 - int(limit)
	for v := range scan[entity.SecretVersion](txn, tableSecretVersions, indexUnpruned, entity.Span{}, s.Tenant, s.Store, s.Path) {
		if v.Recovered && since9(txn) { // it neither counts toward the limit nor is pruned again
			excess--
			continue
		}
		if len(displaced) >= min(excess, maxPrunedVersions) {
			break
		}

		next := *v
		next.Pruned = true
		if v.DestroyAt == 0 {
			due := max(c.ErasePrunedAt, c.Version.CreatedAt+settings.DestructionDelay())
			next.DestroyAt, next.Destruction = newDestruction(txn, keys.ClientDestruction, due)
		}
		displaced = append(displaced, &next)
	}
	return displaced
}
