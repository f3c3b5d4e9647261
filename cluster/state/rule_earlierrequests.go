package state

import (
	"slices"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/entity"
)

// dropEarlierRequests withdraws the pending requests of some users, such as new approvers, and of the service users that
// they control. Another user may have held the account when it made them, so they must not count as its owner's consent.
func dropEarlierRequests(txn *memdb.Txn, added []string) {
	stale := func(id string) bool {
		if id == "" {
			return false
		}
		if slices.Contains(added, id) {
			return true
		}

		u := first[entity.User](txn, tableUsers, indexID, id)
		return u != nil && u.Service && slices.ContainsFunc(added, u.ControlledBy)
	}

	dropConsents(txn, func(c entity.Consent) bool { return stale(c.By) })
	if r := settingsRequestOf(txn); r != nil && stale(r.Settings.ChangedBy) {
		drop(txn, tableSettingsRequests, r)
	}

	dropWhere(txn, tableJoinCodes, func(i *entity.JoinInvitation) bool { return stale(i.CreatedBy) }, indexID)
	for _, j := range all[entity.Join](txn, tableJoins, indexID) {
		if j.State == entity.JoinWaiting && stale(j.InvitedBy) { // two approvers can still admit the node
			replace(txn, tableJoins, j, func(n *entity.Join) { n.InvitedBy = "" })
		}
	}

	for _, r := range all[entity.BackupRun](txn, tableBackupRuns, indexID) {
		if r.RejectedBy == "" && stale(r.AskedBy) {
			replace(txn, tableBackupRuns, r, func(n *entity.BackupRun) { n.RejectedBy = applianceActor })
		}
	}

	for _, m := range all[entity.MasterKey](txn, tableMasterKeys, indexID) {
		if stale(m.RetireBy) {
			replace(txn, tableMasterKeys, m, func(n *entity.MasterKey) {
				n.RetireBy = ""
				n.RetireAskedAt = 0
				n.Abandon = false
			})
		}
	}

	dropResealRequests(txn, func(r entity.ResealRequest) bool { return stale(r.By) })
	dropDismissalRequests(txn, func(r entity.DismissalRequest) bool { return stale(r.By) })
}

// distrustEarlierCredentials covers the service users to which new approvers have issued credentials. Whoever created
// an approver's account may have held it at that time, and so counts as an issuer too.
func distrustEarlierCredentials(txn *memdb.Txn, added []string) {
	issuedByAdded := func(c entity.Control) bool { return !c.Made && slices.Contains(added, c.User) }
	for _, u := range all[entity.User](txn, tableUsers, indexID) {
		if !u.Service || !slices.ContainsFunc(u.Controls, issuedByAdded) {
			continue
		}

		controls := slices.Clone(u.Controls)
		for i := range controls {
			controls[i].Made = false
		}

		if !slices.Equal(controls, u.Controls) {
			replace(txn, tableUsers, u, func(n *entity.User) { n.Controls = controls })
		}
	}
}

func dropDismissalRequests(txn *memdb.Txn, which func(entity.DismissalRequest) bool) {
	cluster := clusterRecord(txn)
	if cluster.BackupReview == nil || !slices.ContainsFunc(cluster.BackupReview.Requests, which) {
		return
	}

	review := *cluster.BackupReview
	review.Revision++ // so that a concurrent edit cannot bring them back
	review.Requests = nil
	for _, r := range cluster.BackupReview.Requests {
		if !which(r) {
			review.Requests = append(review.Requests, r)
		}
	}

	replace(txn, tableCluster, cluster, func(n *entity.Cluster) { n.BackupReview = &review })
}
