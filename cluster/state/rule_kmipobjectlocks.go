package state

import (
	"fmt"
	"slices"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

// A client's change that makes a KMIP object unobtainable has the effect of a destruction, so it gets the same waiting
// period and undo. The state machine derives the locks from the old and the new object, whichever operation proposed it.

// maxExpiredObjects is the number of objects that one ExpireKMIPLocks command changes.
const maxExpiredObjects = 1000

// undoDeadline returns the end of the waiting period of a new lock. A client cannot request an approval, so if
// destructions need one, the period never ends. That would keep every outdated attribute forever, although a client can
// still fetch the object by its identifier and write the attribute again.
func undoDeadline(txn *memdb.Txn, tenant string, cause entity.LockCause, at, least int64) int64 {
	settings := first[entity.Tenant](txn, tableTenants, indexID, tenant).EffectiveSettings()
	if settings.Approvers(entity.ActionDestroyKey) > 0 && cause != entity.LockAttributes {
		return 0
	}
	return max(least, at+settings.DestructionDelay())
}

// recordLocks sets the locks of the record that an update writes.
func recordLocks(txn *memdb.Txn, old, next *entity.Secret, c command.UpdateKMIPObject) {
	if since5(txn) {
		next.SetLocks(old.LocksAfter(next.KMIP, c.At, func(cause entity.LockCause) (int64, bool) {
			return undoDeadline(txn, old.Tenant, cause, c.At, c.UndoUntil), true
		}))
	}
}

// locksOfTakenNames returns what an undo leaves of an object's locks: the previous names that other objects have. An
// owner can then free them and repeat the undo.
func locksOfTakenNames(s *entity.Secret, taken func(entity.ObjectName) bool) (locks []entity.ObjectLock) {
	for _, l := range s.CurrentLocks() {
		names := slices.DeleteFunc(slices.Clone(l.Names), func(n entity.ObjectName) bool { return !taken(n) })
		if len(names) > 0 {
			locks = append(locks, entity.ObjectLock{Cause: l.Cause, At: l.At, Until: l.Until, Names: names})
		}
	}
	return locks
}

// lockKey is the index key that orders a tenant's KMIP objects by the time at which their next lock expires.
func lockKey(s *entity.Secret) []string {
	if s.LocksDueAt == 0 {
		return []string{""}
	}
	return []string{s.Tenant, fmt.Sprintf("%019d", s.LocksDueAt)}
}

func nextLockDue(txn *memdb.Txn, tenant string) *entity.Secret {
	return first[entity.Secret](txn, tableSecrets, indexLocks+"_prefix", tenant)
}

func expireKMIPLocks(txn *memdb.Txn, c command.ExpireKMIPLocks) command.Outcome {
	expired := func(l entity.ObjectLock) bool { return l.Until != 0 && l.Until <= c.At }

	out := rejection(fault.Conflict, "no lock of a KMIP object is due")
	for range maxExpiredObjects {
		s := nextLockDue(txn, c.Tenant)
		if s == nil || s.LocksDueAt > c.At {
			break
		}

		next := *s
		next.SetLocks(slices.DeleteFunc(s.CurrentLocks(), expired))
		swap(txn, tableSecrets, s, &next) // no user changed the object, so it keeps its stamps
		out = accepted
	}
	return out
}
