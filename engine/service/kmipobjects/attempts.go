package kmipobjects

import (
	"cryptoserve/engine/audit"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

// This file finds the searches that count as attempts to use a destroyed object.

func awaitsErasure(record *entity.Secret) bool {
	return record != nil && record.KMIP != nil && record.KMIP.Destroyed() && !record.KMIP.Erased
}

func missOf(record *entity.Secret) usecase.Miss {
	return usecase.Miss{Resource: record.Path, KeyID: audit.SecretKeyID(materialVersion)}
}

// misses returns the objects that a query by name or ID would have found, if they had not been destroyed.
func (q Query) misses(tenant usecase.TenantView, stores []string, now int64) (misses []usecase.Miss) {
	if q.ID == "" && q.Name == "" {
		return nil
	}

	for _, store := range stores {
		candidates := q.candidates(tenant, store)
		if q.ID == "" {
			candidates = tenant.DestroyedKMIPObjectsNamed(store, q.Name)
		}

		for record := range candidates {
			if awaitsErasure(record) && q.matches(beforeDestruction(record), now) {
				misses = append(misses, missOf(record))
			}
			if len(misses) == usecase.MaxMisses {
				return misses
			}
		}
	}
	return misses
}

func beforeDestruction(record *entity.Secret) *entity.Secret {
	before := *record
	before.KMIP = new(*record.KMIP)
	before.KMIP.DestroyedAt = 0
	return &before
}
