package state

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"fmt"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/stamp"
)

// history records which writes a state has seen; see package stamp. The record exists from protocol version 5 on.
type history struct {
	// Now is the latest write of the state's own history. Seen holds the other histories that it includes.
	Now  stamp.Stamp  `cbor:"1,keyasint"`
	Seen stamp.Vector `cbor:"2,keyasint,omitempty"`
	// Unstamped includes every write before protocol version 5 that has had an effect on this state.
	Unstamped stamp.Vector `cbor:"3,keyasint,omitempty"`
	// Restore is the count at which the unfinished in-place restore began, or 0. Restoring is its backup's digest.
	Restore   uint64   `cbor:"4,keyasint,omitempty"`
	Restoring [32]byte `cbor:"5,keyasint,omitzero"`
	// Contained is the count of the latest write that outdates the whole plan of a restore; see outdatePlans.
	Contained uint64 `cbor:"6,keyasint,omitempty"`

	// RenewedFrom and Reserved are explained in stamp.Past.
	RenewedFrom uint64 `cbor:"7,keyasint,omitempty" since:"7"`
	Reserved    uint64 `cbor:"8,keyasint,omitempty" since:"7"`
	// Upgrade is the last write before protocol version 7 was finalized, or zero if the cluster began at that version.
	Upgrade stamp.Stamp `cbor:"9,keyasint,omitzero" since:"7"`
	// UpgradeID is the history that followed it, which tells two upgrades after the same number of writes apart.
	UpgradeID uint64 `cbor:"10,keyasint,omitempty" since:"7"`
}

// origin returns the ID that the history had before any renewal. It identifies a site until its next fork.
func (h *history) origin() uint64 { return cmp.Or(h.RenewedFrom, h.Now.History) }

// awaitsRenewal reports whether protocol version 7 is finalized, but the history still has its ID from before that.
func (h *history) awaitsRenewal() bool { return !h.Upgrade.IsZero() && h.UpgradeID == 0 }

func historyOf(txn *memdb.Txn) *history { return first[history](txn, tableHistory, indexID, "") }

func (h *history) includes(id uint64) bool {
	return h.Now.History == id || h.Seen.Covers(stamp.Stamp{History: id})
}

// editHistory stores a modified copy of the history record, which must exist, and returns it.
func editHistory(txn *memdb.Txn, edit func(*history)) *history {
	next := *historyOf(txn)
	edit(&next)
	insert(txn, tableHistory, &next)
	return &next
}

// newStamp returns the stamp of a new write, or zero before protocol version 5.
func newStamp(txn *memdb.Txn) stamp.Stamp {
	if historyOf(txn) == nil {
		return stamp.Stamp{}
	}
	return editHistory(txn, func(h *history) { h.Now.Count++ }).Now
}

// outdatePlans is like newStamp for a write after which a running restore must plan again, although its steps still find
// their records unchanged. Such a write revokes all credentials of a user or application, including the lost ones,
// frees a name that grants refer to, or takes the number of a master key generation.
func outdatePlans(txn *memdb.Txn) stamp.Stamp {
	s := newStamp(txn)
	if !s.IsZero() {
		editHistory(txn, func(h *history) { h.Contained = s.Count })
	}
	return s
}

// saw reports whether the stamps show that the state has seen a write.
func (h *history) saw(write stamp.Stamp) bool {
	return !write.IsZero() && (write.History == h.Now.History || h.Seen.Covers(write))
}

// restoreStamp returns the stamp of all changes that the unfinished restore makes. It belongs to a separate history and
// counts as seen only when the restore ends, because a copy of the state from before then lacks some of those changes.
func (h *history) restoreStamp() stamp.Stamp {
	return stamp.Stamp{History: restoresOf(h.Now.History), Count: h.Restore}
}

func restoresOf(history uint64) uint64 { return historyID("restores", history) }

// endRestore ends the unfinished restore, if there is one.
func (h *history) endRestore() {
	if h.Restore != 0 {
		h.Seen = h.Seen.With(h.restoreStamp())
		h.Restore = 0
		h.Restoring = [32]byte{}
	}
}

// vector returns all writes that the state has seen.
func (h *history) vector() stamp.Vector {
	unusedRenewal := h.RenewedFrom != 0 && h.Now.Count == 0 // omitted, so that restarts alone do not grow the state
	if h.Now.IsZero() || unusedRenewal {
		return h.Seen
	}
	return h.Seen.With(h.Now)
}

// forked returns a new history that continues this one. An unfinished restore stays unfinished, so that status reports it.
func (h *history) forked(id uint64) *history {
	next := &history{
		Now:       stamp.Stamp{History: id},
		Seen:      h.vector(),
		Unstamped: h.Unstamped,
		Reserved:  h.Reserved,
		Upgrade:   h.Upgrade,
		UpgradeID: h.UpgradeID,
	}
	if h.awaitsRenewal() {
		next.UpgradeID = id
	}

	if h.Restore != 0 {
		next.Now.Count = h.Now.Count + 1
		next.Restore = h.Now.Count + 1 // another ID ends its commands
		next.Restoring = h.Restoring
	}
	return next
}

var badHistory = rejection(fault.Malformed, "a new history needs an ID, a time and cluster protocol version 5")

func renewHistory(txn *memdb.Txn, c command.RenewHistory) command.Outcome {
	before := historyOf(txn)
	if before == nil || c.History == 0 {
		return badHistory
	}

	if !before.includes(c.History) {
		next := before.forked(c.History)
		next.RenewedFrom = before.origin()
		insert(txn, tableHistory, next)
	}
	return accepted
}

// historyID derives the ID of a history from values that no other history has.
func historyID(parts ...any) uint64 {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q", fmt.Sprintln(parts...)))
	return binary.BigEndian.Uint64(sum[:]) | 1 // never 0
}

// historyBefore5 describes a state that has no history record. Its writes are counted by log index.
func historyBefore5(c *entity.Cluster, index uint64) *history {
	if c == nil {
		return &history{}
	}

	v := stamp.Vector{{History: historyID("log", c.ID, c.TimesForced), Count: index}}
	return &history{Seen: v, Unstamped: v}
}

// startFirstHistory begins the first history of a cluster that has just been finalized at protocol version 5.
func startFirstHistory(txn *memdb.Txn) {
	cluster := first[entity.Cluster](txn, tableCluster, indexID, "")
	id := []any{"finalized", cluster.ID, cluster.TimesForced}
	for _, m := range activeMembers(txn) { // distinguishes two sites that were forced from the same cluster
		id = append(id, m.ID)
	}

	start := stamp.Stamp{History: historyID(id...)}
	insert(txn, tableHistory, &history{Now: start, Unstamped: stamp.Vector{start}})
}

// stamped returns a record as it must be stored in place of old, which may be nil. It ignores the stamps in the record,
// which may come from a command.
func (k *recordKind[R]) stamped(txn *memdb.Txn, old, record any) any {
	now := newStamp(txn)
	if now.IsZero() {
		return record
	}

	next := *record.(*R)
	set := stamp.Set{Born: now}
	if old != nil {
		set = stamp.Set{Born: k.stampsOf(old).Born, Changed: now}
	}

	*k.recovery.stamps(&next) = set
	shareStrings(&next)
	return &next
}

func (k *recordKind[R]) stampsOf(record any) stamp.Set {
	if k.recovery.stamps == nil {
		return stamp.Set{}
	}
	return *k.recovery.stamps(record.(*R))
}

// countWrite advances the history for a write that leaves no stamp in a record, so that a backup that has the write
// cannot pass for an ancestor of a state that lacks it.
func countWrite(txn *memdb.Txn) {
	if c := first[entity.Cluster](txn, tableCluster, indexID, ""); c != nil && c.Since6() {
		newStamp(txn)
	}
}
