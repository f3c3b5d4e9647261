package recoverytest

import (
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

func (c *scenario) resumedInRotatedContext() {
	a := c.start(c.version)
	key := c.createTransitKey(a)
	c.resumeDuringRotation(a, key.ActiveKey, func(g *gen) command.Command {
		return command.RotateContext{Version: g.contextVersion(key, g.context().NextVersion())}
	})
}

func (c *scenario) resumedInRotatedKey() {
	a := c.start(c.version)
	key := c.createSigningTransitKey(a)
	c.resumeDuringRotation(a, key.ActiveKey, func(g *gen) command.Command {
		return command.RotateKey{Version: g.keyVersion(key, g.key().NextVersion())}
	})
}

// resumeDuringRotation restores the lost resumption of a suspended version on two sites. One of them rotates the key
// after the restore has made its plan.
func (c *scenario) resumeDuringRotation(a *site, version string, rotate generator) {
	c.mustSubmit(a, command.SetVersionState{Tenant: c.tenant, Key: version, State: keys.Suspended, At: c.now})
	idle, rotated := c.promote(a, false), c.promote(a, false)
	c.mustSubmit(a, command.SetVersionState{Tenant: c.tenant, Key: version, State: keys.Active, At: c.now})
	c.merge(idle, a)
	c.must(c.restoreSteps(rotated, c.snapshot(a), 100, func() { c.do(rotated, rotate) }))
	for s, want := range map[*site]keys.State{idle: keys.Active, rotated: keys.Deactivated} {
		if got := s.view().Tenant(c.tenant).Version(version).State; got != want {
			c.failf("the resumed version is %s, want %s", got, want)
		}
	}
}

// keyDeletedInRestore loses the cancellation of a destruction and two rotations.
func (c *scenario) keyDeletedInRestore() {
	a := c.start(newestVersion)
	key := c.createTransitKey(a)
	rotate := func(g *gen) command.Command {
		return command.RotateContext{Version: g.contextVersion(key, g.context().NextVersion())}
	}
	c.do(a, rotate)
	c.mustSubmit(a, command.ScheduleDestruction{Tenant: c.tenant, Key: key.ActiveKey, At: c.now, Wait: day})
	b := c.promote(a, false)
	c.mustSubmit(a, command.ScheduleDestruction{Tenant: c.tenant, Key: key.ActiveKey, At: c.now, Cancel: true})
	c.do(a, rotate, rotate)
	deleteKey := func(s *site) {
		c.mustSubmit(s, command.DeleteTransitKey{Tenant: c.tenant, Name: key.Name, At: c.now, Wait: day})
	}
	for step, s := range c.raceEachStep(b, c.snapshot(a), deleteKey) {
		versions := s.view().Tenant(c.tenant).ContextVersions(key.Name)
		if len(versions) != 4 {
			c.failf("deletion before step %d: got %d versions, want 4", step, len(versions))
		}
		for _, v := range versions {
			if v.DestroyAt == 0 {
				c.failf("deletion before step %d: version %d has no deadline", step, v.Number)
			}
		}
	}
}

// secretRemovedInRestore loses the cancellation of a destruction and two writes.
func (c *scenario) secretRemovedInRestore() {
	a := c.start(newestVersion)
	c.createStore(a)
	c.write(a)
	c.write(a)
	destruction := statetest.SecretDestruction(c.tenant, "db", 1)
	c.mustSubmit(a, destruction)
	b := c.promote(a, false)
	destruction.Cancel = true
	c.mustSubmit(a, destruction)
	c.write(a)
	c.write(a)
	for step, s := range c.raceEachStep(b, c.snapshot(a), c.remove) {
		versions := recordsOf[entity.SecretVersion](factsOf(s.view()))
		if len(versions) != 4 {
			c.failf("removal before step %d: got %d versions, want 4", step, len(versions))
		}
		removed := s.view().Tenant(c.tenant).Secret(statetest.Cellar, "db").RemovedThrough
		for _, v := range versions {
			if v.Number <= removed && v.DestroyAt == 0 {
				c.failf("removal before step %d: version %d has no deadline", step, v.Number)
			}
		}
	}
}

// raceEachStep restores a backup into one copy of a site for each step of the plan, and calls "write" just before that
// step. It returns the copies.
func (c *scenario) raceEachStep(from *site, b *backup, write func(*site)) (copies []*site) {
	for steps := 1; len(copies) < steps; {
		s, raced := from.clone(c.id("site")), false
		c.must(b.Restore(s.view, entity.RestoreOptions{At: c.now}, func(proposal command.Command) (command.Outcome, error) {
			if rest, ok := proposal.(command.RestoreRecords); ok && !raced {
				steps, raced = len(rest.Steps), true
				earlier := rest
				earlier.Steps, rest.Steps = rest.Steps[:len(copies)], rest.Steps[len(copies):]
				c.apply(s, earlier)
				write(s)
				proposal = rest
			}
			out, _ := c.apply(s, proposal)
			return out, out.Err("restore")
		}))
		copies = append(copies, s)
	}
	return copies
}
