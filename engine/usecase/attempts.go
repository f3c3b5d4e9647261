package usecase

import (
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/record/keys"
)

// AttemptsBeforeDestruction returns how often this node has rejected the use of a key version that awaits destruction.
func (a *Admission) AttemptsBeforeDestruction() uint64 {
	return a.base.attemptsBeforeDestruction.Load()
}

func (b *Base) countAttemptsBeforeDestruction(r *audit.Record) {
	rejected := r.Result == audit.Denied || r.Cause == audit.CauseInvalid
	if rejected && len(r.Items) == 0 && b.awaitsDestruction(r, r.KeyID) {
		b.attemptsBeforeDestruction.Add(1)
	}

	// One lookup serves a run of items, so that a large batch does not make its time measurable.
	var keyID string
	var awaits bool
	for i := range r.Items {
		item := &r.Items[i]
		if item.Code == "" {
			continue
		}

		if item.KeyID != keyID {
			keyID = item.KeyID
			awaits = b.awaitsDestruction(r, keyID)
		}
		if awaits {
			b.attemptsBeforeDestruction.Add(1)
		}
	}
}

func (b *Base) awaitsDestruction(r *audit.Record, keyID string) bool {
	if keyID == "" || rbac.ClassOf(rbac.Action(r.Action)) == keys.ClassUnknown {
		return false
	}

	tenant := b.Store.View().Tenant(r.Tenant)
	if v := tenant.Version(keyID); v != nil {
		return v.DestroyAt != 0 && v.State != keys.Destroyed
	}

	imported := tenant.LegacyKey(keyID)
	return imported != nil && tenant.LegacyMaster(imported.Master).Scheduled()
}
