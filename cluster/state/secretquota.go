package state

import (
	"fmt"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/directory"
)

// countSecretBytes takes the place of a table name in the record counts that hold the total size of secrets.
const countSecretBytes = "secretbytes"

// secretUsage is an amount of secret storage. Removed secrets, and versions that await destruction, count too: every
// node holds them in memory.
type secretUsage struct{ secrets, versions, bytes int }

// The quotas for secrets. One writer may use half of its tenant's quota, so that it cannot lock out the others.
var (
	secretsPerCluster = secretUsage{secrets: 250_000, versions: 500_000, bytes: 512 << 20}
	secretsPerTenant  = secretUsage{secrets: 50_000, versions: 100_000, bytes: 64 << 20}
	secretsPerWriter  = secretUsage{secrets: 25_000, versions: 50_000, bytes: 32 << 20}
)

// secretBytes returns the number of bytes that a record counts against the quotas for secrets.
func secretBytes(record any) int {
	switch r := record.(type) {
	case *directory.Secret:
		return len(r.Path) + directory.LabelBytes(r.Labels)
	case *directory.SecretVersion:
		return len(r.Path) + r.Size
	default:
		return 0
	}
}

// countSecret updates the record counts for a secret or a secret version. KMIP objects have their own counts.
func countSecret(txn *memdb.Txn, table string, record any, by int) {
	if adjustObjectCounts(txn, record, by) {
		return
	}
	tenant, creator := tablesByName[table].ownerOf(record)
	addToCounts(txn, table, tenant, creator, by)
	if n := secretBytes(record); n > 0 {
		addToCounts(txn, countSecretBytes, tenant, creator, by*n)
	}
}

// plus adds the growth from replacing a secret's record. The old record is nil for a new secret.
func (u secretUsage) plus(old, next *directory.Secret) secretUsage {
	if u.bytes += secretBytes(next); old == nil {
		u.secrets++
	} else {
		u.bytes -= secretBytes(old)
	}
	return u
}

// checkSecretQuota rejects a write that would grow the secrets of the writer, the tenant or the cluster beyond a quota.
func checkSecretQuota(txn *memdb.Txn, tenant, writer string, growth secretUsage) command.Outcome {
	for _, scope := range []struct {
		name, tenant, writer string
		limit                secretUsage
	}{
		{"writer", tenant, writer, secretsPerWriter}, {"tenant", tenant, "", secretsPerTenant}, {"cluster", "", "", secretsPerCluster},
	} {
		for _, q := range []struct {
			count, unit   string
			growth, limit int
		}{
			{tableSecrets, "paths", growth.secrets, scope.limit.secrets},
			{tableSecretVersions, "versions", growth.versions, scope.limit.versions},
			{countSecretBytes, "bytes", growth.bytes, scope.limit.bytes},
		} {
			if q.growth > 0 && countRecords(txn, q.count, scope.tenant, scope.writer)+q.growth > q.limit {
				out := rejection(fault.Conflict, fmt.Sprintf("the %s has reached its secret quota of %d %s", scope.name, q.limit, q.unit))
				out.Cause = command.CauseQuota
				return out
			}
		}
	}
	return accepted
}
