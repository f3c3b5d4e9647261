package state

import (
	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/directory"
	"cryptoserve/engine/record/stamp"
)

func init() {
	declare(tenantKind())
	declare(userKind())
	declare(deletedUserKind())
	declare(sessionKind())
	declare(invitationKind())
	declare(deviceKind())
	declare(policyKind())
	declare(approvalKind())
	declare(auditHoldKind())
}

func tenantKind() recordKind[directory.Tenant] {
	return recordKind[directory.Tenant]{
		number: 2, name: tableTenants, recovery: tenantRecovery(),
		id: func(r *directory.Tenant) []string { return []string{r.ID} },
		indexes: secondaryIndexes[directory.Tenant]{
			indexName: {unique: true, of: func(r *directory.Tenant) []string { return []string{r.Name} }},
		},
		display:        func(r *directory.Tenant) (string, string) { return "tenant", r.Name },
		owner:          func(r *directory.Tenant) (string, string) { return r.ID, "" },
		tenantDeletion: tenantDeletion{index: indexID},
		quota:          &quota{noun: "tenants"},
		deadline: &deadline[directory.Tenant]{
			at:         func(r *directory.Tenant) *int64 { return &r.DeleteAt },
			index:      indexID,
			candidates: func(t *TenantView, _ int64) []*directory.Tenant { return listOf(t.Record()) },
		},
		none: noCheck | noMaterial,
	}
}

func userKind() recordKind[directory.User] {
	return recordKind[directory.User]{
		number: 6, name: tableUsers, recovery: userRecovery(),
		id: func(r *directory.User) []string { return []string{r.ID} },
		indexes: secondaryIndexes[directory.User]{
			indexName: {unique: true, of: func(r *directory.User) []string { return []string{r.Tenant, r.Name} }},
			indexIdentity: {optional: true, unique: true, of: func(r *directory.User) []string {
				return []string{r.Issuer, r.Tenant, r.Subject}
			}},
			indexTime:       {of: func(r *directory.User) []string { return []string{r.Tenant, signedKey(r.CreatedAt)} }},
			indexPrivileged: {optional: true, of: privilegedKey},
			indexOperator:   {optional: true, of: func(r *directory.User) []string { return keyIf(r.Has(directory.Operator), r.ID) }},
			indexLocal:      {optional: true, of: localNameKey},
		},
		display: func(r *directory.User) (string, string) { return "user", r.Name },
		owner:   func(r *directory.User) (string, string) { return r.Tenant, "" },
		tenantDeletion: tenantDeletion{cascade: func(txn *memdb.Txn, tenant string) {
			for _, r := range all[directory.User](txn, tableUsers, indexName+"_prefix", tenant) {
				dropUser(txn, r)
			}
		}},
		quota: &quota{noun: "users"},
		check: func(c *consistencyChecker, r *directory.User) {
			c.requireTenant(r.Tenant, "user "+r.ID)
		},
		none: noMaterial | noDeadline,
	}
}

func deletedUserKind() recordKind[directory.DeletedUser] {
	return recordKind[directory.DeletedUser]{
		number: 42, name: tableDeletedUsers, recovery: deletedUserRecovery(),
		id: func(r *directory.DeletedUser) []string { return []string{r.Tenant, r.ID} },
		indexes: secondaryIndexes[directory.DeletedUser]{
			indexOwner: {of: func(r *directory.DeletedUser) []string { return []string{r.ID} }},
		},
		display:        func(r *directory.DeletedUser) (string, string) { return "deleted user", r.Name },
		owner:          func(r *directory.DeletedUser) (string, string) { return r.Tenant, "" },
		tenantDeletion: tenantDeletion{index: indexID},
		check: func(c *consistencyChecker, r *directory.DeletedUser) {
			c.requireTenant(r.Tenant, "deleted user "+r.ID)
		},
		none: noQuota | noMaterial | noDeadline, // rememberUser limits their number
	}
}

func sessionKind() recordKind[directory.Session] {
	return recordKind[directory.Session]{
		number: 7, name: tableSessions,
		recovery: signInRecovery(tableSessions, func(r *directory.Session) *stamp.Set { return &r.Stamps }),
		id:       func(r *directory.Session) []string { return []string{string(r.Hash[:])} },
		indexes: secondaryIndexes[directory.Session]{
			indexOwner: {of: func(r *directory.Session) []string { return []string{r.User} }},
		},
		display:        func(r *directory.Session) (string, string) { return "session of user", r.User },
		owner:          func(r *directory.Session) (string, string) { return r.Tenant, "" },
		tenantDeletion: tenantDeletion{with: tableUsers},
		check: func(c *consistencyChecker, r *directory.Session) {
			c.checkUser(r.Tenant, r.User, "a session")
		},
		none: noQuota | noMaterial | noDeadline,
	}
}

func invitationKind() recordKind[directory.Invitation] {
	return recordKind[directory.Invitation]{
		number: 13, name: tableInvitations,
		recovery: signInRecovery(tableInvitations, func(r *directory.Invitation) *stamp.Set { return &r.Stamps }),
		id:       func(r *directory.Invitation) []string { return []string{r.Tenant, r.ID} },
		indexes: secondaryIndexes[directory.Invitation]{
			indexOwner: {optional: true, of: func(r *directory.Invitation) []string { return []string{r.CreatedBy} }},
			indexCode: {unique: true, of: func(r *directory.Invitation) []string {
				return []string{string(r.Hash[:])}
			}},
		},
		display:        func(r *directory.Invitation) (string, string) { return "invitation", r.ID },
		owner:          func(r *directory.Invitation) (string, string) { return r.Tenant, r.CreatedBy },
		tenantDeletion: tenantDeletion{index: indexID},
		check: func(c *consistencyChecker, r *directory.Invitation) {
			c.requireTenant(r.Tenant, "invitation "+r.ID)
		},
		none: noQuota | noMaterial | noDeadline,
	}
}

// deviceKind declares device logins. One has no tenant until a user approves or denies it.
func deviceKind() recordKind[directory.Device] {
	return recordKind[directory.Device]{
		number: 14, name: tableDevices, recovery: recovery[directory.Device]{class: classEphemeral},
		id: func(r *directory.Device) []string { return []string{string(r.Hash[:])} },
		indexes: secondaryIndexes[directory.Device]{
			indexCode:  {unique: true, of: func(r *directory.Device) []string { return []string{r.UserCode} }},
			indexOwner: {optional: true, of: func(r *directory.Device) []string { return []string{r.User} }},
			indexTime:  {of: func(r *directory.Device) []string { return []string{signedKey(r.ExpiresAt)} }},
		},
		display: func(r *directory.Device) (string, string) { return "device login from", r.Source },
		owner:   func(r *directory.Device) (string, string) { return r.Tenant, "" },
		tenantDeletion: tenantDeletion{cascade: func(txn *memdb.Txn, tenant string) {
			dropWhere(txn, tableDevices, func(r *directory.Device) bool { return r.Tenant == tenant }, indexID)
		}},
		check: func(c *consistencyChecker, r *directory.Device) {
			if r.User != "" {
				c.checkUser(r.Tenant, r.User, "a device login")
			}
		},
		// pickEviction limits pending logins.
		none: noQuota | noMaterial | noDeadline,
	}
}

func policyKind() recordKind[directory.Policy] {
	return recordKind[directory.Policy]{
		number: 15, name: tablePolicies, recovery: policyRecovery(),
		id:             func(r *directory.Policy) []string { return []string{r.Tenant, r.Name} },
		display:        func(r *directory.Policy) (string, string) { return "policy", r.Name },
		owner:          func(r *directory.Policy) (string, string) { return r.Tenant, "" },
		tenantDeletion: tenantDeletion{index: indexID},
		check: func(c *consistencyChecker, r *directory.Policy) {
			c.requireTenant(r.Tenant, "policy "+r.Name)
		},
		none: noQuota | noMaterial | noDeadline,
	}
}

func approvalKind() recordKind[directory.Approval] {
	return recordKind[directory.Approval]{
		number: 17, name: tableApprovals, recovery: approvalRecovery(),
		id: func(r *directory.Approval) []string { return []string{r.Tenant, r.ID} },
		indexes: secondaryIndexes[directory.Approval]{
			indexPending: {optional: true, of: func(r *directory.Approval) []string {
				return keyIf(r.State == directory.ApprovalPending, r.Tenant)
			}},
		},
		display:        func(r *directory.Approval) (string, string) { return "approval request", r.ID },
		owner:          func(r *directory.Approval) (string, string) { return r.Tenant, r.Requester },
		tenantDeletion: tenantDeletion{index: indexID},
		check: func(c *consistencyChecker, r *directory.Approval) {
			c.requireTenant(r.Tenant, "approval "+r.ID)
		},
		none: noQuota | noMaterial | noDeadline,
	}
}

func auditHoldKind() recordKind[directory.AuditHold] {
	return recordKind[directory.AuditHold]{
		number: 27, name: tableAuditHolds, recovery: auditHoldRecovery(),
		id: func(r *directory.AuditHold) []string { return []string{r.ID} },
		indexes: secondaryIndexes[directory.AuditHold]{
			indexName: {unique: true, of: func(r *directory.AuditHold) []string { return []string{r.Tenant, r.Name} }},
		},
		display:        func(r *directory.AuditHold) (string, string) { return "legal hold", r.Name },
		owner:          func(r *directory.AuditHold) (string, string) { return r.Tenant, r.By },
		tenantDeletion: tenantDeletion{index: indexName},
		none:           noQuota | noCheck | noMaterial | noDeadline,
	}
}
