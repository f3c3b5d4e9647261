package state

import (
	"slices"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

var (
	issuerNotFound = rejection(fault.NotFound, "the issuer does not exist")
	issuerInvalid  = rejection(fault.Malformed, "the issuer is not valid")
	audienceInUse  = rejection(fault.Conflict, "the audience is already in use for this issuer")
	issuerKeyInUse = rejection(fault.Conflict, "issuers with the same audience could share a key")
)

func issuerOf(txn *memdb.Txn, tenant, id string) *entity.WorkloadIssuer {
	return first[entity.WorkloadIssuer](txn, tableIssuers, indexID, tenant, id)
}

// conflictingIssuers returns the other records with the same issuer and audience that cannot coexist with i.
func conflictingIssuers(txn *memdb.Txn, i *entity.WorkloadIssuer) []*entity.WorkloadIssuer {
	view := &View{txn: txn}
	return slices.DeleteFunc(view.IssuersFor(i.Issuer, i.Audience), func(other *entity.WorkloadIssuer) bool {
		sameRecord := other.Tenant == i.Tenant && other.ID == i.ID
		if sameRecord {
			return true
		}
		return view.Cluster().Since6() && !i.Conflicts(other)
	})
}

func createIssuer(txn *memdb.Txn, c command.CreateIssuer) command.Outcome {
	i := c.Issuer
	namesValid := validKey(i.ID) && validKey(i.Name) && validKey(i.Issuer) && validKey(i.Audience)
	switch {
	case !namesValid || len(i.Keys) > entity.IssuerKeysMax:
		return issuerInvalid
	case first[entity.Tenant](txn, tableTenants, indexID, i.Tenant) == nil:
		return tenantNotFound
	case issuerOf(txn, i.Tenant, i.ID) != nil,
		first[entity.WorkloadIssuer](txn, tableIssuers, indexName, i.Tenant, i.Name) != nil:
		return rejection(fault.Conflict, "an issuer with this name already exists")
	}

	if others := conflictingIssuers(txn, &i); len(others) > 0 {
		if others[0].Tenant == i.Tenant && (&View{txn: txn}).Cluster().Since6() {
			return issuerKeyInUse
		}
		return audienceInUse
	}
	if out := checkQuota(txn, tableIssuers, i.Tenant, ""); out.Refused != 0 {
		return out
	}

	if since9(txn) && markedDeleted(txn, i.Tenant, entity.DeletedName(entity.DeletedIssuer, i.Name)) {
		i.Withdrawn = []string{entity.AllTrustWithdrawn} // a manifest may still have the keys of its predecessor
	}

	put(txn, tableIssuers, &i)
	return accepted
}

func setIssuerKeys(txn *memdb.Txn, c command.SetIssuerKeys) command.Outcome {
	i := issuerOf(txn, c.Tenant, c.Issuer)
	switch {
	case i == nil:
		return issuerNotFound
	case len(c.Keys) > entity.IssuerKeysMax:
		return issuerInvalid
	}

	next := *i
	next.Keys = c.Keys
	next.KeysRevoked = false
	next.UpdatedBy = c.By
	next.UpdatedAt = c.At
	if len(conflictingIssuers(txn, &next)) > 0 {
		return issuerKeyInUse
	}

	if since9(txn) {
		next.Withdrawn = i.Withdrawing(&next)
	}

	put(txn, tableIssuers, &next)
	return accepted
}

func deleteIssuer(txn *memdb.Txn, c command.DeleteIssuer) command.Outcome {
	i := issuerOf(txn, c.Tenant, c.Issuer)
	if i == nil {
		return issuerNotFound
	}

	dropAll(txn, tableBindings, indexIssuer, i.Tenant, i.ID)
	drop(txn, tableIssuers, i)
	return accepted
}

func createBinding(txn *memdb.Txn, c command.CreateBinding) command.Outcome {
	b := c.Binding
	restrictsSubject := b.Subject != "" && b.Subject != "*"
	switch {
	case !validKey(b.ID) || !restrictsSubject || len(b.Claims) > entity.ClaimsMax,
		first[entity.WorkloadBinding](txn, tableBindings, indexID, b.Tenant, b.ID) != nil:
		return rejection(fault.Malformed, "the binding is not valid")
	case applicationOf(txn, b.Tenant, b.Application) == nil:
		return applicationNotFound
	case certificateOnly(txn, applicationOf(txn, b.Tenant, b.Application)):
		return bypassesCertificate
	case issuerOf(txn, b.Tenant, b.Issuer) == nil:
		return issuerNotFound
	case len(all[entity.WorkloadBinding](txn, tableBindings, indexOwner, b.Tenant, b.Application)) >=
		entity.BindingsMax:
		return rejection(fault.Conflict, "the application has too many bindings")
	}

	tenant := (&View{txn: txn}).Tenant(b.Tenant)
	for _, other := range tenant.OverlapCandidates(&b) {
		switch {
		case b.Conflicts(other, tenant):
			return rejection(fault.Conflict, "the binding overlaps a binding of another application")
		case other.Application == b.Application && other.Subject == b.Subject && slices.Equal(other.Claims, b.Claims):
			return rejection(fault.Conflict, "the binding already exists")
		}
	}

	if out := checkQuota(txn, tableBindings, b.Tenant, b.CreatedBy); out.Refused != 0 {
		return out
	}

	put(txn, tableBindings, &b)
	return accepted
}

func deleteBinding(txn *memdb.Txn, c command.DeleteBinding) command.Outcome {
	b := first[entity.WorkloadBinding](txn, tableBindings, indexID, c.Tenant, c.Binding)
	if b == nil {
		return rejection(fault.NotFound, "the binding does not exist")
	}

	drop(txn, tableBindings, b)
	return accepted
}

// dropBindings deletes an application's workload bindings.
func dropBindings(txn *memdb.Txn, a *entity.Application) {
	dropAll(txn, tableBindings, indexOwner, a.Tenant, a.ID)
}
