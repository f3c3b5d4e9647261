package stamp

import (
	"cmp"
	"slices"
)

// Past is what a state, live or in a backup, knows about its own history.
type Past struct {
	// Backup is the ID of the backup that holds the state, or empty for a live state.
	Backup  string
	Cluster string
	// Log is the state's position in its Raft log. It is zero if nothing but the backup's ID is known.
	Log Stamp
	// Now is the state's latest write, or zero before protocol version 5. Seen has all writes that it has seen.
	Now  Stamp
	Seen Vector
	// RenewedFrom is the origin of the state's history if that has been renewed, and otherwise 0.
	RenewedFrom uint64
	// Upgraded is the history that was in use before protocol version 7, when a disk rollback could reuse its stamps.
	// Later forks keep it.
	Upgraded uint64
	// Reserved is the sum of the version numbers that forks have reserved in place, from protocol version 7 on.
	Reserved uint64
	// Unstamped holds the stamps that stand for writes before protocol version 5, even if their count is 0.
	Unstamped Vector
	// CountsDeletions is false before protocol version 6, when a deletion did not advance Now.
	CountsDeletions bool
	// Created and Restored are the IDs of the backups of which the state has a record. Records of backups below the
	// log index Forgotten may have been evicted.
	Created, Restored []string
	Forgotten         uint64
	// Settled lists the reported backups that an operator has restored or dismissed.
	Settled []string
}

// Origin returns the ID of the history that the state's creation or latest recovery started.
func (p *Past) Origin() uint64 { return cmp.Or(p.RenewedFrom, p.Now.History) }

// Place says where a backup belongs in the history of a state. If the result is Ancestor, see also Doubtful.
func Place(state, backup *Past) Relation {
	switch {
	case state.Recorded(backup.Backup):
		return Ancestor
	case state.Log.IsZero() || backup.Log.IsZero():
		return Unplaced
	case !related(state, backup):
		return Unrelated
	case state.covers(backup):
		return Ancestor
	}
	return Unseen
}

// Doubtful reports whether only its records can confirm that a backup is the ancestor that its stamps suggest. A disk
// rollback gives the same stamps to other writes, and before protocol version 6 the last lost writes may be deletions.
func Doubtful(state, backup *Past) bool {
	switch {
	case state.Recorded(backup.Backup) || state.forgot(backup):
		return false
	case backup.Now.IsZero():
		return backup.Log.History == state.Log.History
	}

	sameHistory := backup.Now.History == state.Now.History
	beforeUpgrade := backup.Now.History == state.Upgraded
	next := Stamp{History: backup.Now.History, Count: backup.Now.Count + 1}
	mayHaveDeleted := !backup.CountsDeletions && !state.Seen.Covers(next)
	return sameHistory || beforeUpgrade || mayHaveDeleted
}

// ProvesRollback reports whether a backup with unseen writes shows that the state's disks were rolled back since its
// latest recovery, which has allowed for earlier losses. A precaution is no such recovery. The backup of another site
// proves nothing. byOwnNode means that one of the state's primary members created the backup, perhaps after it had forced
// a new cluster.
func ProvesRollback(state, backup *Past, byOwnNode bool) bool {
	sameSite := backup.Log.History == state.Log.History || byOwnNode
	sinceRecovery := backup.Seen.Covers(Stamp{History: state.Origin()}) || IsPrecaution(state.Origin())
	return sameSite && sinceRecovery
}

// Recorded reports whether the state has a record of creating or restoring a backup.
func (p *Past) Recorded(id string) bool {
	return id != "" && (slices.Contains(p.Created, id) || slices.Contains(p.Restored, id))
}

func (p *Past) forgot(backup *Past) bool {
	return p.Cluster == backup.Cluster && backup.Log.Count < p.Forgotten
}

func (p *Past) covers(backup *Past) bool {
	seen := p.Seen
	// A log that began at version 5 has no backups without stamps, although a sibling's log may have its ID.
	if p.Now.IsZero() || p.Unstamped.Covers(Stamp{History: p.Origin()}) {
		seen = seen.With(p.Log)
	}
	if _, knowsLog := seen.find(backup.Log); backup.Now.IsZero() && !knowsLog {
		return p.forgot(backup) // nothing records where that log was forked
	}
	return !slices.ContainsFunc(backup.Seen, func(s Stamp) bool {
		return (s.Count > 0 || backup.Unstamped.Covers(s)) && !seen.Covers(s)
	})
}

func related(a, b *Past) bool {
	histories := a.Seen.With(a.Log)
	shared := func(s Stamp) bool { return histories.Covers(Stamp{History: s.History}) }
	return a.Cluster == b.Cluster || slices.ContainsFunc(b.Seen.With(b.Log), shared) ||
		slices.ContainsFunc(a.Restored, b.Recorded) || slices.ContainsFunc(b.Restored, a.Recorded)
}
