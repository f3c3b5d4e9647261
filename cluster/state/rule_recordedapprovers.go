package state

import (
	"slices"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

// maxConsents limits the open consents of one operator.
const maxConsents = 20

var badApproverRequest = rejection(fault.Malformed, "the dual control request is invalid")

func clusterRecord(txn *memdb.Txn) *entity.Cluster {
	return first[entity.Cluster](txn, tableCluster, indexID, "")
}

// eligibleApprover returns the user with this ID, or nil unless that user can be a recorded approver.
func eligibleApprover(txn *memdb.Txn, id string) *entity.User {
	if u := first[entity.User](txn, tableUsers, indexID, id); u != nil && u.MayApprove() && maySignIn(txn, u) {
		return u
	}
	return nil
}

func changeApprovers(txn *memdb.Txn, c command.ChangeApprovers) command.Outcome {
	cluster := clusterRecord(txn)
	by := first[entity.User](txn, tableUsers, indexID, c.By)
	id := c.Change.ID()

	if c.At <= 0 {
		return badApproverRequest
	}

	setup := c.By == "" && cluster.Approvers == nil
	mayChange := setup || (by != nil && !by.Service && isEnabledOperator(txn, c.By))
	if !mayChange {
		return badApproverRequest
	}

	next, out := changedApprovers(txn, &c.Change, c.At)
	if out.Refused != 0 {
		return out
	}

	if !setup && !dualControl(txn, c.At).SatisfiedFor(id, nil, by) {
		return addConsent(txn, entity.Consent{Request: id, By: c.By, At: c.At, Change: &c.Change})
	}

	vouchForSuccessors(txn, c, by)

	switchesMode := next == nil || cluster.Approvers == nil
	dropConsents(txn, func(old entity.Consent) bool { return old.Request == id || switchesMode })

	added := slices.DeleteFunc(slices.Clone(c.Change.Add), cluster.Approvers.Has)
	dropEarlierRequests(txn, added)
	distrustEarlierCredentials(txn, added)
	acceptHolders(txn, added)

	return replace(txn, tableCluster, clusterRecord(txn), func(n *entity.Cluster) { n.Approvers = next })
}

// changedApprovers returns the record that results from a change. It is nil if the change turns the mode off.
func changedApprovers(txn *memdb.Txn, c *entity.ApproverChange, at int64) (*entity.Approvers, command.Outcome) {
	now := clusterRecord(txn).Approvers
	adds := len(c.Add) > 0
	removes := len(c.Remove) > 0
	switch {
	case adds && removes, c.Disable == (adds || removes), now == nil && !adds:
		return nil, badApproverRequest
	case c.Disable:
		return nil, accepted
	case slices.ContainsFunc(c.Add, func(id string) bool { return eligibleApprover(txn, id) == nil }):
		return nil, rejection(fault.Conflict, "an approver must be an active operator who can log in")
	case slices.ContainsFunc(c.Remove, func(id string) bool { return !now.Has(id) }):
		return nil, rejection(fault.Conflict, "the user is not an approver")
	}

	next := &entity.Approvers{}
	if now.RecentlyRevoked(at) {
		next.Revoked = now.Revoked
		next.RevokedAt = now.RevokedAt
	}
	if now != nil {
		next.Users = without(now.Users, c.Remove)
	}
	next.Users = union(next.Users, c.Add)
	if len(next.Users) == 0 || len(next.Users) > entity.MaxOperatorApprovers {
		return nil, rejection(fault.Conflict, "the cluster must have 1 to 32 approvers")
	}
	return next, accepted
}

func setConsent(txn *memdb.Txn, c command.SetConsent) command.Outcome {
	if !validKey(c.Request) || !validKey(c.By) || c.At <= 0 || !isEnabledOperator(txn, c.By) {
		return badApproverRequest
	}

	switch by := first[entity.User](txn, tableUsers, indexID, c.By); {
	case c.Use && (by == nil || !dualControl(txn, c.At).SatisfiedFor(c.Request, nil, by)):
		return approvalNotFound
	case c.Reject, c.Use: // only the first of the two succeeds
		ofRequest := func(old entity.Consent) bool { return old.Request == c.Request }
		if !slices.ContainsFunc(clusterRecord(txn).Consents, ofRequest) {
			return approvalNotFound
		}

		dropConsents(txn, ofRequest)
		return accepted
	default:
		return addConsent(txn, entity.Consent{Request: c.Request, By: c.By, At: c.At})
	}
}

// addConsent stores or renews a consent, and drops the expired ones.
func addConsent(txn *memdb.Txn, c entity.Consent) command.Outcome {
	var list []entity.Consent
	own := 0
	for _, old := range clusterRecord(txn).Consents {
		renewed := old.By == c.By && old.Request == c.Request
		if !old.Open(c.At) || renewed {
			continue
		}

		list = append(list, old)
		if old.By == c.By {
			own++
		}
	}
	if own >= maxConsents {
		return rejection(fault.Conflict, "the operator has too many pending requests")
	}

	return replace(txn, tableCluster, clusterRecord(txn), func(n *entity.Cluster) { n.Consents = append(list, c) })
}

func dropConsents(txn *memdb.Txn, which func(entity.Consent) bool) {
	cluster := clusterRecord(txn)
	if cluster == nil || !slices.ContainsFunc(cluster.Consents, which) {
		return
	}

	var kept []entity.Consent
	for _, c := range cluster.Consents {
		if !which(c) {
			kept = append(kept, c)
		}
	}
	replace(txn, tableCluster, cluster, func(n *entity.Cluster) { n.Consents = kept })
}

// credentialHolder returns the ID of the user whose password or passkeys a command changes, or "".
func credentialHolder(c command.Command) string {
	switch c := c.(type) {
	case command.SetPassword:
		return c.User
	case command.AddPasskey:
		return c.User
	case command.RemovePasskey:
		return c.User
	default:
		return ""
	}
}

// checkApproverAccount rejects a user's command that changes how another user, who is a recorded approver, logs in.
func checkApproverAccount(txn *memdb.Txn, by string, c command.Command) command.Outcome {
	if of := credentialHolder(c); of != by && clusterRecord(txn).Approvers.Has(of) {
		return rejection(fault.Forbidden, "only an approver can change their own password or passkeys")
	}
	return accepted
}

// cancelNomination drops the consents to making a user an approver if another user's command has changed how that user
// logs in. They were given for the account's previous holder.
func cancelNomination(txn *memdb.Txn, by string, c command.Command) {
	if of := credentialHolder(c); of != "" && of != by {
		dropConsents(txn, func(old entity.Consent) bool {
			return old.Change != nil && slices.Contains(old.Change.Add, of)
		})
	}
}

// currentApprovers returns the accounts of the recorded approvers. While a site is rebuilt, some may not exist yet.
func currentApprovers(txn *memdb.Txn) (list []*entity.User) {
	cluster := clusterRecord(txn)
	if cluster == nil || cluster.Approvers == nil {
		return nil
	}

	for _, id := range cluster.Approvers.Users {
		if u := eligibleApprover(txn, id); u != nil {
			list = append(list, u)
		}
	}
	return list
}

// revokeApprovers removes the approvers, among those from before a command, whose account no longer qualifies or has
// received a credential from a restore. Whoever later enables or resets such an account therefore gains no approver.
func revokeApprovers(txn *memdb.Txn, before []*entity.User, c command.Command) {
	_, restores := c.(command.RestoreRecords)
	var revoked []string
	for _, old := range before {
		u := eligibleApprover(txn, old.ID)
		credentialRestored := u != nil && restores && gainedCredential(old, u)
		if u == nil || credentialRestored {
			revoked = append(revoked, old.ID)
		}
	}
	if len(revoked) == 0 {
		return
	}

	dropConsents(txn, func(c entity.Consent) bool { return slices.Contains(revoked, c.By) })
	replace(txn, tableCluster, clusterRecord(txn), func(n *entity.Cluster) {
		now := n.Approvers
		n.Approvers = &entity.Approvers{Users: without(now.Users, revoked), Revoked: union(now.Revoked, revoked)}
	})
}

func gainedCredential(old, next *entity.User) bool {
	gainedPassword := next.Password != old.Password && next.Password != ""
	isNew := func(k entity.Passkey) bool { return old.Passkey(k.ID) == nil }
	return gainedPassword || slices.ContainsFunc(next.Passkeys, isNew)
}

// startWaitingPeriod dates the latest revocation of an approver, unless it has a date.
func startWaitingPeriod(txn *memdb.Txn, at int64) {
	cluster := clusterRecord(txn)
	if a := cluster.Approvers; a != nil && len(a.Revoked) > 0 && a.RevokedAt == 0 {
		dated := *a
		dated.RevokedAt = at
		replace(txn, tableCluster, cluster, func(n *entity.Cluster) { n.Approvers = &dated })
	}
}

func without(list, removed []string) (rest []string) {
	for _, id := range list {
		if !slices.Contains(removed, id) {
			rest = append(rest, id)
		}
	}
	return rest
}

func union(a, b []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}
