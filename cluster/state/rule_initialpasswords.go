package state

import (
	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
)

var initialPasswordUsed = rejection(fault.Forbidden,
	"the operation depends on a password that someone else has seen; its owner must run 'cryptoserve passwd'")

// holderUnknown is entity.User.HolderUnknown for a user ID. It is false for a user who does not exist.
func holderUnknown(txn *memdb.Txn, id string) bool {
	u := first[entity.User](txn, tableUsers, indexID, id)
	return u != nil && u.HolderUnknown()
}

// dropInitialRequests withdraws an account's requests and invitations if a change replaces its initial password. They
// would otherwise begin to count as the owner's.
func dropInitialRequests(txn *memdb.Txn, old, next *entity.User) {
	if !old.InitialPassword || next.InitialPassword {
		return
	}

	revokeAllPending(txn, old)
	dropEarlierRequests(txn, []string{old.ID})
}

// acceptHolders records that the holders of new approvers' accounts are known, however the accounts were created.
func acceptHolders(txn *memdb.Txn, added []string) {
	for _, id := range added {
		u := first[entity.User](txn, tableUsers, indexID, id)
		if u.FromInitialPassword() {
			replace(txn, tableUsers, u, func(n *entity.User) { n.Controls = entity.WithoutInitialPassword(u.Controls) })
		}
	}
}
