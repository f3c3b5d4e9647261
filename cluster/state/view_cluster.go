package state

import "cryptoserve/engine/record/entity"

// AuditHolds returns the legal holds of all tenants, sorted by ID.
func (v *View) AuditHolds() []*entity.AuditHold {
	return all[entity.AuditHold](v.txn, tableAuditHolds, indexID)
}

// AuditLogs returns the audit log records of all nodes, including removed nodes.
func (v *View) AuditLogs() []*entity.AuditLog {
	return all[entity.AuditLog](v.txn, tableAuditLogs, indexID)
}

// AuditLog returns the record of the audit log with the given origin, or nil.
func (v *View) AuditLog(origin string) *entity.AuditLog {
	return first[entity.AuditLog](v.txn, tableAuditLogs, indexID, origin)
}

// AuditMemberships returns the cluster's memberships, oldest first. The last one is the current membership.
func (v *View) AuditMemberships() []*entity.AuditMembership {
	return append(pastAuditMemberships(v.txn), auditMembershipOf(v.txn, activeMembers(v.txn), nil))
}

// ClusterSettings returns the cluster settings, or nil if they were never set.
func (v *View) ClusterSettings() *entity.ClusterSettings { return clusterSettingsOf(v.txn) }

// SettingsRequest returns the latest undecided request to change the cluster settings, or nil. It may have expired.
func (v *View) SettingsRequest() *entity.SettingsRequest { return settingsRequestOf(v.txn) }
