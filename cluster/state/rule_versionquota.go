package state

import (
	"fmt"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

// checkVersionQuota repeats usecase.Base.CheckVersionQuota, which cannot see the pending writes of other nodes. It is
// only for guarded commands, because the appliance's own rotations keep a key below its message limit.
func checkVersionQuota(txn *memdb.Txn, tenant string, privileged bool, c command.Command) command.Outcome {
	added := command.AddedVersions(c)
	if added == 0 || !since7(txn) {
		return accepted
	}

	settings := clusterSettingsOf(txn)
	for _, in := range []struct {
		scope  entity.QuotaScope
		tenant string
	}{{entity.PerTenant, tenant}, {entity.PerCluster, ""}} {
		limit := settings.Quota(entity.QuotaKeyVersions, in.scope)
		if !privileged {
			limit -= limit / 10
		}

		if countRecords(txn, tableVersions, in.tenant, "")+added > limit {
			out := rejection(fault.Conflict, fmt.Sprintf("the %s has reached its quota of %d key versions", in.scope, limit))
			out.Cause = command.CauseQuota
			return out
		}
	}
	return accepted
}
