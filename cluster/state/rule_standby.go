package state

import (
	"slices"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

var (
	standbyNeedsVersion4 = rejection(fault.Conflict, "a standby requires cluster protocol version 4")
	onlyStandbysRemain   = rejection(fault.Conflict, "only standbys would remain")
)

// setStandby changes the role of active members. A member that already has the role is left as it is.
func setStandby(txn *memdb.Txn, c command.SetStandby) command.Outcome {
	for _, id := range c.Members {
		if !isActiveMember(txn, id) {
			return memberNotFound
		}
	}
	if c.Standby && !primaryRemains(txn, c.Members...) {
		return onlyStandbysRemain
	}

	changes := func(m *entity.Member) bool { return m.Standby != c.Standby && slices.Contains(c.Members, m.ID) }
	if slices.ContainsFunc(activeMembers(txn), changes) {
		endAuditMembership(txn, c.At, nil)
	}

	for _, id := range c.Members {
		if m := first[entity.Member](txn, tableMembers, indexID, id); changes(m) {
			replace(txn, tableMembers, m, func(n *entity.Member) {
				n.Standby = c.Standby
				n.Demoted = c.Standby
			})
		}
	}
	return accepted
}

// primaryRemains reports whether an active member other than the given ones is not a standby.
func primaryRemains(txn *memdb.Txn, without ...string) bool {
	return slices.ContainsFunc(activeMembers(txn), func(m *entity.Member) bool {
		return !m.Standby && !slices.Contains(without, m.ID)
	})
}
