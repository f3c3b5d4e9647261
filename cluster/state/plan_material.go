package state

import (
	"bytes"
	"slices"
)

// Each state reseals keys for itself, so a restore normally keeps the cluster's form of a key. If the cluster has lost
// the master key that this form needs, only the backup's form is still readable.

// recoverMaterial gives a record the backup's form of its key material if that makes it readable again, and returns the
// resulting record. Destroyed material needs no master key, so it neither returns nor replaces a key.
func (r *restorePlan[R]) recoverMaterial(p *planner, t *table, current, backup *R) *R {
	if r.takeMaterial == nil || !slices.ContainsFunc(t.generationsOf(current), p.masterKeyLost) {
		return current
	}

	needed := t.generationsOf(backup)
	if len(needed) == 0 || slices.ContainsFunc(needed, p.masterKeyLost) {
		return current
	}

	next := *current
	r.takeMaterial(&next, backup)

	w := write{t, current, &next}
	if bytes.Equal(encodedRecord(current), encodedRecord(&next)) || !p.step(w) {
		return current
	}

	p.noteChange(w, "takes its key from the backup, because its master key is lost")
	return &next
}

// masterKeyLost reports whether a generation is retired, abandoned or in no member's HSM. One that this restore adds has
// no holders yet, but the restore has found it in the HSM.
func (p *planner) masterKeyLost(generation uint32) bool {
	m := masterKeyOf(p.txn, generation)
	if m == nil {
		return generation > 1
	}

	added := masterKeyOf(p.cluster.txn, generation) == nil
	return m.RetiredAt != 0 || !added && !heldByMember(p.txn, m)
}
