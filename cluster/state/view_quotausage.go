package state

import (
	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/entity"
)

// resourceCounts maps the resources that are not a table's quota noun to their record counts.
var resourceCounts = map[string]string{
	entity.QuotaKeyVersions:    tableVersions,
	entity.QuotaLoginTokens:    countLoginTokens,
	entity.QuotaSecretPaths:    tableSecrets,
	entity.QuotaSecretVersions: tableSecretVersions,
	entity.QuotaSecretBytes:    countSecretBytes,
	entity.QuotaKMIPObjects:    countKMIPObjects,
	entity.QuotaKMIPBytes:      countKMIPBytes,
	entity.QuotaCertificates:   tableCertificates,
}

// countOfResource returns the name of the record count that a resource's quotas limit.
func countOfResource(resource string) string {
	for i := range tables {
		if q := tables[i].quota; q != nil && q.noun == resource {
			return tables[i].name
		}
	}
	return resourceCounts[resource]
}

// QuotaUsage returns the usage of each of entity.Quotas. Its cost does not grow with the state.
func (v *View) QuotaUsage() []entity.QuotaUsage {
	list := make([]entity.QuotaUsage, len(entity.Quotas))
	settings := clusterSettingsOf(v.txn)
	for i, q := range entity.Quotas {
		u := &list[i]
		u.Quota = q
		u.Limit = settings.Quota(q.Resource, q.Scope)
		if q.Resource == entity.QuotaLoginTokens {
			u.Limit = loginTokenLimit(v.txn)
		}

		largest := largestCount(v.txn, countOfResource(q.Resource), q.Scope)
		if largest == nil {
			continue
		}

		u.Used = largest.n
		if t := v.Tenant(largest.tenant).Record(); t != nil {
			u.Tenant = t.Name
		}
		if q.Scope != entity.PerStore { // operators do not see the names of a tenant's stores
			u.Subject = largest.creator
		}
	}
	return list
}

// SecretsNearlyFull reports whether the secret versions of a tenant, or of the cluster, are close to a quota.
func (v *View) SecretsNearlyFull(tenant string) bool {
	settings := clusterSettingsOf(v.txn)
	owners := map[entity.QuotaScope]string{entity.PerCluster: "", entity.PerTenant: tenant}

	for _, resource := range []string{entity.QuotaSecretVersions, entity.QuotaSecretBytes} {
		for scope, owner := range owners {
			usage := entity.QuotaUsage{
				Limit: settings.Quota(resource, scope),
				Used:  countRecords(v.txn, resourceCounts[resource], owner, ""),
			}
			if usage.NearlyFull() {
				return true
			}
		}
	}
	return false
}

// maxExemptCreators limits how many administrators and deleted users largestCount skips before it gives up.
const maxExemptCreators = 100

// largestCount returns the count that is closest to a quota of the given scope, or nil.
func largestCount(txn *memdb.Txn, table string, scope entity.QuotaScope) *recordCount {
	switch scope {
	case entity.PerCluster:
		return first[recordCount](txn, tableRecordCounts, indexID, table, "", "")
	case entity.PerTenant:
		return first[recordCount](txn, tableRecordCounts, indexLargest+"_prefix", table, groupTenants)
	case entity.PerDeveloper:
		counts, _ := txn.Get(tableRecordCounts, indexLargest+"_prefix", table, groupCreators) // the schema is fixed
		for range maxExemptCreators {
			c, _ := counts.Next().(*recordCount)
			if c == nil {
				return nil
			}

			exempt := first[entity.User](txn, tableUsers, indexID, c.creator) == nil || isTenantAdmin(txn, c.creator)
			if !exempt {
				return c
			}
		}
		return nil
	default:
		return first[recordCount](txn, tableRecordCounts, indexLargest+"_prefix", table, groupCreators)
	}
}
