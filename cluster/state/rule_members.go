package state

import (
	"cmp"
	"unicode/utf8"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

var (
	memberNotFound    = rejection(fault.NotFound, "the member does not exist")
	removedMember     = rejection(fault.Conflict, "the member was removed: the node can only come back as a new one")
	nodeVersionTooOld = rejection(fault.Conflict, "the node's program is older than the version that the cluster was finalised at")
)

// validReason reports whether a reason is within entity.ReasonMax. The limit counts characters from protocol version
// 3 on, and bytes before that.
func validReason(txn *memdb.Txn, reason string) bool {
	if len(reason) <= entity.ReasonMax {
		return true
	}
	return utf8.RuneCountInString(reason) <= entity.ReasonMax && since3(txn)
}

// validNodeAddresses reports whether a node's address and its optional API address are valid.
func validNodeAddresses(address, api string) bool {
	return entity.ValidNodeAddress(address) && (api == "" || entity.ValidNodeAddress(api))
}

// checkMemberInfo validates the addresses and versions that a member reports.
func checkMemberInfo(txn *memdb.Txn, address, api, program string, version uint32) command.Outcome {
	switch {
	case !validNodeAddresses(address, api) || len(program) > entity.NodeNameMax:
		return rejection(fault.Malformed, "the member has no valid address or program")
	case version < finalizedVersion(txn):
		return nodeVersionTooOld
	}
	return accepted
}

func addMember(txn *memdb.Txn, c command.AddMember) command.Outcome {
	m := c.Member
	switch {
	case !entity.ValidNodeID(m.ID) || !entity.ValidNodeName(m.Name):
		return rejection(fault.Malformed, "the member has no valid id or name")
	case m.Status != entity.MemberActive || m.RemovedAt != 0 || m.Key == [32]byte{}:
		return rejection(fault.Malformed, "the member is not active, or has no key")
	case len(all[entity.Member](txn, tableMembers, indexID)) > 0:
		return rejection(fault.Conflict, "the cluster has members already: others join it")
	}
	if out := checkMemberInfo(txn, m.Address, m.API, m.Program, m.CommandVersion); out.Refused != 0 {
		return out
	}

	put(txn, tableMembers, &m)
	return accepted
}

func updateMember(txn *memdb.Txn, c command.UpdateMember) command.Outcome {
	m := first[entity.Member](txn, tableMembers, indexID, c.ID)
	switch {
	case m == nil:
		return memberNotFound
	case m.Status != entity.MemberActive:
		return removedMember
	}

	if out := checkMemberInfo(txn, c.Address, c.API, c.Program, c.CommandVersion); out.Refused != 0 {
		return out
	}
	for _, o := range activeMembers(txn) {
		if o.ID != c.ID && o.Address == c.Address {
			return rejection(fault.Conflict, "another member has this address")
		}
		if o.ID != c.ID && o.Name == c.Name {
			return rejection(fault.Conflict, "the cluster has a node with this name: choose another")
		}
	}
	if c.Name != "" && (!since4(txn) || !entity.ValidNodeName(c.Name)) {
		return rejection(fault.Malformed, "the member has no valid id or name")
	}

	return replace(txn, tableMembers, m, func(n *entity.Member) {
		n.Address = c.Address
		n.API = c.API
		n.CommandVersion = c.CommandVersion
		n.Program = c.Program
		n.Name = cmp.Or(c.Name, n.Name)
	})
}

func removeMember(txn *memdb.Txn, c command.RemoveMember) command.Outcome {
	m := first[entity.Member](txn, tableMembers, indexID, c.ID)
	switch {
	case m == nil:
		return memberNotFound
	case m.Status != entity.MemberActive:
		return rejection(fault.Conflict, "the member was removed before")
	case c.At <= 0:
		return rejection(fault.Malformed, "the removal has no time")
	case len(activeMembers(txn)) == 1:
		return rejection(fault.Conflict, "the last active member cannot be removed")
	case !primaryRemains(txn, c.ID):
		return onlyStandbysRemain
	}

	endAuditMembership(txn, c.At, func(m *entity.Member) bool { return m.ID == c.ID })
	markMemberRemoved(txn, m, c.At)
	return accepted
}

// markMemberRemoved marks a member as removed. The record is kept so that the node's certificate stays rejected.
func markMemberRemoved(txn *memdb.Txn, m *entity.Member, at int64) {
	replace(txn, tableMembers, m, func(n *entity.Member) {
		n.Status = entity.MemberRemoved
		n.RemovedAt = at
	})
}

func activeMembers(txn *memdb.Txn) []*entity.Member {
	var active []*entity.Member
	for _, m := range all[entity.Member](txn, tableMembers, indexID) {
		if m.Status == entity.MemberActive {
			active = append(active, m)
		}
	}
	return active
}

// lastRecovery returns the time of the latest access recovery, or 0. An access recovery is recognized by its
// invitation, which the appliance issues itself and which therefore has no creator.
func lastRecovery(txn *memdb.Txn) (at int64) {
	for _, i := range all[entity.Invitation](txn, tableInvitations, indexID) {
		if i.CreatedBy == "" {
			at = max(at, i.CreatedAt)
		}
	}
	return at
}

func resetMembers(txn *memdb.Txn, c command.ResetMembers) command.Outcome {
	survivor := first[entity.Member](txn, tableMembers, indexID, c.Survivor)
	switch {
	case survivor == nil:
		return memberNotFound
	case survivor.Status != entity.MemberActive:
		return removedMember
	case c.At <= 0:
		return rejection(fault.Malformed, "the removal has no time")
	}

	if c.History != 0 {
		before := cmp.Or(historyOf(txn), historyBefore5(first[entity.Cluster](txn, tableCluster, indexID, ""), c.Index))
		setProtocolVersion(txn, max(finalizedVersion(txn), 5))
		forkHistory(txn, before, &fork{history: c.History, at: c.At})
	}

	endAuditMembership(txn, c.At, func(m *entity.Member) bool { return m.ID != c.Survivor })
	for _, m := range activeMembers(txn) {
		if m.ID != c.Survivor {
			markMemberRemoved(txn, m, c.At)
		}
	}
	if survivor.Standby {
		replace(txn, tableMembers, survivor, func(n *entity.Member) {
			n.Standby = false
			n.Demoted = false
		})
	}

	if since4(txn) {
		cluster := first[entity.Cluster](txn, tableCluster, indexID, "")
		return replace(txn, tableCluster, cluster, func(n *entity.Cluster) { n.TimesForced++ })
	}
	return accepted
}
