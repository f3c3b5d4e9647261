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

// MaxMisses limits the audit records of one search.
const MaxMisses = 32

// Miss is material that awaits erasure, and that an authorized application has looked for.
type Miss struct{ Resource, KeyID string }

// Mark makes a request's audit record count as an attempt to use the material.
func (m Miss) Mark(r *audit.Record) {
	r.Resource = m.Resource
	r.KeyID = m.KeyID
	r.Cause = audit.CauseAwaitsErasure
}

// NoteMisses marks the unfinished record of a successful search with the first miss, and writes a copy for each other one.
func (b *Base) NoteMisses(c *Call, r *audit.Record, misses []Miss) error {
	if len(misses) == 0 {
		return nil
	}
	misses[0].Mark(r)

	for _, m := range misses[1:] {
		other := *r
		other.Result = audit.Success
		m.Mark(&other)
		if err := b.Record(c, &other); err != nil {
			return err
		}
	}
	return nil
}
