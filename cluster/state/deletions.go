package state

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/record/stamp"
)

// This file decides whether a record that a state lacks was deleted or lost.

// deletedRecord is the tombstone of a tenant, a secret store or a key version, or of a record whose stamps cannot show
// its deletion. Tombstones were introduced in protocol version 4.
type deletedRecord struct {
	Tenant string `cbor:"1,keyasint"`
	// Version is the ID of a key version or secret store, or the result of tombstoneID, objectMark or importMark.
	// It is empty for the whole tenant.
	Version string `cbor:"2,keyasint,omitempty"`
	At      int64  `cbor:"3,keyasint"` // when the keys were destroyed; or the serial number from putRecentDeletion
	// Keys identifies the last key and certificate of a deleted application; see rememberLastKeys.
	Keys [32]byte `cbor:"4,keyasint,omitzero" since:"5"`
}

// markDeleted records the deletion of a key version or secret store or, if id is empty, of a tenant.
func markDeleted(txn *memdb.Txn, tenant, id string, at int64) {
	if !since4(txn) {
		return
	}
	if id == "" {
		dropAll(txn, tableDeleted, indexID+"_prefix", tenant)
	}
	put(txn, tableDeleted, &deletedRecord{Tenant: tenant, Version: id, At: at})
}

func markedDeleted(txn *memdb.Txn, tenant, id string) bool {
	return first[deletedRecord](txn, tableDeleted, indexID, tenant, id) != nil
}

// markIfUnseen gives a dropped record a tombstone if the state cannot tell that it saw the record's creation. That is
// so for records from before protocol version 5 and for those from an unfinished restore, so their number is bounded.
// A context or named key always gets one, like its versions, because another site may have only other versions of it.
func markIfUnseen(txn *memdb.Txn, t *table, record any) {
	h := historyOf(txn)
	if h != nil && (!h.saw(t.stampsOf(record).Born) || t.name == tableContexts || t.name == tableNamedKeys) {
		put(txn, tableDeleted, &deletedRecord{Tenant: t.tenantOf(record), Version: tombstoneID(t, record)})
	}
}

// member is a credential within a record: a passkey, a client key, or the record's own password or key.
type member struct {
	id   string
	born stamp.Stamp
}

func passkeyMember(k entity.Passkey) member     { return member{k.ID, k.Born} }
func clientKeyMember(k entity.ClientKey) member { return member{k.ID, k.Born} }
func rekeyMember(at stamp.Stamp) member         { return member{born: at} }

// membersOf returns the members of a record, which may be nil, and the record's ID.
func membersOf(record any) (id string, members []member) {
	var rekeyed stamp.Stamp
	switch r := record.(type) {
	case *entity.User:
		for _, k := range r.Passkeys {
			members = append(members, passkeyMember(k))
		}
		id, rekeyed = r.ID, r.Rekeyed
	case *entity.Application:
		for _, k := range r.ClientKeys {
			members = append(members, clientKeyMember(k))
		}
		id, rekeyed = r.ID, r.Rekeyed
	}
	if !rekeyed.IsZero() { // rekeyOrder needs no tombstone for one without a stamp
		members = append(members, rekeyMember(rekeyed))
	}
	return id, members
}

// markUnseenMembers is markIfUnseen for the members that a write removes from a record. old may be nil.
func markUnseenMembers(txn *memdb.Txn, t *table, old, next any) {
	id, before := membersOf(old)
	_, after := membersOf(next)
	for _, m := range before {
		if h := historyOf(txn); h != nil && !h.saw(m.born) && !slices.Contains(after, m) {
			put(txn, tableDeleted, &deletedRecord{Tenant: t.tenantOf(old), Version: m.tombstoneID(id)})
		}
	}
}

func (m member) tombstoneID(record string) string {
	return hashedID("%q %q %d %d", record, m.id, m.born.History, m.born.Count)
}

func tombstoneID(t *table, record any) string {
	id, born, at := t.birthOf(record)
	return hashedID("%d %q %d %d %d", t.number, id, born.History, born.Count, at)
}

func hashedID(format string, args ...any) string {
	sum := sha256.Sum256(fmt.Appendf(nil, format, args...))
	return "#" + hex.EncodeToString(sum[:16])
}

// side is one of the two states that a restore compares.
type side struct {
	*View
	other           *side
	isBackup        bool
	seen, unstamped stamp.Vector
	// sawAll means that this state has seen the other's latest write. It has then also seen the part of an unfinished
	// restore that the other has, although neither has seen the stamps of that part.
	sawAll bool
	// hadOther means that this state has a record of creating the other state's backup.
	hadOther bool
	// rewound is the ID of the other state's history if this state is ahead of it there. The other state's disks were
	// then rolled back, and it has given the same stamps to other writes.
	rewound uint64
	shared  map[entity.SecretRef]uint32 // caches sharedThrough
}

// recall looks in the cluster's backup runs for proof that it has seen a backup from before protocol version 5. Those
// versions kept no other record of that.
func (s *side) recall(b *Backup) {
	here, there, runs := s.Cluster(), b.view.Cluster(), s.BackupRuns()
	seen := false
	for _, r := range runs {
		if r.Succeeded() && !r.Rehearse && r.Digest == b.Digest {
			seen, s.hadOther = true, s.hadOther || !r.Restore
		}
	}
	// The run of an old backup may have been evicted. Triggered runs have their own limit.
	evicted := func(runs []*entity.BackupRun, limit int) bool {
		oldest := slices.IndexFunc(runs, func(r *entity.BackupRun) bool { return r.Succeeded() && !r.Rehearse && !r.Restore })
		return len(runs) >= limit && oldest >= 0 && runs[oldest].Index > b.Index
	}
	triggered := slices.DeleteFunc(slices.Clone(runs), func(r *entity.BackupRun) bool { return !r.Triggered })
	if there != nil && here.ID == there.ID && here.TimesForced == there.TimesForced {
		seen = seen || evicted(runs, entity.MaxBackupRuns) || evicted(triggered, entity.MaxTriggeredRuns)
	}
	if seen {
		s.seen = s.seen.With(b.history().Seen...)
	}
}

// recallSources is the converse of recall: it looks in a backup's runs for the older backups, from before protocol version
// 5, that the cluster was rebuilt or restored from.
func (s *side) recallSources() {
	for _, r := range s.BackupRuns() {
		source := historyBefore5(s.Cluster(), r.Index).Seen
		if r.Succeeded() && !r.Rehearse && !r.Restore && len(source) > 0 && slices.Contains(s.other.unstamped, source[0]) {
			s.seen = s.seen.With(source...)
		}
	}
}

// saw reports whether the state has seen a write that the other state has.
func (s *side) saw(write stamp.Stamp) bool {
	if write.IsZero() {
		return s.sawAll || s.seen.Covers(s.other.unstamped...)
	}
	return s.sawAll || s.seen.Covers(write)
}

// sawChange is like saw, for a change to a record that both states have. In doubt, the change counts as unseen, so that
// the other state's restriction stays.
func (s *side) sawChange(write stamp.Stamp) bool {
	return s.saw(write) && (write.IsZero() || s.rewound == 0 || write.History != s.rewound && write.History != restoresOf(s.rewound))
}

// deleted reports whether the state deleted a record that only the other state has. If not, it never had the record.
//
// The rule is that a state deleted the record if it saw the record's creation; markIfUnseen covers the records for which
// it cannot tell. Key material also needs a trace of its destruction, so that even a disk rollback that went unnoticed
// cannot cost a key. A record from before protocol version 5 has no stamp, so the traces that those versions left
// decide. The second result is false if nothing shows what happened.
func (s *side) deleted(t *table, record any) (deleted, certain bool) {
	tenant, born := t.tenantOf(record), t.stampsOf(record).Born
	switch {
	case markedDeleted(s.txn, tenant, tombstoneID(t, record)),
		s.Tenant(tenant).Record() == nil && markedDeleted(s.txn, tenant, ""):
		return true, true
	case !born.IsZero():
		return s.saw(born) && (!t.class.holdsKeys() || t.plan().traceIn(s, record)), true
	case t.class.holdsKeys() && t.plan().traceIn(s, record):
		return true, true
	case s.other.saw(born): // it saw all of this state's writes before version 5, and later deletions leave a tombstone
		return false, true
	case t.class.holdsKeys(): // keys left no trace before protocol version 4
		return s.hadOther, true
	default:
		deleted = s.saw(born) || t.plan().traceIn(s, record)
		return deleted, deleted
	}
}

// order says how the two states' versions of a record are related.
type order uint8

const (
	backupOlder order = iota // the cluster has seen all changes in the backup's version
	backupNewer              // the backup has changes that the cluster lost, and has seen the cluster's
	diverged                 // each has changes that the other lacks
	rolledBack               // they differ only by what an earlier restore rolled back
)

// lostChanges reports whether the backup has changes that the cluster has not seen.
func (o order) lostChanges() bool { return o == backupNewer || o == diverged }

// forward returns the order to use for a kind of record that a restore never rolls back.
func (o order) forward() order {
	if o.lostChanges() {
		return o
	}
	return backupNewer
}

// partial returns the order to use for a merge that leaves out some of the backup's restrictions. The result must not
// get the backup's stamp, or a repeated restore would no longer report them.
func (o order) partial() order {
	if o == backupNewer {
		return diverged
	}
	return o
}

// orderOf compares the latest writes of two versions of a record or field. s is the cluster.
func (s *side) orderOf(current, backup stamp.Stamp) order {
	switch {
	case s.saw(backup), current == backup && !backup.IsZero():
		return backupOlder
	case s.other.sawChange(current):
		return backupNewer
	default:
		return diverged
	}
}

func allDestroyed(versions []*keys.Version) bool {
	return !slices.ContainsFunc(versions, func(v *keys.Version) bool { return v.State != keys.Destroyed })
}
