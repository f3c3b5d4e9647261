package state

import (
	"bytes"
	"cmp"
	"fmt"
	"iter"
	"reflect"

	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/directory"
)

// restoreMode selects how a restore treats a table.
type restoreMode uint8

const (
	// restoreFromBackup replaces the current records with those of the backup.
	restoreFromBackup restoreMode = iota + 1
	// restoreKeepCurrent keeps the current records and ignores those of the backup. It applies to tables such as the
	// identity of the cluster and its nodes, the stored command outcomes, and permanent revocations.
	restoreKeepCurrent
	// restoreClear empties the table. It applies to credentials, because those in the backup may have been revoked
	// since.
	restoreClear
)

// MergeInto returns the state that results from restoring the backup over current at the given time, in Unix
// milliseconds. It is a pure function and modifies neither state.
//
// The result differs from the backup as follows:
//
//   - For each safeguard, such as a status, permission, limit, approval rule or policy, the stricter of the two
//     states applies; see merger.
//   - Keys and KMIP clients created since the backup are kept; see merger.mergeNewer. Other newer records are dropped.
//   - A key version destroyed in the current state stays destroyed, and its salt or key material in the backup is
//     discarded.
//   - A key version whose context or tenant has been deleted also stays destroyed; see merger.replayDeletions.
//   - Access tokens issued before the restore are rejected, because some may have been revoked since the backup.
//     Client keys and opaque tokens remain valid, except those that the current state has removed.
//   - Pending approval requests are dropped, because they may have been decided since.
//   - Keys for ciphertext format 3 may encrypt only a limited number of messages, and their use since the backup is
//     unknown. Their remaining allowance is therefore reduced to budgetAfterRestore, and their contexts rotate on the
//     first message.
//
// If there are many imported keys, they are stored in a temporary file from newScratch. If newScratch is nil, they stay
// in memory.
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
	b.restoreAuditMemberships(txn, at)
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
			drop(txn, tableUsers, other) // deleted since the backup, and its name was reused
		}
		put(txn, tableUsers, u)
	}
	keepCredentials(txn, current)
	m.restoreTokens(txn)
	txn.Commit()
	return NewView(db, current.applied), cmp.Or(b.view.DiskKeyError(), current.DiskKeyError())
}

// records yields the restored records of every table whose restore mode is restoreFromBackup.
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

// legacyRecords yields the restored imported keys. It walks the backup and the current state side by side in primary
// key order, because there can be too many imported keys to sort in memory.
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

// isPendingApproval reports whether record is an undecided approval request.
func isPendingApproval(record any) bool {
	a, ok := record.(*directory.Approval)
	return ok && a.State == directory.ApprovalPending
}

// PreservedSafeguards describes what a restore would keep from the current state: keys that the backup lacks, and
// restrictions that are stricter than in the backup. It returns the first 100 descriptions and the total count.
func (b *Backup) PreservedSafeguards(current *View) (kept []string, count int) {
	m := newMerger(b, current, 0)
	m.records(func(string, any) {})
	for _, u := range m.essentialUsers() {
		m.notePreserved(u.Tenant, "user %s is kept so that the tenant or appliance can still be administered", u.Name)
	}
	return m.preserved, m.preservedCount
}

// Losses describes the current records, other than usage counters, that a restore would change or drop. It returns the
// first 100 and the total count.
func (b *Backup) Losses(current *View) (names []string, count int) {
	m := newMerger(b, current, 0)
	for _, t := range tables {
		if t.restoreMode != restoreFromBackup || t.name == tableUsage {
			continue
		}
		for record := range allRecords(current.txn, t.name) {
			what := revertsToBackup
			if m.backupLacks(t, record) {
				switch after := m.mergeNewer(record); after {
				case record:
					continue
				case nil:
					what = "is dropped"
				default:
					what = "is kept but modified"
				}
			} else if then := findByPrimaryKey(m.backup.txn, t, record); bytes.Equal(encodedRecord(record), encodedRecord(then)) ||
				m.keepsSecretRecord(record, then) {
				continue
			} else if app, ok := record.(*directory.Application); ok {
				what = m.describeApplicationRestore(app, then)
			}
			if count++; count <= maxPreservedListed {
				tenant, kind, name := describeRecord(record)
				if _, isTenant := record.(*directory.Tenant); isTenant {
					tenant = ""
				}
				names = append(names, b.names.describe(tenant, tenantName(tenant, current), kind+" %s "+what, name))
			}
		}
	}
	return names, count
}

const revertsToBackup = "reverts to its state in the backup"

// describeApplicationRestore describes what a restore does to an application that differs from its record in the
// backup. A restore never brings back a replaced key or certificate.
func (m *merger) describeApplicationRestore(now *directory.Application, inBackup any) string {
	then, ok := inBackup.(*directory.Application)
	if !ok || then.KeyID == now.KeyID && bytes.Equal(then.Certificate, now.Certificate) &&
		reflect.DeepEqual(then.KMIPCertificate, now.KMIPCertificate) {
		return revertsToBackup
	}
	after := *m.mergeApplication(then)
	after.NotBefore = now.NotBefore // a restore revokes the access tokens of every application
	if bytes.Equal(encodedRecord(&after), encodedRecord(now)) {
		return "keeps its current key and settings"
	}
	return revertsToBackup + ", but keeps its current key and certificate"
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
	// budgetAfterRestore is the number of messages that a restored format 3 key version may still encrypt. It lets
	// nodes keep encrypting while the context rotates its key. In the worst case, the key had used its whole budget
	// since the backup and encrypts 2^32 + 2^20 messages in total, 0.02% above the limit of SP 800-38D section 8.3.
	budgetAfterRestore uint64 = 1 << 20
)
