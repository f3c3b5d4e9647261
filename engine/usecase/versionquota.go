package usecase

import (
	"fmt"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

// CheckVersionQuota rejects n new key versions that would exceed a quota. Every write of a user or application passes
// this check; call it directly only to fail before expensive work. Only administrators and operators may use the last
// tenth, so that they can always replace a compromised key.
//
// The state machine checks the quota again at apply time, so concurrent writes cannot exceed it.
func (b *Base) CheckVersionQuota(s *rbac.Subject, n int) error {
	if n == 0 || s.Kind == rbac.KindAppliance {
		return nil
	}
	view := b.Store.View()
	settings := view.ClusterSettings()
	for _, in := range []struct {
		scope  entity.QuotaScope
		tenant string
	}{{entity.PerTenant, s.Tenant}, {entity.PerCluster, ""}} {
		q := entity.Quota{Resource: entity.QuotaKeyVersions, Scope: in.scope}
		limit := settings.Quota(q.Resource, q.Scope)
		if !s.Privileged {
			limit -= limit / 10
		}
		if view.VersionCount(in.tenant)+n > limit {
			return fault.Wrap(fault.Conflict, "engine.version", fmt.Sprintf("the %s has reached its quota of %d key versions; "+
				"destroyed versions count until their context is deleted, so "+
				"destroy unused keys and delete their contexts, or ask an operator to raise the cluster setting %s",
				q.Scope, limit, q.Setting()), command.CauseQuota)
		}
	}
	return nil
}
