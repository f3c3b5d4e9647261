package state

import (
	"errors"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/stamp"
)

// recoveryClass says what recovery does with a kind of record. An in-place restore handles the classes in this order, so
// that a record follows those that it refers to.
type recoveryClass uint8

const (
	// classLocal describes one cluster, such as its members. No restore copies it.
	classLocal recoveryClass = iota + 1
	// classEphemeral is used once, within minutes. No restore copies it, because it may have been used since.
	classEphemeral
	classMasterKey
	// classKeyOwner groups key material: a tenant, context, named key, secret store or secret.
	classKeyOwner
	classKey
	// classAccess grants or restricts access: a user, application, policy, issuer or legal hold.
	classAccess
	// classCredential is revoked by deleting its record.
	classCredential
	// classTombstone records a deletion or revocation.
	classTombstone
)

func (c recoveryClass) restored() bool { return c >= classMasterKey }

func (c recoveryClass) holdsKeys() bool { return c == classKeyOwner || c == classKey }

// recovery declares what the state machine needs to recover records of type R, and is frozen like a rule. What a restore
// chooses to write is declared separately, in a restorePlan.
type recovery[R any] struct {
	class recoveryClass
	// stamps points to a record's stamps. It is nil if records are neither deleted individually nor changed by users.
	stamps func(*R) *stamp.Set
	// createdAt distinguishes records that have the same name and no stamps. Key material needs it if its name can be
	// used again.
	createdAt func(*R) int64
	// unmove gives a copy of a moved or renamed record its first primary key again.
	unmove func(*R)

	// admits, if set, is a further condition for a restore to write a record. old is nil if there is none yet.
	admits func(txn *memdb.Txn, old, next *R) bool
	// remove, if set, deletes a record of classAccess with those that depend on it, or returns false if it must stay.
	remove func(txn *memdb.Txn, r *R) bool
	// replaced, if set, applies the side effects of a restore's change to a record.
	replaced func(txn *memdb.Txn, old, next *R)

	// forked, if set, edits a record whose later writes may have been lost, so that they cannot conflict with new ones.
	forked func(f *fork, r *R)
}

func (r *recovery[R]) validate() error {
	switch {
	case r.class == 0:
		return errors.New("a recovery class is required")
	case r.stamps != nil && !r.class.restored():
		return errors.New(`only the classes that a restore copies can have "stamps"`)
	}
	return nil
}

// birthOf returns a record's first primary key, and what distinguishes it from the other records that have had that key.
func (k *recordKind[R]) birthOf(record any) (id []string, born stamp.Stamp, at int64) {
	r := *record.(*R)
	if k.recovery.unmove != nil {
		k.recovery.unmove(&r)
	}

	born = k.stampsOf(record).Born
	if born.IsZero() && k.recovery.createdAt != nil {
		at = k.recovery.createdAt(&r)
	}

	return k.id(&r), born, at
}

func (k *recordKind[R]) admits(txn *memdb.Txn, old, next any) bool {
	before, _ := old.(*R)
	return k.recovery.admits == nil || k.recovery.admits(txn, before, next.(*R))
}

func (k *recordKind[R]) afterReplace(txn *memdb.Txn, old, next any) {
	if k.recovery.replaced != nil {
		k.recovery.replaced(txn, old.(*R), next.(*R))
	}
}

func (k *recordKind[R]) removeRecord(txn *memdb.Txn, record any) bool {
	if k.recovery.remove != nil {
		return k.recovery.remove(txn, record.(*R))
	}

	drop(txn, k.name, record)
	return true
}

// deletable reports whether a restore may delete the table's records although they are not credentials.
func (t table) deletable(txn *memdb.Txn) bool {
	return t.class == classAccess && t.hasStamps && since6(txn)
}

// withStamps returns a copy of a record with the given stamps.
func (k *recordKind[R]) withStamps(record any, set stamp.Set) any {
	next := *record.(*R)
	if k.recovery.stamps != nil {
		*k.recovery.stamps(&next) = set
	}
	return &next
}

// afterFork returns a copy of a record that is safe to use although its later writes may have been lost.
func (k *recordKind[R]) afterFork(f *fork, record any) any {
	next := *record.(*R)
	if at := k.deadlineOf(&next); at != nil && *at != 0 { // the cancellation may be among the lost writes
		k.deadline.delay(f.from.txn, &next, max(*at, f.deadline()))
	}

	if k.recovery.forked != nil {
		k.recovery.forked(f, &next)
	}
	return &next
}

func (k *recordKind[R]) changesAtFork() bool { return k.recovery.forked != nil || k.deadline != nil }
