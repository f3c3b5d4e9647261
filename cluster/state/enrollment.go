package state

import (
	"bytes"
	"slices"

	"github.com/hashicorp/go-memdb"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/directory"
)

// checkEnrollment rejects a change to an application that has the effect of an enrollment in an existing KMIP store, if
// the tenant requires approval for that. Only EnrollKMIPClient can be approved. old is nil for a new application.
//
// The KMIP port accepts only an application's certificate, and no other port serves KMIP objects. Its other credentials
// therefore do not matter.
func checkEnrollment(txn *memdb.Txn, old, next *directory.Application) command.Outcome {
	if first[directory.Tenant](txn, tableTenants, indexID, next.Tenant).EffectiveSettings().Approvers(directory.ActionEnrollKMIPClient) == 0 {
		return accepted
	}
	newHolder := old == nil || len(next.Certificate) > 0 && !bytes.Equal(old.Certificate, next.Certificate) ||
		old.Status != directory.Enabled && next.Status == directory.Enabled
	gains := func(g directory.SecretGrant) bool {
		if store := secretStoreOf(txn, next.Tenant, g.Store); store == nil || !store.KMIP {
			return false
		}
		return newHolder || !slices.ContainsFunc(old.SecretGrants, func(had directory.SecretGrant) bool {
			return had.Store == g.Store && had.Path == g.Path && (had.Read || !g.Read) && (had.Write || !g.Write)
		})
	}
	if slices.ContainsFunc(next.SecretGrants, gains) {
		return rejection(fault.Forbidden, "access to an existing KMIP store needs an approved enrollment")
	}
	return accepted
}

// updateApplication is replace for a change that checkEnrollment must allow.
func updateApplication(txn *memdb.Txn, a *directory.Application, how func(*directory.Application)) command.Outcome {
	next := *a
	how(&next)
	if out := checkEnrollment(txn, a, &next); out.Refused != 0 {
		return out
	}
	put(txn, tableApplications, &next)
	return accepted
}
