package state

import (
	"slices"

	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/stamp"
)

// This file decides whether a record that a state lacks was deleted or lost.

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
	// rewound is the ID of the other state's history if its disks were rolled back, so that it may have given the
	// same stamps to other writes; see rewoundHistory.
	rewound uint64
	shared  map[entity.SecretRef]uint32 // caches sharedThrough
}

// recall looks in the cluster's backup runs for proof that it has seen a backup from before protocol version 5. Those
// versions kept no other record of that.
func (s *side) recall(b *Backup) {
	here := s.Cluster()
	there := b.view.Cluster()
	runs := s.BackupRuns()

	seen := false
	for _, r := range runs {
		if r.Succeeded() && !r.Rehearse && r.Digest == b.Digest {
			seen = true
			s.hadOther = s.hadOther || !r.Restore
		}
	}

	// The run of an old backup may have been evicted. Triggered runs have their own limit.
	evicted := func(runs []*entity.BackupRun, limit int) bool {
		oldest := slices.IndexFunc(runs, createdBackup)
		return len(runs) >= limit && oldest >= 0 && runs[oldest].Index > b.Index
	}
	triggered := slices.DeleteFunc(slices.Clone(runs), func(r *entity.BackupRun) bool { return !r.Triggered })
	sameLog := there != nil && here.ID == there.ID && here.TimesForced == there.TimesForced
	if sameLog {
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
		if createdBackup(r) && len(source) > 0 && slices.Contains(s.other.unstamped, source[0]) {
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
	return s.saw(write) && !s.mayBeReused(write)
}

// mayBeReused reports whether a disk rollback may have caused the other state to give a stamp to a second write.
func (s *side) mayBeReused(write stamp.Stamp) bool {
	if write.IsZero() || s.rewound == 0 {
		return false
	}
	return write.History == s.rewound || write.History == restoresOf(s.rewound)
}

// deleted reports whether the state deleted a record that only the other state has. If not, it never had the record.
//
// The rule is that a state deleted the record if it saw the record's creation; markIfUnseen covers the records for which
// it cannot tell. Key material also needs a trace of its destruction, so that even a disk rollback that went unnoticed
// cannot cost a key. A record from before protocol version 5 has no stamp, so the traces that those versions left
// decide. The second result is false if nothing shows what happened.
func (s *side) deleted(t *table, record any) (deleted, certain bool) {
	tenant := t.tenantOf(record)
	born := t.stampsOf(record).Born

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
