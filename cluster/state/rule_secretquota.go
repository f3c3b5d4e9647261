package state

import (
	"fmt"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

// countSecretBytes takes the place of a table name in the record counts that hold the total size of secrets.
const countSecretBytes = "secretbytes"

const (
	// countPruned, followed by a resource, names the record counts of a writer's pruned versions.
	countPruned = "pruned_"
	// prunedPercent is the share of a tenant's quota that a writer can fill beyond its own quota with pruned versions.
	prunedPercent = 90
)

// secretUsage is an amount of secret storage. Removed secrets, and versions that await destruction, count too: every
// node holds them in memory.
type secretUsage struct{ secrets, versions, bytes int }

// secretBytes returns the number of bytes that a record counts against the quotas for secrets.
func secretBytes(record any) int {
	switch r := record.(type) {
	case *entity.Secret:
		return len(r.Path) + entity.LabelBytes(r.Labels)
	case *entity.SecretVersion:
		return len(r.Path) + r.Size
	default:
		return 0
	}
}

// countSecret updates the record counts for a secret or a secret version. KMIP objects have their own counts.
func countSecret(txn *memdb.Txn, table string, record any, by int) {
	if s, ok := record.(*entity.Secret); ok && isSecretTombstone(s) {
		return
	}

	countedAsObject := adjustObjectCounts(txn, record, by)
	if countedAsObject {
		return
	}

	tenant, creator := tablesByName[table].ownerOf(record)
	if v, ok := record.(*entity.SecretVersion); ok && v.Pruned {
		batch := openCountBatch(txn)
		batch.add(txn, countPruned+entity.QuotaSecretVersions, tenant, creator, by)
		batch.add(txn, countPruned+entity.QuotaSecretBytes, tenant, creator, by*secretBytes(v))
		creator = ""
	}

	addToCounts(txn, table, tenant, creator, by)
	if n := secretBytes(record); n > 0 {
		addToCounts(txn, countSecretBytes, tenant, creator, by*n)
	}
}

// plus adds the growth from replacing a secret's record. The old record is nil for a new secret.
func (u secretUsage) plus(old, next *entity.Secret) secretUsage {
	u.bytes += secretBytes(next)
	if old == nil {
		u.secrets++
	} else {
		u.bytes -= secretBytes(old)
	}
	return u
}

func (u secretUsage) growth() []quotaGrowth {
	return []quotaGrowth{
		{entity.QuotaSecretPaths, "paths", u.secrets},
		{entity.QuotaSecretVersions, "versions", u.versions},
		{entity.QuotaSecretBytes, "bytes", u.bytes},
	}
}

// checkSecretQuota rejects a write that would grow the secrets of the writer, the tenant or the cluster beyond a quota.
// The versions that the write prunes stop counting for their writer, but not for the tenant or the cluster.
func checkSecretQuota(txn *memdb.Txn, tenant, writer string, added secretUsage, pruned ...*entity.SecretVersion) command.Outcome {
	own := added
	for _, v := range pruned {
		if v.CreatedBy == writer {
			own.versions--
			own.bytes -= secretBytes(v)
		}
	}

	scope, limit, unit := exceededQuota(txn, tenant, entity.PerWriter, writer, own.growth())
	if scope == "" && own != added {
		scope, limit, unit = exceededQuota(txn, tenant, entity.PerTenant, "", added.growth())
	}
	if scope == "" {
		scope, limit, unit = exceededWithPruned(txn, tenant, writer, added)
	}
	if scope == "" {
		return accepted
	}

	out := rejection(fault.Conflict, fmt.Sprintf("the %s has reached its secret quota of %d %s", scope, limit, unit))
	out.Cause = command.CauseQuota
	return out
}

// exceededWithPruned counts pruned versions toward their writer's quota once the tenant is nearly full. Otherwise, one
// application that keeps rewriting a secret would block all others for the whole waiting period.
func exceededWithPruned(txn *memdb.Txn, tenant, writer string, added secretUsage) (scope entity.QuotaScope, limit int, unit string) {
	settings := clusterSettingsOf(txn)
	for _, g := range added.growth() {
		count := resourceCounts[g.resource]
		held := countRecords(txn, count, tenant, writer) + countRecords(txn, countPruned+g.resource, tenant, writer)
		limit = settings.Quota(g.resource, entity.PerWriter)
		exceedsOwnQuota := g.by > 0 && held+g.by > limit
		if !exceedsOwnQuota {
			continue
		}

		nearlyFullAt := settings.Quota(g.resource, entity.PerTenant) * prunedPercent / 100
		if countRecords(txn, count, tenant, "")+g.by > nearlyFullAt {
			return entity.PerWriter, limit, g.unit
		}
	}
	return "", 0, ""
}
