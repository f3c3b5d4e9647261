package state

import (
	"iter"
	"slices"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/record/stamp"
)

func init() {
	declare(applicationKind())
	declare(refreshKind())
	declare(revokedTokenKind())
	declare(issuerKind())
	declare(bindingKind())
	declare(tokenKind())
}

func applicationKind() recordKind[entity.Application] {
	return recordKind[entity.Application]{
		number:   5,
		name:     tableApplications,
		recovery: applicationRecovery(),
		id:       func(r *entity.Application) []string { return []string{r.ID} },
		indexes: secondaryIndexes[entity.Application]{
			indexTenant: {of: func(r *entity.Application) []string { return []string{r.Tenant} }},
			indexOwner: {optional: true, unique: true, of: func(r *entity.Application) []string {
				return []string{r.CreatedBy, r.Tenant, r.Name, r.Environment}
			}},
			indexCertificate: {optional: true, unique: true, of: func(r *entity.Application) []string {
				return []string{string(r.Certificate)}
			}},
		},
		display: func(r *entity.Application) (string, string) { return "application", r.Name + " (" + r.ID + ")" },
		owner:   func(r *entity.Application) (string, string) { return r.Tenant, r.CreatedBy },
		tenantDeletion: tenantDeletion{cascade: func(txn *memdb.Txn, tenant string) {
			for _, r := range all[entity.Application](txn, tableApplications, indexTenant, tenant) {
				dropApplication(txn, r)
			}
		}},
		quota:    &quota{noun: "applications"},
		check:    checkApplicationReferences,
		material: applicationMaterial(),
		none:     noDeadline,
	}
}

func checkApplicationReferences(c *consistencyChecker, r *entity.Application) {
	t := c.requireTenant(r.Tenant, "application "+r.ID)

	for _, g := range r.Grants {
		if t.Context(g.Context) == nil {
			c.problem("application %s is granted context %s, which does not exist", r.ID, g.Context)
		}
	}

	for _, g := range r.SigningGrants {
		if t.Context(g.Context) == nil {
			c.problem("application %s is granted context %s, which does not exist", r.ID, g.Context)
		}
	}
}

func refreshKind() recordKind[entity.RefreshFamily] {
	return recordKind[entity.RefreshFamily]{
		number:   8,
		name:     tableRefresh,
		recovery: signInRecovery(func(r *entity.RefreshFamily) *stamp.Set { return &r.Stamps }),
		id:       func(r *entity.RefreshFamily) []string { return []string{r.ID} },
		indexes: secondaryIndexes[entity.RefreshFamily]{
			indexOwner: {of: func(r *entity.RefreshFamily) []string { return []string{r.Application} }},
		},
		display:        func(r *entity.RefreshFamily) (string, string) { return "refresh token family", r.ID },
		owner:          func(r *entity.RefreshFamily) (string, string) { return r.Tenant, "" },
		tenantDeletion: tenantDeletion{with: tableApplications},
		check: func(c *consistencyChecker, r *entity.RefreshFamily) {
			if a := c.view.Application(r.Application); a == nil || a.Tenant != r.Tenant {
				c.problem("refresh token family %s belongs to application %s, which does not exist", r.ID, r.Application)
			}
		},
		material: &keyMaterial[entity.RefreshFamily]{
			needs: func(r *entity.RefreshFamily, count needCounter) {
				if !r.Revoked {
					count.one(1, keys.NeedRefresh)
				}
			},
			// The record holds no key, but its tokens depend on the first master key.
			none: noInventory | noKeysUnder | noReseal,
		},
		none: noQuota | noDeadline,
	}
}

func revokedTokenKind() recordKind[entity.RevokedToken] {
	return recordKind[entity.RevokedToken]{
		number:   23,
		name:     tableRevoked,
		recovery: recovery[entity.RevokedToken]{class: classTombstone},
		id:       func(r *entity.RevokedToken) []string { return []string{string(r.Token[:])} },
		indexes: secondaryIndexes[entity.RevokedToken]{
			indexOwner: {of: func(r *entity.RevokedToken) []string { return []string{r.Application} }},
		},
		display: func(r *entity.RevokedToken) (string, string) {
			return "revoked token of application", r.Application
		},
		owner:          func(r *entity.RevokedToken) (string, string) { return r.Tenant, "" },
		tenantDeletion: tenantDeletion{with: tableApplications},
		none:           noQuota | noCheck | noMaterial | noDeadline,
	}
}

func issuerKind() recordKind[entity.WorkloadIssuer] {
	return recordKind[entity.WorkloadIssuer]{
		number:   33,
		name:     tableIssuers,
		recovery: issuerRecovery(),
		id:       func(r *entity.WorkloadIssuer) []string { return []string{r.Tenant, r.ID} },
		indexes: secondaryIndexes[entity.WorkloadIssuer]{
			indexName: {unique: true, of: func(r *entity.WorkloadIssuer) []string {
				return []string{r.Tenant, r.Name}
			}},
			indexIssuer: {of: func(r *entity.WorkloadIssuer) []string {
				return []string{r.Issuer, r.Audience}
			}},
		},
		display:        func(r *entity.WorkloadIssuer) (string, string) { return "issuer", r.Name },
		owner:          func(r *entity.WorkloadIssuer) (string, string) { return r.Tenant, "" },
		tenantDeletion: tenantDeletion{index: indexID},
		quota:          &quota{noun: "issuers"},
		check: func(c *consistencyChecker, r *entity.WorkloadIssuer) {
			c.requireTenant(r.Tenant, "issuer "+r.Name)
		},
		none: noMaterial | noDeadline,
	}
}

func bindingKind() recordKind[entity.WorkloadBinding] {
	return recordKind[entity.WorkloadBinding]{
		number:   34,
		name:     tableBindings,
		recovery: bindingRecovery(),
		id:       func(r *entity.WorkloadBinding) []string { return []string{r.Tenant, r.ID} },
		indexes: secondaryIndexes[entity.WorkloadBinding]{
			indexOwner:  {of: func(r *entity.WorkloadBinding) []string { return []string{r.Tenant, r.Application} }},
			indexIssuer: {of: func(r *entity.WorkloadBinding) []string { return []string{r.Tenant, r.Issuer} }},
		},
		display: func(r *entity.WorkloadBinding) (string, string) {
			return "binding", r.ID + " of application " + r.Application
		},
		owner:          func(r *entity.WorkloadBinding) (string, string) { return r.Tenant, r.CreatedBy },
		tenantDeletion: tenantDeletion{with: tableApplications},
		quota:          &quota{noun: "bindings"},
		check: func(c *consistencyChecker, r *entity.WorkloadBinding) {
			if t := c.view.Tenant(r.Tenant); t.Application(r.Application) == nil || t.Issuer(r.Issuer) == nil {
				c.problem("binding %s refers to an application or issuer that does not exist", r.ID)
			}
		},
		none: noMaterial | noDeadline,
	}
}

func tokenKind() recordKind[entity.OpaqueToken] {
	return recordKind[entity.OpaqueToken]{
		number:   36,
		name:     tableTokens,
		recovery: tokenRecovery(),
		id:       func(r *entity.OpaqueToken) []string { return []string{string(r.Hash[:])} },
		indexes: secondaryIndexes[entity.OpaqueToken]{
			indexOwner: {unique: true, of: func(r *entity.OpaqueToken) []string {
				return []string{r.Tenant, r.Application, r.ID}
			}},
			indexTokenExpiry:   {optional: true, of: tokenExpiryKey(false)},
			indexChildExpiry:   {optional: true, of: tokenExpiryKey(true)},
			indexChildLineage:  {optional: true, of: childLineageKey},
			indexTokenOrigin:   {of: tokenOriginKey},
			indexTokenEviction: {optional: true, of: tokenEvictionKey},
		},
		display: func(r *entity.OpaqueToken) (string, string) {
			return "token", r.ID + " of application " + r.Application
		},
		owner:          func(r *entity.OpaqueToken) (string, string) { return r.Tenant, r.CreatedBy },
		tenantDeletion: tenantDeletion{with: tableApplications},
		quota:          &quota{noun: "tokens", count: countToken},
		check: func(c *consistencyChecker, r *entity.OpaqueToken) {
			if c.view.Tenant(r.Tenant).Application(r.Application) == nil {
				c.problem("token %s belongs to application %s, which does not exist", r.ID, r.Application)
			}
		},
		none: noMaterial | noDeadline,
	}
}

func applicationMaterial() *keyMaterial[entity.Application] {
	return &keyMaterial[entity.Application]{
		fields: []string{"SealedKey"},
		needs: func(r *entity.Application, count needCounter) {
			count.sealed(r.SealedKey, keys.NeedSealedKey, keys.StateUnknown)
		},
		keysUnder: func(t *TenantView, generation uint32, add reportLine) {
			for _, r := range t.Applications() {
				if isSealedUnder(r.SealedKey, generation) {
					add("the signing key of application %s", r.Name)
				}
			}
		},
		reseal: &resealing[entity.Application]{
			in:    command.InApplication,
			id:    func(r *entity.Application) string { return r.ID },
			field: func(r *entity.Application) *[]byte { return &r.SealedKey },
			find: func(txn *memdb.Txn, tenant, id string) *entity.Application {
				if r := applicationOf(txn, tenant, id); r != nil && len(r.SealedKey) > 0 {
					return r
				}
				return nil
			},
			candidates: func(t *TenantView, _ func(uint32) bool) iter.Seq[*entity.Application] {
				return slices.Values(t.Applications())
			},
		},
		// The key signs only the application's tokens, so no data is lost with it.
		reportedLast: true,
		none:         noInventory,
	}
}

func applicationRecovery() recovery[entity.Application] {
	return recovery[entity.Application]{
		class:  classAccess,
		stamps: func(r *entity.Application) *stamp.Set { return &r.Stamps },
		remove: func(txn *memdb.Txn, r *entity.Application) bool {
			dropApplication(txn, r)
			return true
		},
	}
}

func tokenRecovery() recovery[entity.OpaqueToken] {
	return recovery[entity.OpaqueToken]{
		class:  classCredential,
		stamps: func(r *entity.OpaqueToken) *stamp.Set { return &r.Stamps },
	}
}

func bindingRecovery() recovery[entity.WorkloadBinding] {
	return recovery[entity.WorkloadBinding]{
		class:  classCredential,
		stamps: func(r *entity.WorkloadBinding) *stamp.Set { return &r.Stamps },
		admits: func(txn *memdb.Txn, _, next *entity.WorkloadBinding) bool {
			tenant := (&View{txn: txn}).Tenant(next.Tenant)
			return !slices.ContainsFunc(tenant.OverlapCandidates(next), func(other *entity.WorkloadBinding) bool {
				return next.Conflicts(other, tenant)
			})
		},
	}
}

func issuerRecovery() recovery[entity.WorkloadIssuer] {
	return recovery[entity.WorkloadIssuer]{
		class:  classAccess,
		stamps: func(r *entity.WorkloadIssuer) *stamp.Set { return &r.Stamps },
		admits: func(txn *memdb.Txn, _, next *entity.WorkloadIssuer) bool {
			return len(conflictingIssuers(txn, next)) == 0
		},
		remove: func(txn *memdb.Txn, r *entity.WorkloadIssuer) bool {
			return deleteIssuer(txn, command.DeleteIssuer{Tenant: r.Tenant, Issuer: r.ID}).Refused == 0
		},
	}
}
