package state

import (
	"iter"

	"cryptoserve/engine/record/entity"
)

// IssuersFor returns the records that trust an issuer for an audience. They all belong to one tenant.
func (v *View) IssuersFor(issuer, audience string) []*entity.WorkloadIssuer {
	if !validKey(issuer) || !validKey(audience) {
		return nil
	}
	return all[entity.WorkloadIssuer](v.txn, tableIssuers, indexIssuer, issuer, audience)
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
