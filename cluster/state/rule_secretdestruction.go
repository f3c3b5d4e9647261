package state

import (
	"fmt"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

var noSecretDestruction = rejection(fault.Conflict, "no such secret version is scheduled for destruction")

// destructionKey is the index key that orders a tenant's secret versions by the time of their scheduled destruction.
func destructionKey(v *entity.SecretVersion) []string {
	if v.DestroyAt == 0 {
		return []string{""}
	}
	return []string{v.Tenant, fmt.Sprintf("%019d", v.DestroyAt)}
}

// nextSecretDue returns the secret version whose destruction is most overdue at the given time, or nil.
func nextSecretDue(txn *memdb.Txn, tenant string, at int64) *entity.SecretVersion {
	v := first[entity.SecretVersion](txn, tableSecretVersions, indexDestruction+"_prefix", tenant)
	if v == nil || v.DestroyAt > at {
		return nil
	}
	return v
}

func scheduleSecretDestruction(txn *memdb.Txn, c command.ScheduleSecretDestruction) command.Outcome {
	s := secretOf(txn, c.Secret)
	whole := len(c.Versions) == 0
	switch {
	case s == nil || s.KMIP != nil:
		return secretNotFound
	case !validWait(c.At, c.Wait) || !validReason(txn, c.Reason):
		return secretInvalid
	case c.Cancel:
		return cancelSecretDestruction(txn, s, c.Versions)
	case whole && c.Newest != s.Versions, c.SecretCreatedAt != 0 && c.SecretCreatedAt != s.CreatedAt:
		return secretChanged
	}

	for _, v := range secretVersionsNumbered(txn, c.Secret, c.Versions) {
		if v.DestroyAt == 0 {
			replace(txn, tableSecretVersions, v, func(n *entity.SecretVersion) {
				n.DestroyAt, n.Destruction = newDestruction(txn, secretDestruction(c.Force, c.Reason), c.At+c.Wait)
				n.Reason = c.Reason
			})
		} else if c.Force {
			forceSecretDestruction(txn, v, c.Reason)
		}
	}

	if whole {
		next := *s
		next.Removed = true
		next.RemovedThrough = s.Versions
		next.UpdatedAt = c.At
		recount(txn, tableSecrets, s, &next)
		trimRemovedSecret(txn, c.Secret)
	}

	forgoVersions(txn, c.Secret, c.Versions)
	return accepted
}

// forceSecretDestruction forces the scheduled destruction of a secret version, or of a KMIP object's material.
func forceSecretDestruction(txn *memdb.Txn, v *entity.SecretVersion, reason string) command.Outcome {
	return replace(txn, tableSecretVersions, v, func(n *entity.SecretVersion) {
		n.DestroyAt, n.Destruction = forceDestruction(v.DestroyAt, v.Destruction)
		n.Reason = reason
	})
}

// predatesSecret reports whether a destruction was requested before protocol version 5, and a secret that was created
// since then has taken the path. Only such a secret has a birth stamp.
func predatesSecret(txn *memdb.Txn, c command.ScheduleSecretDestruction) bool {
	s := secretOf(txn, c.Secret)
	return c.SecretCreatedAt == 0 && s != nil && !s.Stamps.Born.IsZero()
}

func cancelSecretDestruction(txn *memdb.Txn, s *entity.Secret, numbers []uint32) command.Outcome {
	next := *s
	canceled := false
	store := secretStoreOf(txn, s.Tenant, s.Store)
	for _, v := range secretVersionsNumbered(txn, s.SecretRef, numbers) {
		// Under dual control, an overwritten value has no deadline. It is recovered only by number.
		overwritten := store != nil && store.Unversioned && v.Number != s.Versions
		recoveredByNumber := overwritten && !v.Recovered && len(numbers) > 0
		if v.DestroyAt != 0 || recoveredByNumber {
			kept := *v
			kept.DestroyAt = 0
			kept.Destruction = keys.Destruction{}
			kept.Reason = ""
			kept.Pruned = false
			escapesPruning := (v.Pruned || v.Recovered) && since9(txn)
			kept.Recovered = overwritten || escapesPruning
			recount(txn, tableSecretVersions, v, &kept)

			next.Removed = false
			next.RemovedThrough = min(next.RemovedThrough, v.Number-1)
			canceled = true
		}
	}
	if !canceled {
		return noSecretDestruction
	}

	recount(txn, tableSecrets, s, &next)
	return accepted
}

func shredSecrets(txn *memdb.Txn, c command.ShredSecrets) command.Outcome {
	if len(c.Versions) > 0 {
		return shredNamedSecrets(txn, c)
	}
	if nextSecretDue(txn, c.Tenant, c.At) == nil {
		return noSecretDestruction
	}

	for range command.MaxShreddedSecrets {
		v := nextSecretDue(txn, c.Tenant, c.At)
		if v == nil {
			break
		}
		eraseSecretVersion(txn, v)
	}
	return accepted
}

// shredNamedSecrets skips the versions that are gone or not due, so that a cancellation does not delay the others.
func shredNamedSecrets(txn *memdb.Txn, c command.ShredSecrets) command.Outcome {
	if len(c.Versions) > command.MaxShreddedSecrets {
		return secretInvalid
	}

	out := noSecretDestruction
	for _, named := range c.Versions {
		v := secretVersionOf(txn, entity.SecretRef{Tenant: c.Tenant, Store: named.Store, Path: named.Path}, named.Number)
		if v != nil && v.DestroyAt != 0 && v.DestroyAt <= c.At {
			eraseSecretVersion(txn, v)
			out = accepted
		}
	}
	return out
}

func eraseSecretVersion(txn *memdb.Txn, v *entity.SecretVersion) {
	drop(txn, tableSecretVersions, v)
	if v.KMIP {
		buryKMIPObject(txn, secretOf(txn, v.SecretRef))
		return
	}

	recordErasure(txn, v)
	trimRemovedSecret(txn, v.SecretRef)
}

// recordErasure adds a version to its secret's erased numbers, if the secret keeps them.
func recordErasure(txn *memdb.Txn, v *entity.SecretVersion) {
	if s := secretOf(txn, v.SecretRef); s != nil && s.KeepsErasures() {
		amend(txn, tableSecrets, s, func(n *entity.Secret) {
			n.Erasures = s.Erasures.With(entity.NumberRange{First: v.Number, Last: v.Number})
		})
	}
}

// erasedVersions returns the numbers of a secret's versions that the state knows to be erased.
func erasedVersions(txn *memdb.Txn, s *entity.Secret) entity.Numbers {
	var present []uint32
	for _, v := range secretVersionsNumbered(txn, s.SecretRef, nil) {
		present = append(present, v.Number)
	}
	return s.ErasedNumbers().Without(present)
}

// trimRemovedSecret reduces a removed secret to a tombstone once no version is left whose destruction could be canceled.
func trimRemovedSecret(txn *memdb.Txn, r entity.SecretRef) {
	s := secretOf(txn, r)
	if s == nil || !s.Removed {
		return
	}

	if len(s.Labels) > 0 && !hasSecretVersions(txn, r) {
		next := *s
		next.Labels = nil
		recount(txn, tableSecrets, s, &next)
	}

	if since5(txn) {
		markErased(txn, secretOf(txn, r))
		evictSecretTombstone(txn, r.Tenant)
	}
}

func hasSecretVersions(txn *memdb.Txn, r entity.SecretRef) bool {
	return first[entity.SecretVersion](txn, tableSecretVersions, indexID+"_prefix", r.Tenant, r.Store, r.Path) != nil
}
