package state

import (
	"slices"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

// vouchForSuccessors makes each approver whom a change adds independent in their tenant, if two other users who are
// already independent there have approved the change. It must run before the consents are dropped.
func vouchForSuccessors(txn *memdb.Txn, c command.ChangeApprovers, by *entity.User) {
	if by == nil || !since7(txn) {
		return
	}

	// All partners are determined first, so that no user's new independence counts toward the same change.
	partners := independentPartners(txn, c, by)
	for _, id := range c.Change.Add {
		successor := userOf(txn, by.Tenant, id)
		isAnotherUser := func(partner string) bool { return partner != id }
		if successor == nil || id == by.ID || !slices.ContainsFunc(partners, isAnotherUser) {
			continue
		}

		since := afterPendingRequests(txn, by.Tenant, c.At)
		if successor.VouchedAt != 0 { // a repeated recording must not invalidate pending requests
			since = min(since, successor.VouchedAt)
		}

		replace(txn, tableUsers, successor, func(n *entity.User) {
			n.VouchedAt = since
			n.Vouched = newStamp(txn)
		})
	}
}

// independentPartners returns the IDs of the users who have consented to a change, belong to the tenant of the user
// who completes it, and are independent of that user.
func independentPartners(txn *memdb.Txn, c command.ChangeApprovers, by *entity.User) (ids []string) {
	rule := dualControl(txn, c.At)
	founder := firstUser(txn, by.Tenant)

	for _, consent := range rule.Cluster.Consents {
		partner := userOf(txn, by.Tenant, consent.By)
		if partner == nil || consent.Request != c.Change.ID() || !consent.Open(c.At) {
			continue
		}

		approves := partner.MayApprove() && rule.Satisfied(partner, by)
		recovered := partner.Recovered(c.At) != 0 || by.Recovered(c.At) != 0
		independent := entity.ApprovalConflict(partner, by, founder, consent.At) == "" &&
			entity.ApprovalConflict(by, partner, founder, consent.At) == ""
		if approves && independent && !recovered {
			ids = append(ids, partner.ID)
		}
	}
	return ids
}

// afterPendingRequests returns the earliest time, from "at" on, that is later than all of a tenant's pending requests.
// The clocks of the nodes that dated them may differ.
func afterPendingRequests(txn *memdb.Txn, tenant string, at int64) int64 {
	for _, a := range all[entity.Approval](txn, tableApprovals, indexPending, tenant) {
		at = max(at, a.CreatedAt+1)
	}
	return at
}
