package recoverytest

import (
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

// renameByRestore returns a site whose tenant "initech" has yielded its name to a restored tenant, that tenant's ID, and a
// fork from before the restore.
func (c *scenario) renameByRestore() (a *site, restored string, fork *site) {
	a = c.start(c.version)
	other := c.promote(a, false)
	restored = c.namedTenant(other, "initech")

	c.tenant = c.namedTenant(a, "initech")
	fork = c.promote(a, false)
	c.merge(a, other)
	c.wantTenantName(a, c.tenant, "initech-2")
	return a, restored, fork
}

func (c *scenario) namedTenant(s *site, name string) (id string) {
	create := statetest.NewTenant(c.id("tenant"))
	create.Tenant.Name = name
	c.mustSubmit(s, create)
	return create.Tenant.ID
}

func (c *scenario) wantTenantName(s *site, id, want string) {
	if got := s.view().Tenant(id).Record().Name; got != want {
		c.failf("%s has the name %q, want %q", id, got, want)
	}
}

// lostTenantRename loses a rename whose cause is gone. A backup from before the rename does not reverse it.
func (c *scenario) lostTenantRename() {
	a, restored, fork := c.renameByRestore()
	c.mustSubmit(a, command.SetTenantStatus{Tenant: restored, Status: entity.Disabled})
	c.mustSubmit(a, command.ScheduleTenantDeletion{Tenant: restored, At: c.now, Wait: day})
	c.now = a.view().Tenant(restored).Record().DeleteAt
	c.mustSubmit(a, command.DeleteTenant{Tenant: restored, At: c.now})

	c.namedTenant(fork, "hooli")
	earlier := c.snapshot(fork)
	c.merge(fork, a)
	c.wantTenantName(fork, c.tenant, "initech-2")

	c.restore(a, earlier, false, false)
	c.wantTenantName(a, c.tenant, "initech-2")
}

// lostTenantWithRename must not exchange the two names, because users log in with them.
func (c *scenario) lostTenantWithRename() {
	a, restored, fork := c.renameByRestore()
	c.merge(fork, a)
	c.wantTenantName(fork, restored, "initech")
	c.wantTenantName(fork, c.tenant, "initech-2")
}

func (c *scenario) lostRenameToUsedName() {
	a, restored, fork := c.renameByRestore()
	newer := c.namedTenant(fork, "initech-2")

	r := &restoration{world: c.world, site: fork, backup: c.snapshot(a), options: c.restoreOptions(false)}
	r.rehearse()
	if !r.reports("tenant initech keeps its name") {
		c.failf("the plan does not report the lost rename: %q", r.plan.Skipped.Lines)
	}

	c.merge(fork, a)
	c.wantTenantName(fork, c.tenant, "initech")
	c.wantTenantName(fork, newer, "initech-2")

	c.merge(a, fork)
	c.wantTenantName(a, restored, "initech")
}
