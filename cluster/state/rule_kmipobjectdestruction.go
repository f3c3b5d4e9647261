package state

import (
	"fmt"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

func destroyKMIPObject(txn *memdb.Txn, c command.DestroyKMIPObject) command.Outcome {
	s := kmipObjectOf(txn, c.Secret)
	switch {
	case s == nil:
		return kmipObjectNotFound
	case !validObjectDestruction(txn, c.At, c.Wait, c.Reason):
		return kmipObjectInvalid
	case c.Revision != 0 && c.Revision != s.KMIP.Revision:
		return kmipObjectChanged
	case s.KMIP.Destroyed() && !s.KMIP.Erased && c.Force:
		return forceSecretDestruction(txn, secretVersionOf(txn, s.SecretRef, 1), c.Reason)
	case s.KMIP.Destroyed():
		return rejection(fault.KeyState, "the KMIP object is already destroyed")
	}

	scheduleErasure(txn, s, c.At, c.Wait, c.Reason, c.Force)
	return accepted
}

func destroyKMIPObjects(txn *memdb.Txn, c command.DestroyKMIPObjects) command.Outcome {
	if !validObjectDestruction(txn, c.At, c.Wait, c.Reason) {
		return kmipObjectInvalid
	}

	tenant := (&View{txn: txn}).Tenant(c.Tenant)
	var covered []*entity.Secret
	for s := range scan[entity.Secret](txn, tableSecrets, indexID, entity.Span{}, c.Tenant, c.Store) {
		if c.Covers(tenant, s) {
			covered = append(covered, s)
			if len(covered) == command.MaxDestroyedObjects {
				break
			}
		}
	}
	if len(covered) == 0 {
		return kmipObjectNotFound
	}

	for _, s := range covered {
		if s.KMIP.Destroyed() {
			forceSecretDestruction(txn, secretVersionOf(txn, s.SecretRef, 1), c.Reason)
		} else {
			scheduleErasure(txn, s, c.At, c.Wait, c.Reason, c.Force)
		}
	}
	return accepted
}

func validObjectDestruction(txn *memdb.Txn, at, wait int64, reason string) bool {
	return validWait(at, wait) && validReason(txn, reason)
}

// scheduleErasure destroys a live object. The destruction changes no quota count.
func scheduleErasure(txn *memdb.Txn, s *entity.Secret, at, wait int64, reason string, force bool) {
	next := withObject(s, s.KMIP, at)
	next.KMIP.DestroyedAt = at

	v := *secretVersionOf(txn, s.SecretRef, 1)
	v.DestroyAt, v.Destruction = newDestruction(txn, secretDestruction(force, reason), at+wait)
	v.Reason = reason

	put(txn, tableSecrets, next)
	put(txn, tableSecretVersions, &v)
}

// recoverKMIPObject checks no quota, because a destroyed object counts until it is erased, and a lock until it expires.
func recoverKMIPObject(txn *memdb.Txn, c command.RecoverKMIPObject) command.Outcome {
	s := kmipObjectOf(txn, c.Secret)
	switch {
	case s == nil:
		return kmipObjectNotFound
	case c.At <= 0:
		return kmipObjectInvalid
	}

	unlocks := c.Unlock && len(s.Locks) > 0
	hasChangeToUndo := s.KMIP.Destroyed() || unlocks
	if !hasChangeToUndo || s.KMIP.Erased {
		return rejection(fault.Conflict, "the KMIP object is not scheduled for erasure")
	}

	next := withObject(s, s.KMIP, c.At)
	taken := func(name entity.ObjectName) bool { return nameTaken(txn, s, name) }
	if c.Unlock {
		next.KMIP = next.Unlocked()
		next.SetLocks(locksOfTakenNames(s, taken))
	} else {
		locks := s.CurrentLocks()
		for i := range locks {
			locks[i].Recovered = true
		}
		next.SetLocks(locks)
	}

	next.KMIP.DestroyedAt = 0
	next.KMIP.Names = freeNames(next, taken)
	recount(txn, tableSecrets, s, next)
	if !s.KMIP.Destroyed() {
		return accepted
	}

	v := secretVersionOf(txn, s.SecretRef, 1)
	return replace(txn, tableSecretVersions, v, func(n *entity.SecretVersion) {
		n.DestroyAt = 0
		n.Destruction = keys.Destruction{}
		n.Reason = ""
	})
}

// tombstoneKey is the index key that orders a tenant's erased KMIP objects by the time of their destruction.
func tombstoneKey(s *entity.Secret) []string {
	if s.KMIP == nil || !s.KMIP.Erased {
		return []string{""}
	}
	return []string{s.Tenant, fmt.Sprintf("%019d", s.KMIP.DestroyedAt)}
}

// erasedObject returns what remains of a destroyed object. It keeps a restore from bringing the material back.
func erasedObject(s *entity.Secret) *entity.Secret {
	next := withObject(s, s.KMIP.Tombstone(), s.UpdatedAt)
	next.SetLocks(nil)
	return next
}

// buryKMIPObject replaces an object whose material was just erased with a tombstone. Over the limit, it drops the
// tenant's own oldest tombstones, so tombstones never block a write or displace those of another tenant.
func buryKMIPObject(txn *memdb.Txn, s *entity.Secret) {
	recount(txn, tableSecrets, s, erasedObject(s))

	for range 2 { // one more than was added, because a restore can exceed the limit
		oldest := first[entity.Secret](txn, tableSecrets, indexDestruction+"_prefix", s.Tenant)
		if oldest == nil || !tooManyTombstones(txn, s.Tenant) {
			return
		}

		drop(txn, tableSecrets, oldest)
		retireObjectID(txn, oldest)
		replace(txn, tableSecretStores, secretStoreOf(txn, oldest.Tenant, oldest.Store), func(n *entity.SecretStore) {
			n.PrunedThrough = max(n.PrunedThrough, oldest.CreatedAt)
		})
	}
}
