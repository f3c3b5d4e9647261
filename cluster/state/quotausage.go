package state

import (
	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/directory"
)

// resourceCounts maps the resources that are not a table's quota noun to their record counts.
var resourceCounts = map[string]string{
	directory.QuotaKeyVersions:    tableVersions,
	directory.QuotaLoginTokens:    countLoginTokens,
	directory.QuotaSecretPaths:    tableSecrets,
	directory.QuotaSecretVersions: tableSecretVersions,
	directory.QuotaSecretBytes:    countSecretBytes,
	directory.QuotaKMIPObjects:    countKMIPObjects,
	directory.QuotaKMIPBytes:      countKMIPBytes,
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

// QuotaUsage returns the usage of each of directory.Quotas. Its cost does not grow with the state.
func (v *View) QuotaUsage() []directory.QuotaUsage {
	list, settings := make([]directory.QuotaUsage, len(directory.Quotas)), clusterSettingsOf(v.txn)
	for i, q := range directory.Quotas {
		u := &list[i]
		if u.Quota, u.Limit = q, settings.Quota(q.Resource, q.Scope); q.Resource == directory.QuotaLoginTokens {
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
		if q.Scope != directory.PerStore { // operators do not see the names of a tenant's stores
			u.Subject = largest.creator
		}
	}
	return list
}

// maxExemptCreators limits how many administrators and deleted users largestCount skips before it gives up.
const maxExemptCreators = 100

// largestCount returns the count that is closest to a quota of the given scope, or nil.
func largestCount(txn *memdb.Txn, table string, scope directory.QuotaScope) *recordCount {
	switch scope {
	case directory.PerCluster:
		return first[recordCount](txn, tableRecordCounts, indexID, table, "", "")
	case directory.PerTenant:
		return first[recordCount](txn, tableRecordCounts, indexLargest+"_prefix", table, groupTenants)
	case directory.PerDeveloper:
		counts, _ := txn.Get(tableRecordCounts, indexLargest+"_prefix", table, groupCreators) // the schema is fixed
		for range maxExemptCreators {
			c, _ := counts.Next().(*recordCount)
			if c == nil || first[directory.User](txn, tableUsers, indexID, c.creator) != nil && !isTenantAdmin(txn, c.creator) {
				return c
			}
		}
		return nil
	default:
		return first[recordCount](txn, tableRecordCounts, indexLargest+"_prefix", table, groupCreators)
	}
}
