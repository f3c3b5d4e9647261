package state

import (
	"crypto/ed25519"
	"slices"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

var clientKeyNotFound = rejection(fault.NotFound, "the client key does not exist")

// appendClientKey validates a client key and adds it to an application record that is not stored yet.
func appendClientKey(txn *memdb.Txn, a *entity.Application, k entity.ClientKey) command.Outcome {
	switch {
	case !since4(txn), len(k.PublicKey) != ed25519.PublicKeySize, k.ID != entity.ClientKeyID(k.PublicKey):
		return rejection(fault.Malformed, "the client key is not valid")
	case certificateOnly(txn, a):
		return bypassesCertificate
	case !a.HasRoomForClientKey(k.ID):
		return rejection(fault.Conflict, "the application has too many client keys")
	}

	k.Born = newStamp(txn)
	a.AddClientKey(k)
	return accepted
}

func addClientKey(txn *memdb.Txn, c command.AddClientKey) command.Outcome {
	a := applicationOf(txn, c.Tenant, c.Application)
	if a == nil {
		return applicationNotFound
	}

	next := *a
	if out := appendClientKey(txn, &next, c.Key); out.Refused != 0 {
		return out
	}

	put(txn, tableApplications, &next)
	return accepted
}

func removeClientKey(txn *memdb.Txn, c command.RemoveClientKey) command.Outcome {
	a := applicationOf(txn, c.Tenant, c.Application)
	switch {
	case a == nil:
		return applicationNotFound
	case a.ClientKey(c.Key) == nil:
		return clientKeyNotFound
	}

	removeClientKeys(txn, a, func(k entity.ClientKey) bool { return k.ID == c.Key })
	return accepted
}

// removeClientKeys removes an application's matching client keys and revokes the refresh token families that were
// issued with them. The families are marked instead of deleted, which also invalidates their access tokens.
func removeClientKeys(txn *memdb.Txn, a *entity.Application, match func(entity.ClientKey) bool) {
	if !slices.ContainsFunc(a.ClientKeys, match) {
		return
	}

	for _, f := range all[entity.RefreshFamily](txn, tableRefresh, indexOwner, a.ID) {
		if k := a.ClientKey(f.ClientKey); k != nil && match(*k) {
			replace(txn, tableRefresh, f, func(n *entity.RefreshFamily) { n.Revoked = true })
		}
	}

	replace(txn, tableApplications, a, func(n *entity.Application) {
		n.ClientKeys = slices.DeleteFunc(slices.Clone(a.ClientKeys), match)
		if len(n.ClientKeys) == 0 {
			n.ClientKeys = nil
		}
	})
}
