package state

import (
	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

// checkEnrollment rejects a change to an application that has the effect of an enrollment in an existing KMIP store, if
// the tenant requires approval for that. Only EnrollKMIPClient can be approved. old is nil for a new application.
func checkEnrollment(txn *memdb.Txn, old, next *entity.Application) command.Outcome {
	settings := first[entity.Tenant](txn, tableTenants, indexID, next.Tenant).EffectiveSettings()
	if settings.Approvers(entity.ActionEnrollKMIPClient) == 0 {
		return accepted
	}

	isKMIPStore := func(name string) bool {
		store := secretStoreOf(txn, next.Tenant, name)
		return store != nil && store.KMIP
	}
	if next.Enrolls(old, isKMIPStore) {
		return rejection(fault.Forbidden, "access to an existing KMIP store needs an approved enrollment")
	}
	return accepted
}

// updateApplication is replace for a change that checkEnrollment must allow.
func updateApplication(txn *memdb.Txn, a *entity.Application, how func(*entity.Application)) command.Outcome {
	next := *a
	how(&next)
	if out := checkEnrollment(txn, a, &next); out.Refused != 0 {
		return out
	}

	put(txn, tableApplications, &next)
	return accepted
}
