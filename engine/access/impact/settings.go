package impact

import (
	"cmp"

	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/diff"
)

// planChangeSettings describes a change of settings. For an approval request, it also lists each value that changes.
func planChangeSettings(f *Facts, _ string) (*Plan, error) {
	tenant := f.Tenant.Record()
	p := newPlan(tenant.Name, effect("The new limits and rules take effect immediately on every node, for all users "+
		"and %s.", countApplications(f.Tenant)))
	if settings := command.ImpactOf(f.request).Settings; settings != nil {
		next := *tenant
		next.Settings = settings
		for _, c := range diff.Of([]command.Write{{Old: tenant, New: &next}}) {
			p.Effects = append(p.Effects, effect("The setting %s changes from %s to %s.", c.Field, cmp.Or(c.Old, "(not set)"), cmp.Or(c.New, "(not set)")))
		}
	}
	return p, nil
}
