package state

import (
	"cmp"
	"fmt"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

// maxVersions is the maximum number of versions that a key can have since its creation or the latest recovery.
const maxVersions = 100_000

// quota limits the number of records in one table. If a table is already above the limit, its records can still be used
// and deleted.
type quota struct {
	// noun is the resource in entity.Quotas, if checkQuota limits the table. It is part of the rejection texts, so it
	// must not change.
	noun string
	// count, if set, updates the record counts in place of the default, which counts each record once in each scope.
	count func(txn *memdb.Txn, table string, record any, by int)
}

// checkQuota rejects a new record that would exceed a quota. Quotas are not enforced until protocol version 3 is
// finalized, because version 2 had none.
func checkQuota(txn *memdb.Txn, table, tenant, creator string) command.Outcome {
	if !since3(txn) {
		return accepted
	}
	return checkQuotaShare(txn, table, tenant, creator, 100)
}

// checkQuotaShare is like checkQuota for a caller that may fill only a percentage of each quota, rounded up.
func checkQuotaShare(txn *memdb.Txn, table, tenant, creator string, percent int) command.Outcome {
	noun := tablesByName[table].quota.noun
	settings := clusterSettingsOf(txn)
	limit := func(scope entity.QuotaScope) int { return (settings.Quota(noun, scope)*percent + 99) / 100 }
	perCluster := limit(entity.PerCluster)
	perTenant := limit(entity.PerTenant)
	perCreator := limit(entity.PerDeveloper)

	switch {
	case countRecords(txn, table, "", "") >= perCluster:
		return rejection(fault.Conflict, fmt.Sprintf("the cluster has %d %s, as many as it can have: delete those that nobody needs", perCluster, noun))
	case perTenant > 0 && countRecords(txn, table, tenant, "") >= perTenant:
		return rejection(fault.Conflict, fmt.Sprintf("the tenant has %d %s, as many as it can have: delete those that nobody needs", perTenant, noun))
	case perCreator > 0 && creator != "" && countRecords(txn, table, tenant, creator) >= perCreator &&
		!isTenantAdmin(txn, creator):
		return rejection(fault.Conflict, fmt.Sprintf(
			"the user has made %d %s, as many as a developer can have: delete those that nobody needs, or ask an administrator to make more",
			perCreator, noun))
	}
	return accepted
}

// quotaGrowth is the amount by which a write increases the usage of a resource in resourceCounts.
type quotaGrowth struct {
	resource string
	unit     string // part of the rejection texts
	by       int
}

// exceededQuota returns the first quota that a write would exceed, or an empty scope. It checks the holder, which is a
// writer or a store, then the tenant and then the cluster.
func exceededQuota(
	txn *memdb.Txn, tenant string, holderScope entity.QuotaScope, holder string, growth []quotaGrowth,
) (scope entity.QuotaScope, limit int, unit string) {
	settings := clusterSettingsOf(txn)
	scopes := []struct {
		scope          entity.QuotaScope
		tenant, holder string
	}{
		{holderScope, tenant, holder},
		{entity.PerTenant, tenant, ""},
		{entity.PerCluster, "", ""},
	}

	for _, in := range scopes {
		for _, g := range growth {
			limit = settings.Quota(g.resource, in.scope)
			if g.by > 0 && countRecords(txn, resourceCounts[g.resource], in.tenant, in.holder)+g.by > limit {
				return in.scope, limit, g.unit
			}
		}
	}
	return "", 0, ""
}

// isTenantAdmin reports whether a user administers their tenant.
func isTenantAdmin(txn *memdb.Txn, id string) bool {
	u := first[entity.User](txn, tableUsers, indexID, id)
	return u != nil && (u.Has(entity.Admin) || u.Has(entity.Owner))
}

// pendingRecord is a pending key import or device login that pickEviction may evict, with its creator and creation time.
type pendingRecord[R any] struct {
	record  *R
	creator string
	since   int64
}

// pickEviction returns the pending record to evict to make room for a new one from the given creator, or nil if there
// is room. The "each" argument is the limit per creator, and "all" is the overall limit.
//
// If the creator has reached the per-creator limit, that creator's oldest record is evicted. At the overall limit, the
// oldest record of the creator with the most records is evicted, so that no creator can lock others out.
func pickEviction[R any](waiting []pendingRecord[R], creator string, each, all int) *R {
	has := map[string]int{}
	for _, w := range waiting {
		has[w.creator]++
	}

	from := creator
	if has[creator] < each {
		if len(waiting) < all {
			return nil
		}
		for _, w := range waiting { // slice order keeps the choice deterministic
			if has[w.creator] > has[from] {
				from = w.creator
			}
		}
	}

	var oldest pendingRecord[R]
	for _, w := range waiting {
		if w.creator == from && (oldest.record == nil || cmp.Less(w.since, oldest.since)) {
			oldest = w
		}
	}
	return oldest.record
}
