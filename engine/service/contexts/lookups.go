package contexts

import (
	"time"

	"cryptoserve/engine/access/loss"
	"cryptoserve/engine/clock"
	"cryptoserve/engine/internal/keyref"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/usecase"
)

// HasLookups reports whether an unattended rotation of a context must leave its lookups on their version.
//
// The quiet period counts back from when the rotation became due and leaves out the jumps, so neither downtime nor a wait
// ages the evidence.
func HasLookups(view usecase.View, c *entity.Context, now time.Time, jumps clock.Jumps) bool {
	tenant := view.Tenant(c.Tenant)
	v := tenant.Version(c.LookupVersion())

	unusable := v == nil || !v.Allows(keys.Process, false) || c.HasRetired(v)
	if c.LookupKey != "" && unusable {
		return true // its lookups fail, and so leave no evidence
	}

	due := now
	period := keyref.TransitKey{Context: c}.RotationPeriod()
	if active := tenant.Version(c.ActiveKey); active != nil && period > 0 {
		due = time.UnixMilli(min(active.CreatedAt+period.Milliseconds(), now.UnixMilli()))
	}

	return usecase.LookupsSince(view, v, jumps.Before(due, loss.QuietPeriod+usecase.LookupTimeLag))
}

// keepsLookups returns command.RotateContext.KeepLookups for a rotation by a default schedule, by count or after a master
// key rotation.
func (s *Service) keepsLookups(c *entity.Context) bool {
	view := s.store.View()
	if !view.Cluster().Since9() {
		return false
	}

	// A master key rotation that awaits this key decides, because it would miss a kept version afterward.
	tenant := view.Tenant(c.Tenant)
	active := tenant.Version(c.ActiveKey)
	now := s.base.Clock().Timestamp().UnixMilli()
	if usecase.ReplacedWithMasterKey(view.MasterKeys(), view.Generation(c.Tenant), active, now) {
		return s.base.MasterKeySparesLookups(view, active, tenant.Version(c.LookupVersion()))
	}

	return HasLookups(view, c, s.base.Clock().Earliest(), s.base.Guard.Jumps())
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
