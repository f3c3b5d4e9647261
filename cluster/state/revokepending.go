package state

import (
	"slices"

	"github.com/hashicorp/go-memdb"

	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/directory"
)

// revokePending revokes what a user has left open since a time, in Unix milliseconds, because whoever had the user's credentials could
// have made it: invitations, codes for nodes, approvals and requests for approval. They give no right yet and would give one
// later. What serves others already (applications, users, keys) stays: a person decides about it.
func revokePending(txn *memdb.Txn, u *directory.User, since int64) {
	dropWhere(txn, tableInvitations, func(i *directory.Invitation) bool { return i.CreatedBy == u.ID && i.CreatedAt >= since }, indexID)
	dropWhere(txn, tableJoinCodes, func(i *directory.JoinInvitation) bool { return i.CreatedBy == u.ID && i.CreatedAt >= since }, indexID)
	for _, j := range all[directory.Join](txn, tableJoins, indexID) {
		if j.State == directory.JoinApproved && j.DecidedBy == u.ID && j.DecidedAt >= since {
			denyJoin(txn, j)
		}
	}
	byUser := func(d directory.Decision) bool { return d.User == u.ID && d.At >= since }
	for _, a := range all[directory.Approval](txn, tableApprovals, indexID) {
		next := *a
		switch {
		case a.State != directory.ApprovalPending:
			continue
		case a.Requester == u.ID && a.CreatedAt >= since:
			next.State = directory.ApprovalCanceled // without a time: the entry that ends it may have none
		case slices.ContainsFunc(a.Decisions, byUser):
			next.Decisions = slices.DeleteFunc(slices.Clone(a.Decisions), byUser)
		default:
			continue
		}
		put(txn, tableApprovals, &next)
	}
}

// revokeAllPending takes back all that a user has left open, where the cluster is finalised for it.
func revokeAllPending(txn *memdb.Txn, u *directory.User) {
	if since3(txn) {
		revokePending(txn, u, 0)
	}
}

// revokePendingOfSession takes back what was left open through a session that its user ends from another one: they do not trust it. Who
// signs out keeps what they wrote.
func revokePendingOfSession(txn *memdb.Txn, g command.Guarded, c command.EndSession) {
	s := first[directory.Session](txn, tableSessions, indexID, string(c.Hash[:]))
	u := userOf(txn, g.Tenant, g.User)
	if !since3(txn) || c.Hash == g.Session || s == nil || u == nil || s.User != u.ID {
		return
	}
	revokePending(txn, u, s.CreatedAt)
}

// isEnabledOperator reports whether the operator who wrote an invitation for a node, or let one in, may still sign in as one. Nobody is
// the appliance.
func isEnabledOperator(txn *memdb.Txn, user string) bool {
	if !since3(txn) || user == "" || user == applianceActor {
		return true
	}
	u := first[directory.User](txn, tableUsers, indexID, user)
	return u != nil && u.Has(directory.Operator) && maySignIn(txn, u)
}

// applianceActor is the actor of decisions that no person made.
const applianceActor = "appliance"
