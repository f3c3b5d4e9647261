package state

import (
	"bytes"
	"slices"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

var restoreSuperseded = rejection(fault.Conflict, "another restore or a recovery has started since")

func beginRestore(txn *memdb.Txn, c command.BeginRestore) command.Outcome {
	if historyOf(txn) == nil {
		return restoreSuperseded // unreachable: the proposer checks the protocol version
	}

	id := newStamp(txn).Count
	editHistory(txn, func(h *history) {
		h.endRestore()
		h.Restore = id
		h.Restoring = c.Digest
		h.Unstamped = h.Unstamped.With(c.Unstamped...)
	})
	return command.Outcome{Total: id}
}

func restoring(txn *memdb.Txn, id uint64) bool {
	h := historyOf(txn)
	return h != nil && id != 0 && h.Restore == id
}

func restoreRecords(txn *memdb.Txn, c command.RestoreRecords) (out command.Outcome) {
	if !restoring(txn, c.Restore) {
		return restoreSuperseded
	}

	newStamp(txn) // the steps bring their own stamps, but two different states must not have the same count
	current := historyOf(txn).Contained == c.Contained
	for _, step := range c.Steps {
		run := applyStep
		if step.Exchange {
			run = exchangeNames
		}

		writes := decodeStep(txn, step)
		applied := false
		if current && writes != nil {
			applied = run(txn, writes)
		}

		if !applied {
			out.Total++
			if current && slices.ContainsFunc(step.Writes, claimsReference) {
				outdatePlans(txn)
				current = false
			}
		}
	}
	return out
}

// claimsReference reports whether later steps refer to the written record by a name or number that another record may
// have taken: grants name a store, and imported keys have the number of their master key.
func claimsReference(w command.RestoreWrite) bool {
	return w.Table == tablesByName[tableSecretStores].number || w.Table == tablesByName[tableMasters].number
}

func finishRestore(txn *memdb.Txn, c command.FinishRestore) command.Outcome {
	if !restoring(txn, c.Restore) {
		return restoreSuperseded
	}

	editHistory(txn, func(h *history) {
		h.endRestore()
		for _, s := range c.Seen {
			if s.History == h.Now.History { // the backup is ahead only if this cluster's disks were rolled back
				h.Now.Count = max(h.Now.Count, s.Count)
			} else if !h.Seen.Covers(s) {
				h.Seen = h.Seen.With(s)
			}
		}
	})
	return accepted
}

// write replaces the record "old" with "next". Either may be nil.
type write struct {
	table     *table
	old, next any
}

// decodeStep returns the writes of a step, or nil if the step is malformed or a record is not as the step expects.
func decodeStep(txn *memdb.Txn, step command.RestoreStep) (writes []write) {
	for _, encoded := range step.Writes {
		at := slices.IndexFunc(tables, func(t table) bool { return t.number == encoded.Table })
		if at < 0 || !tables[at].class.restored() {
			return nil
		}

		deletesNonCredential := len(encoded.New) == 0 && tables[at].class != classCredential
		if deletesNonCredential && (len(step.Writes) > 1 || !tables[at].deletable(txn)) {
			return nil
		}

		w := write{table: &tables[at]}
		data := encoded.New
		if len(data) == 0 {
			data = encoded.Old
		}
		record := w.table.empty()
		if command.Unmarshal(data, record) != nil {
			return nil
		}

		w.old = find(txn, w.table, record)
		if !bytes.Equal(encodedRecord(w.old), encoded.Old) {
			return nil
		}

		if len(encoded.New) > 0 {
			w.next = record
		}
		if encoded.Context != 0 && encoded.Context != contextCreatedAt(txn, w) {
			return nil
		}

		writes = append(writes, w)
	}
	return writes
}

// applyStep applies all the writes, or none if they would leave the state inconsistent. Quotas do not apply.
func applyStep(txn *memdb.Txn, writes []write) bool {
	if w := writes[0]; len(writes) == 1 {
		if w.next == nil && w.table.class == classAccess {
			return w.table.removeRecord(txn, w.old)
		}

		if !admissible(txn, w) {
			return false
		}
		breaksConsistency := !consistent(txn, w.table, w.next) && consistent(txn, w.table, w.old)
		if breaksConsistency {
			return false
		}
		if escapesDeletion(txn, w) && since6(txn) {
			return false
		}

		swap(txn, w.table.name, w.old, w.next)
	} else if !applyTogether(txn, writes) {
		return false
	}

	for _, w := range writes {
		switch {
		case w.next == nil:
			markIfUnseen(txn, w.table, w.old)
			if s, ok := w.old.(*entity.Session); ok && since9(txn) {
				dropAll(txn, tableDevices, indexOwner, s.User) // as in endSession
			}
		case w.old != nil:
			markUnseenMembers(txn, w.table, w.old, w.next)
			w.table.afterReplace(txn, w.old, w.next)
		}
	}
	return true
}

// escapesDeletion reports whether a write adds a version without a deadline to a deleted transit key or removed secret,
// or clears such a deadline. Nothing would ever erase that version. The planner avoids such writes, but the deletion may
// be later than the plan. It suffices to check single writes, because a longer step includes the key or secret.
func escapesDeletion(txn *memdb.Txn, w write) bool {
	switch v := w.next.(type) {
	case *keys.Version:
		c := first[entity.Context](txn, tableContexts, indexID, v.Tenant, v.Context)
		ofDeletedKey := c != nil && c.TransitDeleted() && ofTransitKey(c, v)
		return ofDeletedKey && v.State != keys.Destroyed && w.omitsDeadline()
	case *entity.SecretVersion:
		s := secretOf(txn, v.SecretRef)
		removed := s != nil && v.Number <= s.RemovedThrough
		return removed && w.omitsDeadline()
	}
	return false
}

// omitsDeadline reports whether a write adds a record without a deadline, or clears a deadline.
func (w write) omitsDeadline() bool {
	return *w.table.deadlineOf(w.next) == 0 && (w.old == nil || *w.table.deadlineOf(w.old) != 0)
}

// applyTogether applies writes to records that refer to each other. A record that was inconsistent may stay so.
func applyTogether(txn *memdb.Txn, writes []write) bool {
	checked := slices.DeleteFunc(slices.Clone(writes), func(w write) bool { return !consistent(txn, w.table, w.old) })

	done := 0
	for ; done < len(writes) && admissible(txn, writes[done]); done++ {
		swap(txn, writes[done].table.name, writes[done].old, writes[done].next)
	}

	becameInconsistent := func(w write) bool { return !consistent(txn, w.table, w.next) }
	if done == len(writes) && !slices.ContainsFunc(checked, becameInconsistent) {
		return true
	}

	for _, w := range slices.Backward(writes[:done]) {
		swap(txn, w.table.name, w.next, w.old)
	}
	return false
}

// admissible checks the conditions that involve the other records of a table, and the master keys.
func admissible(txn *memdb.Txn, w write) bool {
	if w.next == nil {
		return true
	}

	if conflicts(txn, w.table, w.next) || !w.table.admits(txn, w.old, w.next) {
		return false
	}

	addsKey := w.old == nil && w.table.class == classKey
	return !addsKey || !underRetiredMasterKey(txn, w.table, w.next)
}

func underRetiredMasterKey(txn *memdb.Txn, t *table, record any) bool {
	return slices.ContainsFunc(t.generationsOf(record), func(g uint32) bool { return generationRetired(txn, g) })
}

// conflicts reports whether another record has one of a record's unique secondary keys.
func conflicts(txn *memdb.Txn, t *table, record any) bool {
	for name, index := range t.indexes {
		indexer, single := index.Indexer.(memdb.SingleIndexer)
		if name == indexID || !index.Unique || !single {
			continue
		}

		if indexed, key, _ := indexer.FromObject(record); indexed {
			// As an index argument, the encoded key gets its final zero byte back.
			other, _ := txn.First(t.name, name, string(key[:len(key)-1]))
			if other != nil && !slices.Equal(t.id(other), t.id(record)) {
				return true
			}
		}
	}
	return false
}

// consistent reports whether a record, which may be nil, passes its kind's consistency check. The verdicts of those
// checks are therefore part of the cluster protocol.
func consistent(txn *memdb.Txn, t *table, record any) bool {
	if record == nil {
		return true
	}

	c := &consistencyChecker{view: &View{txn: txn}, report: &Report{}}
	t.runCheck(c, record)
	return c.report.Found == 0
}

// contextCreatedAt returns the sum of the creation times of the contexts for which a write adds a key, version or grant.
func contextCreatedAt(txn *memdb.Txn, w write) (sum int64) {
	for _, name := range newReferences(w) {
		if c := first[entity.Context](txn, tableContexts, indexID, w.table.tenantOf(w.next), name); c != nil {
			sum += c.CreatedAt
		}
	}
	return sum
}
