package state

import (
	"cmp"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/keys"
)

// newDestruction returns the DestroyAt and Destruction fields of a record that is scheduled for the given time.
func newDestruction(txn *memdb.Txn, kind keys.DestructionKind, due int64) (int64, keys.Destruction) {
	if !since9(txn) {
		return due, keys.Destruction{}
	}
	return due, keys.Destruction{Kind: kind, Due: due}
}

// forceDestruction is like newDestruction for a record that is already scheduled. It undoes every postponement.
func forceDestruction(destroyAt int64, d keys.Destruction) (int64, keys.Destruction) {
	forced := d.Forced(destroyAt)
	return forced.Due, forced
}

// userDestruction returns the kind of a destruction that a user requests.
func userDestruction(force bool) keys.DestructionKind {
	if force {
		return keys.ForcedDestruction
	}
	return keys.UserDestruction
}

// secretDestruction returns the kind of a destruction of a secret version or KMIP object. Only users give a reason.
func secretDestruction(force bool, reason string) keys.DestructionKind {
	if !force && reason == "" {
		return keys.ClientDestruction
	}
	return userDestruction(force)
}

// delay postpones the destruction of a record. If that was scheduled before protocol version 9, it first saves the date,
// which forcing restores.
func (d *deadline[R]) delay(txn *memdb.Txn, r *R, until int64) {
	at := d.at(r)
	if until > *at && d.request != nil && since9(txn) {
		request := d.request(r)
		request.Due = cmp.Or(request.Due, *at)
	}
	*at = until
}
