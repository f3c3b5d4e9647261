package contexts

import (
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

// HasLookups reports whether an unattended rotation of a context must leave its lookups on their version.
//
// The age of the last lookup does not matter here. Keeping a version costs nothing, and a site that was down or was
// restored from an old backup has no recent evidence when its schedules fall due.
func HasLookups(tenant usecase.TenantView, c *entity.Context) bool {
	return c.LookupKey != "" || entity.LastLookup(tenant, tenant.Version(c.ActiveKey)) != 0
}

// keepsLookups returns command.RotateContext.KeepLookups for a rotation that nobody asked for.
func (s *Service) keepsLookups(c *entity.Context) bool {
	view := s.store.View()
	tenant := view.Tenant(c.Tenant)
	if !view.Cluster().Since9() || !HasLookups(tenant, c) {
		return false
	}

	// A master key rotation that awaits this key would miss the kept version afterward.
	now := s.base.Clock().Timestamp().UnixMilli()
	return !usecase.ReplacedWithMasterKey(view.MasterKeys(), view.Generation(c.Tenant), tenant.Version(c.ActiveKey), now)
}

// setsSchedule returns the value of ScheduleSet after spec is applied to a record. Clients repeat the current period in
// every update, which therefore does not count as setting it.
func (s *Service) setsSchedule(record *entity.Context, spec *ContextSpec) bool {
	days := spec.RotationDays
	if days == nil || *days == 0 || spec.Layers == nil || !s.store.View().Cluster().Since9() {
		return false
	}
	return *days != record.RotationDays || !record.HasDefaultSchedule()
}
