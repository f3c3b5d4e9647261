package state

import (
	"bytes"
	"slices"
)

// Each state reseals keys for itself, so a restore normally keeps the cluster's form of a key. If the cluster has lost
// the master key that this form needs, only the backup's form is still readable. Imported upstream key
// pairs are the exception: they return only in a site restore.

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

	if bytes.Equal(encodedRecord(current), encodedRecord(&next)) {
		return current
	}

	w := write{t, current, &next}
	if !p.step(w) {
		p.skipKey(t, current, "cannot take its key from the backup, although its master key is lost")
		return current
	}

	p.plan.RepairsKeys = true
	p.noteChange(w, "takes its key from the backup, because its master key is lost")
	return &next
}

// masterKeyLost reports whether a generation is retired, abandoned or in no member's HSM. One that a restore has just
// added has no recorded holders yet.
func (p *planner) masterKeyLost(generation uint32) bool {
	m := masterKeyOf(p.txn, generation)
	if m == nil {
		return generation > 1
	}

	held := heldByMember(p.txn, m) || p.InHSM != nil && p.InHSM(m)
	return m.RetiredAt != 0 || !held
}
