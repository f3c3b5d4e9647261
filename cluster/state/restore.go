package state

import (
	"bytes"
	"cmp"
	"fmt"
	"iter"

	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/directory"
)

// restoreMode is what a restore does with a table.
type restoreMode uint8

const (
	// restoreFromBackup: the records of the backup replace those that are there.
	restoreFromBackup restoreMode = iota + 1
	// restoreKeepCurrent: the records that are there stay. They are who the cluster and its nodes are, and what was answered or ended for good.
	restoreKeepCurrent
	// restoreClear: nothing is left. The records let somebody in who may have been shut out since the backup was made.
	restoreClear
)

// MergeInto returns the state that a cluster has whose state was current and that restores this backup at a time, in Unix
// milliseconds. It changes neither. It is a pure function of its arguments.
//
// What is not taken over as it stands:
//
//   - of each safeguard, such as a status, a right, a limit, a rule for approvals or a policy, the stricter of both states counts:
//     merger has them
//   - no key is lost that the backup does not know: merger.mergeNewer. Whatever else it does not know is gone
//   - a key version that is destroyed in the current state stays so, and the backup's salt or key of it is left out
//   - so does one whose context or tenant was deleted since: merger.replayDeletions
//   - access tokens that were issued before the restore are refused: some may have been revoked since the backup
//   - requests for approval that wait are left out: they may have been decided since
//   - the message budgets of keys that count (format 3) are used up but for budgetAfterRestore, because nobody knows what was drawn
//     from them since: the contexts rotate with the first message
//
// Keys of imported deployments go into a Scratch when they are many; with nil all of them stay in memory.
func (b *Backup) MergeInto(current *View, at int64, newScratch func() (Scratch, error)) (*View, error) {
	db := New()
	txn := db.Txn(true)
	for _, t := range tables {
		if t.restoreMode == restoreKeepCurrent {
			for record := range allRecords(current.txn, t.name) {
				put(txn, t.name, record)
			}
		}
	}
	b.restoreCustodians(txn)
	b.restoreDeletions(txn)
	b.restoreMasterKeys(txn)
	m := newMerger(b, current, at)
	legacy := &spillWriter{newScratch: newScratch, loader: NewLoader(txn)}
	var err error
	m.records(func(table string, record any) {
		if table != tableLegacy || newScratch == nil {
			put(txn, table, record)
			return
		}
		encoded, wrong := encodeItem(legacyTableNumber, record)
		err = cmp.Or(err, wrong, legacy.add(encoded))
	})
	if err := cmp.Or(err, legacy.finish()); err != nil {
		return nil, err
	}
	for _, u := range m.essentialUsers() {
		if other := first[directory.User](txn, tableUsers, indexName, u.Tenant, u.Name); other != nil && other.ID != u.ID {
			drop(txn, tableUsers, other) // deleted since, and the name was given away
		}
		put(txn, tableUsers, u)
	}
	txn.Commit()
	return NewView(db, current.applied), cmp.Or(b.view.DiskKeyError(), current.DiskKeyError())
}

// records yields the records of the tables that a restore takes from the backup, as they are after it.
func (m *merger) records(yield func(table string, record any)) {
	for _, t := range tables {
		if t.restoreMode != restoreFromBackup {
			continue
		}
		if t.name == tableLegacy {
			m.legacyRecords(func(record any) { yield(t.name, record) })
			continue
		}
		for record := range allRecords(m.backup.txn, t.name) {
			if isPendingApproval(record) {
				continue
			}
			if merged := m.merge(record); merged != nil {
				yield(t.name, merged)
			}
		}
		for record := range allRecords(m.current.txn, t.name) {
			if isPendingApproval(record) || !m.backupLacks(t, record) {
				continue
			}
			if kept := m.mergeNewer(record); kept != nil {
				yield(t.name, kept)
			}
		}
	}
}

// legacyRecords yields the keys of imported deployments as records does, but in order of both states together: there can be too many to sort.
func (m *merger) legacyRecords(yield func(record any)) {
	nextBackup, stopBackup := iter.Pull(legacyRecordsFrom(m.backup.txn, ""))
	defer stopBackup()
	nextCurrent, stopCurrent := iter.Pull(legacyRecordsFrom(m.current.txn, ""))
	defer stopCurrent()
	backup, inBackup := nextBackup()
	current, inCurrent := nextCurrent()
	for inBackup || inCurrent {
		var after any
		switch {
		case inCurrent && (!inBackup || current.key < backup.key):
			after = m.mergeNewer(current.record)
			current, inCurrent = nextCurrent()
		default:
			after = m.merge(backup.record)
			if inCurrent && current.key == backup.key {
				if after == nil { // destroyed, then imported again
					after = m.mergeNewer(current.record)
				}
				current, inCurrent = nextCurrent()
			}
			backup, inBackup = nextBackup()
		}
		if after != nil {
			yield(after)
		}
	}
}

// isPendingApproval reports whether a record is a request for approval that nobody has decided.
func isPendingApproval(record any) bool {
	a, ok := record.(*directory.Approval)
	return ok && a.State == directory.ApprovalPending
}

// PreservedSafeguards says which safeguards and keys of the present state a restore of this backup would keep where the backup is laxer or lacks them:
// the first hundred, and how many there are.
func (b *Backup) PreservedSafeguards(current *View) (kept []string, count int) {
	m := newMerger(b, current, 0)
	m.records(func(string, any) {})
	for _, u := range m.essentialUsers() {
		m.notePreserved("user %s, without whom nobody could manage the tenant or the appliance", u.Name)
	}
	return m.preserved, m.preservedCount
}

// Losses names the records of a state that a restore of this backup would change or drop, but for counts of use: the first hundred, and how
// many there are.
func (b *Backup) Losses(current *View) (names []string, count int) {
	m := newMerger(b, current, 0)
	for _, t := range tables {
		if t.restoreMode != restoreFromBackup || t.name == tableUsage {
			continue
		}
		for record := range allRecords(current.txn, t.name) {
			what := "goes back to what the backup has"
			if m.backupLacks(t, record) {
				switch after := m.mergeNewer(record); after {
				case record:
					continue
				case nil:
					what = "is dropped"
				default:
					what = "is kept, but changed"
				}
			} else if bytes.Equal(encodedRecord(record), encodedRecord(findByPrimaryKey(m.backup.txn, t, record))) {
				continue
			}
			if count++; count <= maxPreservedListed {
				_, name := describeRecord(record)
				names = append(names, name+" "+what)
			}
		}
	}
	return names, count
}

// idOf returns the parts of a record's primary key.
func idOf(t table, record any) []any {
	parts := t.id(record)
	args := make([]any, len(parts))
	for i, p := range parts {
		args[i] = p
	}
	return args
}

func encodedRecord(record any) []byte {
	encoded, err := command.Marshal(record)
	if err != nil {
		panic(fmt.Sprintf("cluster: encode a %T: %v", record, err)) // it was decoded before
	}
	return encoded
}

const (
	// countedFormat is the ciphertext format whose keys have a budget of messages.
	countedFormat = 3
	// budgetAfterRestore lets a node draw what it needs to go on while the context rotates. Should the whole budget have been drawn
	// since the backup, a key encrypts 2^32 + 2^20 messages: 0.02 % above the limit of SP 800-38D section 8.3.
	budgetAfterRestore uint64 = 1 << 20
)
