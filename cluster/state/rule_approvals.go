package state

import (
	"cmp"
	"slices"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

// maxApprovals is the maximum number of approval requests per tenant. approvalRetention is how long a decided or
// expired request is kept, in milliseconds.
const (
	maxApprovals      = 1000
	approvalRetention = 90 * 24 * 60 * 60 * 1000
)

var (
	approvalNotFound            = rejection(fault.NotFound, "the request for approval does not exist")
	requesterPermissionsChanged = rejection(fault.Forbidden, "the rights of the one who wanted it have changed")
)

// requestApproval adds an approval request. The number of approvers that the request requires must equal the tenant's
// current setting.
func requestApproval(txn *memdb.Txn, c command.RequestApproval) command.Outcome {
	a := c.Approval
	inside, err := c.Inner()
	if err != nil {
		return rejection(fault.Malformed, "the request holds no command") // unreachable: Decode validated it
	}

	act, owner := command.ApprovalOf(inside)
	tenant := first[entity.Tenant](txn, tableTenants, indexID, a.Tenant)
	switch {
	case tenant == nil:
		return tenantNotFound
	case !validKey(a.ID) || !validReason(txn, a.Reason) || a.ExpiresAt <= a.CreatedAt,
		a.State != entity.ApprovalPending || len(a.Decisions) != 0 || a.DecidedAt != 0,
		act == "" || act != a.Act || owner != a.Tenant:
		return rejection(fault.Malformed, "the request for approval is not valid")
	case !requesterUnchanged(txn, &a):
		return requesterPermissionsChanged
	case holderUnknown(txn, a.Requester):
		return initialPasswordUsed
	case int(a.Required) != approversFor(txn, tenant, act) || a.Required == 0:
		return rejection(fault.Conflict, "the number of approvers was changed in between")
	case first[entity.Approval](txn, tableApprovals, indexID, a.Tenant, a.ID) != nil:
		return rejection(fault.Conflict, "the request for approval exists already")
	}

	kept := all[entity.Approval](txn, tableApprovals, indexID+"_prefix", a.Tenant)
	ended := slices.DeleteFunc(slices.Clone(kept), func(o *entity.Approval) bool {
		return approvalEndTime(o) > a.CreatedAt
	})
	if len(kept)-len(ended) >= maxApprovals {
		return rejection(fault.Conflict, "the tenant has too many requests for approval")
	}

	// At the limit, evict the oldest finished requests before their retention ends, so that canceled requests cannot
	// fill the table.
	slices.SortStableFunc(ended, func(x, y *entity.Approval) int {
		return cmp.Compare(approvalEndTime(x), approvalEndTime(y))
	})
	for i, o := range ended {
		pastRetention := approvalEndTime(o) < a.CreatedAt-approvalRetention
		atLimit := len(kept)-i >= maxApprovals
		if pastRetention || atLimit {
			drop(txn, tableApprovals, o)
		}
	}

	put(txn, tableApprovals, &a)
	return accepted
}

// approversFor returns the number of approvers that a new request for an action must require.
func approversFor(txn *memdb.Txn, tenant *entity.Tenant, act entity.ApprovalAction) int {
	if act == entity.ActionAdoptKey && since4(txn) {
		return entity.AdoptionApprovers
	}
	return tenant.EffectiveSettings().Approvers(act)
}

// approvalEndTime returns the time at which a request was decided, or its expiry if it is undecided.
func approvalEndTime(a *entity.Approval) int64 {
	if a.DecidedAt != 0 {
		return a.DecidedAt
	}
	return a.ExpiresAt
}

// requesterUnchanged reports whether the requester's permissions are unchanged since the request.
func requesterUnchanged(txn *memdb.Txn, a *entity.Approval) bool {
	u := first[entity.User](txn, tableUsers, indexID, a.Requester)
	return u != nil && maySignIn(txn, u) && u.Revision == a.Revision
}

// decideApproval records a decision and executes the request's command once it has enough approvals. Each user can
// approve once, and the requester cannot approve. The approver's permission is not checked here. The engine checks it
// before proposing, and the enclosing command.Guarded is rejected if the approver's account has changed since that
// check.
func decideApproval(txn *memdb.Txn, c command.DecideApproval) command.Outcome {
	a := first[entity.Approval](txn, tableApprovals, indexID, c.Tenant, c.ID)
	d := c.Decision
	voter := userOf(txn, c.Tenant, d.User)
	switch {
	case a == nil:
		return approvalNotFound
	case !validReason(txn, d.Reason) || d.At <= 0 || voter == nil || !voter.Active():
		return rejection(fault.Malformed, "the decision is not valid")
	case voter.Service:
		return notInteractive
	case a.State != entity.ApprovalPending:
		return rejection(fault.Conflict, "the request was decided already: it is "+a.State.String())
	case a.ExpiresAt <= d.At:
		return rejection(fault.Conflict, "the request has expired")
	case d.User == a.Requester:
		return rejection(fault.Forbidden, "the one who wants an act cannot approve it")
	case slices.ContainsFunc(a.Decisions, func(b entity.Decision) bool { return b.User == d.User }):
		return rejection(fault.Conflict, "the user has decided already")
	case d.Approve && (voter.CreatedAt > a.CreatedAt || voter.PasswordBy == a.Requester):
		return rejection(fault.Forbidden, "the approver became a user after the request, or has a password that the one who wants the act chose")
	case d.Approve && since3(txn) && !isIndependentApprover(txn, a, voter):
		return rejection(fault.Forbidden, "one person could have acted as the approver and as another one who wants or approves the act")
	case d.Approve && (recentlyRecovered(txn, d.User, d.At) || recentlyRecovered(txn, a.Requester, d.At)):
		return rejection(fault.Forbidden, "access was recovered for the approver, or for the one who wants the act, less than a week ago: "+
			"until then they do not count as two people")
	case d.Approve && (voter.HolderUnknown() || holderUnknown(txn, a.Requester)):
		return initialPasswordUsed
	}

	next := *a
	next.Decisions = append(slices.Clone(a.Decisions), d)
	out := command.Outcome{}
	switch {
	case !d.Approve:
		next.State = entity.ApprovalRejected
		next.DecidedAt = d.At
	case len(next.Decisions) >= requiredApprovals(txn, a):
		next.State = entity.ApprovalExecuted
		next.DecidedAt = d.At
		if failed := executeApproved(txn, a, d.At); failed.Refused != 0 {
			next.State = entity.ApprovalFailed
			out.Detail = failed.Detail
		}
	}

	put(txn, tableApprovals, &next)
	out.Approval = next.State
	return out
}

// isIndependentApprover reports whether the user is independent of the requester and of each earlier approver. Two
// accounts are not independent if one person could control both; see entity.ApprovalConflict.
func isIndependentApprover(txn *memdb.Txn, a *entity.Approval, voter *entity.User) bool {
	others := []string{a.Requester}
	for _, d := range a.Decisions {
		others = append(others, d.User)
	}

	for _, id := range others {
		other := first[entity.User](txn, tableUsers, indexID, id)
		if other != nil && entity.ApprovalConflict(other, voter, firstUser(txn, voter.Tenant), a.CreatedAt) != "" {
			return false
		}
	}
	return true
}

// requiredApprovals returns the number of approvals that a request needs. It is the number required when the request
// was created or the tenant's current setting, whichever is greater.
func requiredApprovals(txn *memdb.Txn, a *entity.Approval) int {
	tenant := first[entity.Tenant](txn, tableTenants, indexID, a.Tenant)
	return max(int(a.Required), tenant.EffectiveSettings().Approvers(a.Act))
}

// withdrawApprovals removes the approvals that a user has given to the tenant's pending requests. A pending request has
// no other decisions, because a rejection closes it.
func withdrawApprovals(txn *memdb.Txn, u *entity.User) {
	byUser := func(d entity.Decision) bool { return d.User == u.ID }
	for _, a := range all[entity.Approval](txn, tableApprovals, indexPending, u.Tenant) {
		if !slices.ContainsFunc(a.Decisions, byUser) {
			continue
		}
		replace(txn, tableApprovals, a, func(n *entity.Approval) {
			n.Decisions = slices.DeleteFunc(slices.Clone(a.Decisions), byUser)
		})
	}
}

// executeApproved executes the command of an approved request, provided that the requester's permissions are unchanged.
func executeApproved(txn *memdb.Txn, a *entity.Approval, at int64) command.Outcome {
	if !requesterUnchanged(txn, a) {
		return requesterPermissionsChanged
	}

	inside, err := command.Decode(a.Command)
	if err != nil {
		return rejection(fault.Malformed, "the request holds no command") // unreachable: validated with the request
	}
	if c, ok := inside.(command.ScheduleSecretDestruction); ok && predatesSecret(txn, c) {
		return secretChanged
	}

	// The waiting period starts at the final approval. Protocol version 4 omitted that for transit keys.
	if d, ok := inside.(command.Delayed); ok {
		if _, transit := inside.(command.DeleteTransitKey); !transit || since5(txn) {
			inside = d.StartingAt(at)
		}
	}

	return execute(txn, inside)
}

func cancelApproval(txn *memdb.Txn, c command.CancelApproval) command.Outcome {
	a := first[entity.Approval](txn, tableApprovals, indexID, c.Tenant, c.ID)
	switch {
	case a == nil:
		return approvalNotFound
	case a.Requester != c.User:
		return rejection(fault.Forbidden, "only the one who wanted an act can withdraw the request")
	case a.State != entity.ApprovalPending:
		return rejection(fault.Conflict, "the request was decided already: it is "+a.State.String())
	}

	return replace(txn, tableApprovals, a, func(n *entity.Approval) {
		n.State = entity.ApprovalCanceled
		n.DecidedAt = c.At
	})
}
