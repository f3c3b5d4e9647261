package state

import (
	"iter"
	"slices"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

var (
	issuerNotFound = rejection(fault.NotFound, "the issuer does not exist")
	issuerInvalid  = rejection(fault.Malformed, "the issuer is not valid")
)

// IssuerFor returns the record that trusts an issuer for an audience, in any tenant, or nil.
func (v *View) IssuerFor(issuer, audience string) *entity.WorkloadIssuer {
	if !validKey(issuer) || !validKey(audience) {
		return nil
	}
	return first[entity.WorkloadIssuer](v.txn, tableIssuers, indexIssuer, issuer, audience)
}

// IssuersOf iterates over the records that trust an issuer, in all tenants, in order of audience.
func (v *View) IssuersOf(issuer string) iter.Seq[*entity.WorkloadIssuer] {
	return scan[entity.WorkloadIssuer](v.txn, tableIssuers, indexIssuer, entity.Span{}, issuer)
}

// Issuer returns one of the tenant's trusted issuers by ID, or nil.
func (t *TenantView) Issuer(id string) *entity.WorkloadIssuer {
	return issuerOf(t.view.txn, t.id, id)
}

// IssuerNamed returns one of the tenant's trusted issuers by name, or nil.
func (t *TenantView) IssuerNamed(name string) *entity.WorkloadIssuer {
	return first[entity.WorkloadIssuer](t.view.txn, tableIssuers, indexName, t.id, name)
}

// IssuersIn iterates over the tenant's trusted issuers in order of name.
func (t *TenantView) IssuersIn(s entity.Span) iter.Seq[*entity.WorkloadIssuer] {
	return scan[entity.WorkloadIssuer](t.view.txn, tableIssuers, indexName, s, t.id)
}

// Binding returns one of the tenant's workload bindings, or nil.
func (t *TenantView) Binding(id string) *entity.WorkloadBinding {
	return first[entity.WorkloadBinding](t.view.txn, tableBindings, indexID, t.id, id)
}

// ApplicationBindings returns an application's workload bindings in order of ID.
func (t *TenantView) ApplicationBindings(application string) []*entity.WorkloadBinding {
	return all[entity.WorkloadBinding](t.view.txn, tableBindings, indexOwner, t.id, application)
}

// IssuerBindings returns the workload bindings of a trusted issuer in order of ID.
func (t *TenantView) IssuerBindings(issuer string) []*entity.WorkloadBinding {
	return all[entity.WorkloadBinding](t.view.txn, tableBindings, indexIssuer, t.id, issuer)
}

func issuerOf(txn *memdb.Txn, tenant, id string) *entity.WorkloadIssuer {
	return first[entity.WorkloadIssuer](txn, tableIssuers, indexID, tenant, id)
}

func createIssuer(txn *memdb.Txn, c command.CreateIssuer) command.Outcome {
	i := c.Issuer
	switch {
	case !validKey(i.ID) || !validKey(i.Name) || !validKey(i.Issuer) || !validKey(i.Audience),
		len(i.Keys) > entity.IssuerKeysMax:
		return issuerInvalid
	case first[entity.Tenant](txn, tableTenants, indexID, i.Tenant) == nil:
		return tenantNotFound
	case issuerOf(txn, i.Tenant, i.ID) != nil,
		first[entity.WorkloadIssuer](txn, tableIssuers, indexName, i.Tenant, i.Name) != nil:
		return rejection(fault.Conflict, "an issuer with this name already exists")
	case first[entity.WorkloadIssuer](txn, tableIssuers, indexIssuer, i.Issuer, i.Audience) != nil:
		return rejection(fault.Conflict, "the audience is already in use for this issuer")
	}
	if out := checkQuota(txn, tableIssuers, i.Tenant, ""); out.Refused != 0 {
		return out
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
	return replace(txn, tableIssuers, i, func(n *entity.WorkloadIssuer) {
		n.Keys, n.KeysRevoked, n.UpdatedBy, n.UpdatedAt = c.Keys, false, c.By, c.At
	})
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
	switch {
	case !validKey(b.ID) || b.Subject == "" || b.Subject == "*" || len(b.Claims) > entity.ClaimsMax,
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
	// An overlap would make the tokens of the other application ambiguous, and so lock its workloads out.
	for _, other := range mayOverlap(txn, &b) {
		switch {
		case other.Application != b.Application && other.Overlaps(&b):
			return rejection(fault.Conflict, "the binding overlaps a binding of another application")
		case other.Subject == b.Subject && slices.Equal(other.Claims, b.Claims):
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
