package state

import (
	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

var (
	tenantNotFound = rejection(fault.NotFound, "the tenant does not exist")
	sessionInvalid = unauthenticated("session", "the session has ended, or the user's rights have changed")
)

func createTenant(txn *memdb.Txn, c command.CreateTenant) command.Outcome {
	t := c.Tenant
	validSettings := func() bool { return t.Settings == nil || t.Settings.Validate() == nil }
	switch {
	case !validKey(t.ID) || !validKey(t.Name):
		return rejection(fault.Malformed, "the tenant has no valid id or name")
	case !validStatus(t.Status):
		return rejection(fault.Malformed, "the tenant has an unknown status")
	case t.DeleteAt != 0 || !validSettings():
		return rejection(fault.Malformed, "the tenant begins with its deletion, or with settings that are not valid")
	case first[entity.Tenant](txn, tableTenants, indexID, t.ID) != nil:
		return rejection(fault.Conflict, "a tenant with this id exists already")
	case first[entity.Tenant](txn, tableTenants, indexName, t.Name) != nil:
		return rejection(fault.Conflict, "a tenant with this name exists already")
	}
	if out := checkQuota(txn, tableTenants, "", ""); out.Refused != 0 {
		return out
	}

	put(txn, tableTenants, &t)
	return accepted
}

func setTenantStatus(txn *memdb.Txn, c command.SetTenantStatus) command.Outcome {
	t := first[entity.Tenant](txn, tableTenants, indexID, c.Tenant)
	switch {
	case t == nil:
		return tenantNotFound
	case !validStatus(c.Status):
		return rejection(fault.Malformed, "the tenant's status is unknown")
	case t.DeleteAt != 0 && c.Status == entity.Enabled:
		return rejection(fault.Conflict, "the tenant waits for its deletion: cancel that first")
	}

	next := *t
	next.Status = c.Status
	put(txn, tableTenants, &next)
	withdrawIfDisabled(txn, &next)
	return accepted
}

func scheduleTenantDeletion(txn *memdb.Txn, c command.ScheduleTenantDeletion) command.Outcome {
	t := first[entity.Tenant](txn, tableTenants, indexID, c.Tenant)
	switch {
	case t == nil:
		return tenantNotFound
	case c.Cancel == (t.DeleteAt == 0):
		return rejection(fault.Conflict, "the tenant's deletion is already as asked")
	case !validWait(c.At, c.Wait):
		return rejection(fault.Malformed, "the deletion has no valid time")
	}

	next := *t
	next.Status = entity.Disabled
	next.DeleteAt = 0
	if !c.Cancel {
		next.DeleteAt = c.At + c.Wait
	}
	put(txn, tableTenants, &next)
	withdrawIfDisabled(txn, &next)
	return accepted
}

// deleteTenant deletes a tenant and all its records. The numbers of its imported master keys are never reused, because
// they appear in HSM object labels.
func deleteTenant(txn *memdb.Txn, c command.DeleteTenant) command.Outcome {
	t := first[entity.Tenant](txn, tableTenants, indexID, c.Tenant)
	switch {
	case t == nil:
		return tenantNotFound
	case t.DeleteAt == 0 || c.At < t.DeleteAt:
		return rejection(fault.Conflict, "the tenant is not due to be deleted")
	}

	versions := all[keys.Version](txn, tableVersions, indexContext+"_prefix", t.ID)
	dropTenant(txn, t)
	scheduleKeyDeletions(txn, versions...)
	markDeleted(txn, t.ID, "", c.At)
	return accepted
}

// tenantDeletion says what happens to the records of a table when their tenant is deleted. Exactly one field is set.
type tenantDeletion struct {
	// index names an index whose keys start with the tenant ID. The records are dropped without side effects.
	index string
	// cascade deletes the records if that has side effects, or if no index finds them. Cascades run first, in table
	// order, so they can still read the records that are dropped by index.
	cascade func(txn *memdb.Txn, tenant string)
	// with names the table whose cascade deletes the records.
	with string
	// kept is the reason why the records outlive their tenant.
	kept string
}

// dropTenant deletes a tenant's records as their kinds declare, and then the tenant.
func dropTenant(txn *memdb.Txn, tenant *entity.Tenant) {
	for _, t := range tables {
		if cascade := t.tenantDeletion.cascade; cascade != nil {
			cascade(txn, tenant.ID)
		}
	}

	for _, t := range tables {
		if index := t.tenantDeletion.index; index != "" && t.name != tableTenants {
			dropAll(txn, t.name, index+"_prefix", tenant.ID)
		}
	}

	drop(txn, tableTenants, tenant)
}

func changeSettings(txn *memdb.Txn, c command.ChangeSettings) command.Outcome {
	t := first[entity.Tenant](txn, tableTenants, indexID, c.Tenant)
	switch {
	case t == nil:
		return tenantNotFound
	case c.Settings.Validate() != nil, c.Settings.Approvers(entity.ActionEnrollKMIPClient) > 0 && !since5(txn):
		return rejection(fault.Malformed, "the settings are not valid")
	case c.Settings.ResidentKeyLimit != 0 && !since4(txn):
		return rejection(fault.Conflict, "a resident key limit requires cluster protocol version 4")
	case c.Settings.OperatorAuditScope != "" && !since4(txn):
		return rejection(fault.Conflict, "an operator audit scope requires cluster protocol version 4")
	case c.Settings.ForbidTransitFormat && !since4(txn):
		return rejection(fault.Conflict, "forbidding the transit format requires cluster protocol version 4")
	case c.Settings.Revision != t.EffectiveSettings().Revision+1:
		return rejection(fault.Conflict, "the settings were changed in between: read them again")
	}

	for _, u := range usersLosingConsent(txn, t, &c.Settings) {
		revokeSessions(txn, u.ID, [32]byte{})
		if since10(txn) {
			endRegistrations(txn, u)
			revokeAllPending(txn, u)
		}
	}

	return replace(txn, tableTenants, t, func(n *entity.Tenant) {
		n.Settings = &c.Settings
		if since10(txn) && withdrawsConsent(t, &c.Settings) {
			n.ConsentEnded = newStamp(txn)
		}
	})
}

// usersLosingConsent returns all of a tenant's federated users if its next settings withdraw the consent to any provider,
// because the session of a device login names no provider.
func usersLosingConsent(txn *memdb.Txn, t *entity.Tenant, next *entity.Settings) (users []*entity.User) {
	if !withdrawsConsent(t, next) {
		return nil
	}

	for _, u := range all[entity.User](txn, tableUsers, indexName+"_prefix", t.ID) {
		if needsConsent(u) {
			users = append(users, u)
		}
	}
	return users
}

func withdrawsConsent(t *entity.Tenant, next *entity.Settings) bool {
	return len(without(t.EffectiveSettings().AllowedProviders, next.AllowedProviders)) > 0
}

// needsConsent reports whether a user's login can depend on the tenant's consent to a provider. An owner's never does.
func needsConsent(u *entity.User) bool { return u.Issuer != "" && !u.Has(entity.Owner) }
