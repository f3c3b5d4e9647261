package state

import (
	"slices"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/keys"
)

// scheduledLegacy returns a tenant's imported master key if the key is scheduled for destruction.
func scheduledLegacy(txn *memdb.Txn, tenant string, number uint32) (*keys.LegacyMaster, command.Outcome) {
	m := first[keys.LegacyMaster](txn, tableMasters, indexID, numberKey(number))
	switch {
	case m == nil || m.Tenant != tenant || m.Destroyed():
		return nil, rejection(fault.NotFound, "there is no imported master key with this number")
	case !m.Scheduled():
		return nil, rejection(fault.Conflict, "the imported master key is not scheduled for destruction")
	}
	return m, accepted
}

func cancelLegacyDestruction(txn *memdb.Txn, c command.CancelLegacyDestruction) command.Outcome {
	m, out := scheduledLegacy(txn, c.Tenant, c.Master)
	if m == nil {
		return out
	}

	return replace(txn, tableMasters, m, func(n *keys.LegacyMaster) {
		n.DestroyAt = 0
		n.Destruction = keys.Destruction{}
	})
}

func shredLegacy(txn *memdb.Txn, c command.ShredLegacy) command.Outcome {
	m, out := scheduledLegacy(txn, c.Tenant, c.Master)
	if m == nil {
		return out
	}
	if c.At < m.DestroyAt {
		return rejection(fault.Conflict, "the imported master key is not due for destruction")
	}

	dropLegacy(txn, c.Tenant, c.Master)
	eraseLegacyMaster(txn, m, c.Tenant)
	return accepted
}

func postponeDeletions(txn *memdb.Txn, c command.PostponeDeletions) command.Outcome {
	if !validWait(c.Until, c.By) {
		return rejection(fault.Malformed, "the deletion has no valid time")
	}

	for _, t := range tables {
		t.postpone(txn, c)
	}
	return accepted
}

// deadline declares that records of type R can be scheduled for destruction.
type deadline[R any] struct {
	// at returns the field with the time of the destruction, in Unix milliseconds. It is 0 if none is scheduled.
	at func(*R) *int64
	// request, if not nil, returns the field that describes the destruction.
	request func(*R) *keys.Destruction
	// index names an index that has at least the scheduled records of all tenants.
	index string
	// order, if not nil, replaces the order of the index when records are postponed. Their stamps depend on it.
	order func(a, b *R) int
	// candidates returns the records of a tenant that may be due. If one command destroys all records that are due, it
	// returns only the earliest.
	candidates func(t *TenantView, by int64) []*R
}

func (k *recordKind[R]) deadlineOf(record any) *int64 {
	if k.deadline == nil {
		return nil
	}
	return k.deadline.at(record.(*R))
}

func (k *recordKind[R]) postpone(txn *memdb.Txn, c command.PostponeDeletions) {
	if k.deadline == nil {
		return
	}

	scheduled := all[R](txn, k.name, k.deadline.index)
	if k.deadline.order != nil {
		slices.SortFunc(scheduled, k.deadline.order)
	}

	for _, r := range scheduled {
		if k.deadline.isDue(r, c.Until) {
			replace(txn, k.name, r, func(n *R) { k.deadline.delay(txn, n, *k.deadline.at(r)+c.By) })
		}
	}
}

func (d *deadline[R]) isDue(r *R, by int64) bool {
	at := *d.at(r)
	return at != 0 && at <= by
}

func (k *recordKind[R]) dueBy(t *TenantView, at int64) (due []any) {
	if k.deadline == nil {
		return nil
	}

	for _, r := range k.deadline.candidates(t, at) {
		if k.deadline.isDue(r, at) {
			due = append(due, r)
		}
	}
	return due
}

// ScheduledKinds returns an empty record of each kind that DueBy can return, so that callers can test their coverage.
func ScheduledKinds() (records []any) {
	for _, t := range tables {
		if r := t.newRecord(); t.deadlineOf(r) != nil {
			records = append(records, r)
		}
	}
	return records
}

// listOf returns a list of the given record, which is empty for nil.
func listOf[R any](r *R) []*R {
	if r == nil {
		return nil
	}
	return []*R{r}
}
