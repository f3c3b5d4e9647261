package usecase

import (
	"iter"

	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// AllMasterKeys is like View.MasterKeys, but starts with a record for generation 1. The cluster must exist.
func AllMasterKeys(view View) []*entity.MasterKey {
	cluster := view.Cluster()
	first := &entity.MasterKey{Generation: 1, BeganAt: cluster.CreatedAt, ActiveAt: cluster.CreatedAt}
	first.Check.Master = cluster.MasterKCV
	return append([]*entity.MasterKey{first}, view.MasterKeys()...)
}

// ActiveMasterKey returns the generation that protects the cluster's new keys and backups. The cluster must exist.
func ActiveMasterKey(view View) *entity.MasterKey {
	all := AllMasterKeys(view)
	active := view.Generation("")
	for _, m := range all {
		if m.Generation == active {
			return m
		}
	}
	return all[0]
}

// ActiveVersionsByOrigin counts the active key versions by the generation that they were created under. That master key
// and an earlier backup yield them, even if they no longer depend on it. It omits tenants that await deletion, whose keys
// are neither used nor rotated.
func ActiveVersionsByOrigin(view View, now int64) map[uint32]int {
	masters := view.MasterKeys()
	counts := map[uint32]int{}
	for _, t := range view.Tenants() {
		if t.DeleteAt != 0 {
			continue
		}

		for v := range activeVersions(view.Tenant(t.ID)) {
			if v.State == keys.Active && !v.HSMOnly() {
				counts[CreatedUnder(masters, v, now)]++
			}
		}
	}
	return counts
}

// activeVersions iterates over the version that each of a tenant's contexts and named keys selects, whatever its state.
func activeVersions(tenant TenantView) iter.Seq[*keys.Version] {
	return func(yield func(*keys.Version) bool) {
		for c := range tenant.ContextsIn(entity.Span{}) {
			if v := tenant.Version(c.ActiveKey); v != nil && !yield(v) {
				return
			}
		}
		for k := range tenant.NamedKeysIn(entity.Span{}) {
			if v := tenant.Version(k.ActiveKey); v != nil && !yield(v) {
				return
			}
		}
	}
}
