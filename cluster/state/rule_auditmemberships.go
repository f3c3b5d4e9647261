package state

import (
	"slices"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/entity"
)

// maxAuditMemberships is the number of past memberships that are kept. It keeps a trust policy within its size limit.
const maxAuditMemberships = 300

// pastAuditMemberships returns the stored memberships. If there are none, all changes so far happened before protocol
// version 4, and the memberships are derived from the times at which the members joined and were removed.
func pastAuditMemberships(txn *memdb.Txn) []*entity.AuditMembership {
	past := all[entity.AuditMembership](txn, tableAuditMemberships, indexID)
	if len(past) > 0 {
		return past
	}

	members := all[entity.Member](txn, tableMembers, indexID)
	var changes []int64
	for _, m := range members {
		changes = append(changes, m.JoinedAt, m.RemovedAt)
	}
	slices.Sort(changes)

	for _, at := range slices.Compact(changes) {
		before := slices.DeleteFunc(slices.Clone(members), func(m *entity.Member) bool {
			alreadyRemoved := m.Status != entity.MemberActive && m.RemovedAt < at
			return m.JoinedAt >= at || alreadyRemoved
		})
		if len(before) > 0 {
			m := auditMembershipOf(txn, before, func(m *entity.Member) bool { return m.RemovedAt == at })
			m.Number = uint32(len(past) + 1) // #nosec G115 -- two for each member
			m.Until = at
			m.Derived = true
			past = append(past, m)
		}
	}
	return past
}

// auditMembershipOf describes the given members and their logs. If leaves is not nil, it selects the members that are
// not part of the next membership.
func auditMembershipOf(
	txn *memdb.Txn, members []*entity.Member, leaves func(*entity.Member) bool,
) *entity.AuditMembership {
	membership := &entity.AuditMembership{}
	if cluster := first[entity.Cluster](txn, tableCluster, indexID, ""); cluster != nil {
		membership.Cluster = cluster.ID
	}

	logs := all[entity.AuditLog](txn, tableAuditLogs, indexID)
	for _, m := range members {
		node := entity.AuditNode{ID: m.ID, Standby: m.Standby, Left: leaves != nil && leaves(m)}
		for _, l := range logs {
			if l.Node == m.ID {
				node.Logs = append(node.Logs, *l)
			}
		}
		membership.Nodes = append(membership.Nodes, node)
	}
	return membership
}

// endAuditMembership adds the current membership to the history. It must be called before the members are changed.
func endAuditMembership(txn *memdb.Txn, at int64, leaves func(*entity.Member) bool) {
	if since4(txn) {
		copyAuditMemberships(txn, txn, at, leaves)
	}
}

// copyAuditMemberships stores the memberships of one state in another, and ends the current one at the given time.
func copyAuditMemberships(to, from *memdb.Txn, at int64, leaves func(*entity.Member) bool) {
	past := pastAuditMemberships(from)
	ended := auditMembershipOf(from, activeMembers(from), leaves)
	ended.Number = 1
	ended.Until = max(at, 1)
	if len(past) > 0 {
		ended.Number = past[len(past)-1].Number + 1
	}

	for _, m := range append(past, ended) {
		stored := first[entity.AuditMembership](to, tableAuditMemberships, indexID, numberKey(m.Number))
		switch keep := ended.Number-m.Number < maxAuditMemberships; {
		case keep && stored == nil:
			put(to, tableAuditMemberships, m)
		case !keep && stored != nil:
			drop(to, tableAuditMemberships, stored)
		}
	}
}
