package state

import (
	"iter"
	"slices"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/directory"
	"cryptoserve/engine/record/keys"
)

func init() {
	declare(applicationKind())
	declare(refreshKind())
	declare(revokedTokenKind())
	declare(issuerKind())
	declare(bindingKind())
	declare(tokenKind())
}

func applicationKind() recordKind[directory.Application] {
	return recordKind[directory.Application]{
		number: 5, name: tableApplications, recovery: applicationRecovery(),
		id: func(r *directory.Application) []string { return []string{r.ID} },
		indexes: secondaryIndexes[directory.Application]{
			indexTenant: {of: func(r *directory.Application) []string { return []string{r.Tenant} }},
			indexOwner: {optional: true, unique: true, of: func(r *directory.Application) []string {
				return []string{r.CreatedBy, r.Tenant, r.Name, r.Environment}
			}},
			indexCertificate: {optional: true, unique: true, of: func(r *directory.Application) []string {
				return []string{string(r.Certificate)}
			}},
		},
		display: func(r *directory.Application) (string, string) { return "application", r.Name + " (" + r.ID + ")" },
		owner:   func(r *directory.Application) (string, string) { return r.Tenant, r.CreatedBy },
		tenantDeletion: tenantDeletion{cascade: func(txn *memdb.Txn, tenant string) {
			for _, r := range all[directory.Application](txn, tableApplications, indexTenant, tenant) {
				dropApplication(txn, r)
			}
		}},
		quota: &quota{noun: "applications"},
		check: func(c *consistencyChecker, r *directory.Application) {
			t := c.requireTenant(r.Tenant, "application "+r.ID)
			for _, g := range r.Grants {
				if t.Context(g.Context) == nil {
					c.problem("application %s is granted context %s, which does not exist", r.ID, g.Context)
				}
			}
		},
		material: applicationMaterial(),
		none:     noDeadline,
	}
}

func refreshKind() recordKind[directory.RefreshFamily] {
	return recordKind[directory.RefreshFamily]{
		number: 8, name: tableRefresh, recovery: refreshRecovery(),
		id: func(r *directory.RefreshFamily) []string { return []string{r.ID} },
		indexes: secondaryIndexes[directory.RefreshFamily]{
			indexOwner: {of: func(r *directory.RefreshFamily) []string { return []string{r.Application} }},
		},
		display:        func(r *directory.RefreshFamily) (string, string) { return "refresh token family", r.ID },
		owner:          func(r *directory.RefreshFamily) (string, string) { return r.Tenant, "" },
		tenantDeletion: tenantDeletion{with: tableApplications},
		check: func(c *consistencyChecker, r *directory.RefreshFamily) {
			if a := c.view.Application(r.Application); a == nil || a.Tenant != r.Tenant {
				c.problem("refresh token family %s belongs to application %s, which does not exist", r.ID, r.Application)
			}
		},
		material: &keyMaterial[directory.RefreshFamily]{
			needs: func(r *directory.RefreshFamily, count needCounter) {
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

func revokedTokenKind() recordKind[directory.RevokedToken] {
	return recordKind[directory.RevokedToken]{
		number: 23, name: tableRevoked, recovery: revokedTokenRecovery(),
		id: func(r *directory.RevokedToken) []string { return []string{string(r.Token[:])} },
		indexes: secondaryIndexes[directory.RevokedToken]{
			indexOwner: {of: func(r *directory.RevokedToken) []string { return []string{r.Application} }},
		},
		display: func(r *directory.RevokedToken) (string, string) {
			return "revoked token of application", r.Application
		},
		owner:          func(r *directory.RevokedToken) (string, string) { return r.Tenant, "" },
		tenantDeletion: tenantDeletion{with: tableApplications},
		none:           noQuota | noCheck | noMaterial | noDeadline,
	}
}

func issuerKind() recordKind[directory.WorkloadIssuer] {
	return recordKind[directory.WorkloadIssuer]{
		number: 33, name: tableIssuers, recovery: issuerRecovery(),
		id: func(r *directory.WorkloadIssuer) []string { return []string{r.Tenant, r.ID} },
		indexes: secondaryIndexes[directory.WorkloadIssuer]{
			indexName: {unique: true, of: func(r *directory.WorkloadIssuer) []string {
				return []string{r.Tenant, r.Name}
			}},
			indexIssuer: {unique: true, of: func(r *directory.WorkloadIssuer) []string {
				return []string{r.Issuer, r.Audience}
			}},
		},
		display:        func(r *directory.WorkloadIssuer) (string, string) { return "issuer", r.Name },
		owner:          func(r *directory.WorkloadIssuer) (string, string) { return r.Tenant, "" },
		tenantDeletion: tenantDeletion{index: indexID},
		quota:          &quota{noun: "issuers"},
		check: func(c *consistencyChecker, r *directory.WorkloadIssuer) {
			c.requireTenant(r.Tenant, "issuer "+r.Name)
		},
		none: noMaterial | noDeadline,
	}
}

func bindingKind() recordKind[directory.WorkloadBinding] {
	return recordKind[directory.WorkloadBinding]{
		number: 34, name: tableBindings, recovery: bindingRecovery(),
		id: func(r *directory.WorkloadBinding) []string { return []string{r.Tenant, r.ID} },
		indexes: secondaryIndexes[directory.WorkloadBinding]{
			indexOwner:  {of: func(r *directory.WorkloadBinding) []string { return []string{r.Tenant, r.Application} }},
			indexIssuer: {of: func(r *directory.WorkloadBinding) []string { return []string{r.Tenant, r.Issuer} }},
		},
		display: func(r *directory.WorkloadBinding) (string, string) {
			return "binding", r.ID + " of application " + r.Application
		},
		owner:          func(r *directory.WorkloadBinding) (string, string) { return r.Tenant, r.CreatedBy },
		tenantDeletion: tenantDeletion{with: tableApplications},
		quota:          &quota{noun: "bindings"},
		check: func(c *consistencyChecker, r *directory.WorkloadBinding) {
			if t := c.view.Tenant(r.Tenant); t.Application(r.Application) == nil || t.Issuer(r.Issuer) == nil {
				c.problem("binding %s refers to an application or issuer that does not exist", r.ID)
			}
		},
		none: noMaterial | noDeadline,
	}
}

func tokenKind() recordKind[directory.OpaqueToken] {
	return recordKind[directory.OpaqueToken]{
		number: 36, name: tableTokens, recovery: tokenRecovery(),
		id: func(r *directory.OpaqueToken) []string { return []string{string(r.Hash[:])} },
		indexes: secondaryIndexes[directory.OpaqueToken]{
			indexOwner: {unique: true, of: func(r *directory.OpaqueToken) []string {
				return []string{r.Tenant, r.Application, r.ID}
			}},
			indexTokenExpiry:   {optional: true, of: tokenExpiryKey(false)},
			indexChildExpiry:   {optional: true, of: tokenExpiryKey(true)},
			indexChildLineage:  {optional: true, of: childLineageKey},
			indexTokenOrigin:   {of: tokenOriginKey},
			indexTokenEviction: {optional: true, of: tokenEvictionKey},
		},
		display: func(r *directory.OpaqueToken) (string, string) {
			return "token", r.ID + " of application " + r.Application
		},
		owner:          func(r *directory.OpaqueToken) (string, string) { return r.Tenant, r.CreatedBy },
		tenantDeletion: tenantDeletion{with: tableApplications},
		quota:          &quota{noun: "tokens", count: countToken},
		check: func(c *consistencyChecker, r *directory.OpaqueToken) {
			if c.view.Tenant(r.Tenant).Application(r.Application) == nil {
				c.problem("token %s belongs to application %s, which does not exist", r.ID, r.Application)
			}
		},
		none: noMaterial | noDeadline,
	}
}

func applicationMaterial() *keyMaterial[directory.Application] {
	return &keyMaterial[directory.Application]{
		fields: []string{"SealedKey"},
		needs: func(r *directory.Application, count needCounter) {
			count.sealed(r.SealedKey, keys.NeedSealedKey, keys.StateUnknown)
		},
		keysUnder: func(t *TenantView, generation uint32, add reportLine) {
			for _, r := range t.Applications() {
				if isSealedUnder(r.SealedKey, generation) {
					add("the signing key of application %s", r.Name)
				}
			}
		},
		reseal: &resealing[directory.Application]{
			in:    command.InApplication,
			id:    func(r *directory.Application) string { return r.ID },
			field: func(r *directory.Application) *[]byte { return &r.SealedKey },
			find: func(txn *memdb.Txn, tenant, id string) *directory.Application {
				if r := applicationOf(txn, tenant, id); r != nil && len(r.SealedKey) > 0 {
					return r
				}
				return nil
			},
			candidates: func(t *TenantView, _ func(uint32) bool) iter.Seq[*directory.Application] {
				return slices.Values(t.Applications())
			},
		},
		// The key signs only the application's tokens, so no data is lost with it.
		reportedLast: true,
		none:         noInventory,
	}
}
