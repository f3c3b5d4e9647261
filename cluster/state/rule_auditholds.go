package state

import (
	"fmt"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

func setAuditHold(txn *memdb.Txn, c command.SetAuditHold) command.Outcome {
	h := c.Hold
	switch {
	case h.Validate() != nil || !validKey(h.ID) || !validKey(h.Tenant):
		return rejection(fault.Malformed, "the hold is not valid")
	case first[entity.Tenant](txn, tableTenants, indexID, h.Tenant) == nil:
		return tenantNotFound
	case first[entity.AuditHold](txn, tableAuditHolds, indexID, h.ID) != nil,
		first[entity.AuditHold](txn, tableAuditHolds, indexName, h.Tenant, h.Name) != nil:
		return rejection(fault.Conflict, "there is a hold of this name: take another name")
	case len(all[entity.AuditHold](txn, tableAuditHolds, indexName+"_prefix", h.Tenant)) >= entity.AuditHoldsMax:
		return rejection(fault.Conflict, fmt.Sprintf("the tenant has %d holds, as many as it can have: release those that nobody needs", entity.AuditHoldsMax))
	}

	put(txn, tableAuditHolds, &h)
	return accepted
}

func releaseAuditHold(txn *memdb.Txn, c command.ReleaseAuditHold) command.Outcome {
	h := first[entity.AuditHold](txn, tableAuditHolds, indexID, c.ID)
	if h == nil {
		return rejection(fault.NotFound, "there is no such hold")
	}

	drop(txn, tableAuditHolds, h)
	return accepted
}
