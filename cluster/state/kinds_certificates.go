package state

import (
	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/record/stamp"
)

func init() { declare(certificateKind()) }

// certificateKind declares stored certificates. Like grants, they stay with the name of a context that is set aside.
func certificateKind() recordKind[keys.Certificate] {
	return recordKind[keys.Certificate]{
		number:   45,
		name:     tableCertificates,
		recovery: certificateRecovery(),
		id:       func(r *keys.Certificate) []string { return []string{r.Tenant, r.ID} },
		indexes: secondaryIndexes[keys.Certificate]{
			indexContext: {unique: true, of: func(r *keys.Certificate) []string {
				return []string{r.Tenant, r.Context, r.ID}
			}},
			indexPublicKey: {of: func(r *keys.Certificate) []string { return []string{r.Tenant, r.Context, r.KeySum} }},
		},
		display:        func(r *keys.Certificate) (string, string) { return "certificate", r.ID },
		owner:          func(r *keys.Certificate) (string, string) { return r.Tenant, r.CreatedBy },
		tenantDeletion: tenantDeletion{index: indexID},
		quota: &quota{count: func(txn *memdb.Txn, table string, record any, by int) {
			r := record.(*keys.Certificate)
			addToCounts(txn, table, r.Tenant, r.CreatedBy, by)
		}},
		check: func(c *consistencyChecker, r *keys.Certificate) {
			c.checkValid(r.Validate())
			if c.requireTenant(r.Tenant, "certificate "+r.ID).Context(r.Context) == nil {
				c.problem("certificate %s belongs to context %s, which does not exist", r.ID, r.Context)
			}
		},
		none: noMaterial | noDeadline,
	}
}

func certificateRecovery() recovery[keys.Certificate] {
	return recovery[keys.Certificate]{
		class:  classAccess,
		stamps: func(r *keys.Certificate) *stamp.Set { return &r.Stamps },
	}
}

func certifiedKey(v *keys.Version) []string {
	return keyIf(v.MayCountAsCertified() || v.MayResumeSigning(), v.Tenant)
}
