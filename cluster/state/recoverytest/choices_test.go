package recoverytest

import (
	"time"

	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// These scenarios check what a restore holds back, and how its plan describes that.

func (c *scenario) plan(into, from *site) entity.RestorePlan {
	plan, err := c.snapshot(from).Plan(into.view(), c.restoreOptions(false))
	c.must(err)
	return plan
}

func (c *scenario) createSigningTransitKey(s *site) *keys.NamedKey {
	c.do(s, func(g *gen) command.Command {
		context, key := g.newContext(), g.newKey(c.tenant, "pear", "pear")
		context.Name, context.Transit = "pear", &entity.TransitKey{Type: entity.TransitEd25519, DeletionAllowed: true}
		v := g.contextVersion(&context, 1)
		context.ActiveKey = v.ID
		return command.CreateTransitKey{
			Context: context, Versions: []keys.Version{key.Version}, NamedKey: &key.NamedKey, ContextVersion: &v,
		}
	})
	return s.view().Tenant(c.tenant).NamedKey("pear")
}

func (c *scenario) heldPeriodOfContext() {
	a := c.start(c.version)
	key := c.createTransitKey(a)
	c.heldPeriod(a, "", key.ActiveKey, func(g *gen) command.Command {
		return command.RotateContext{Version: g.contextVersion(key, 2)}
	})
}

func (c *scenario) heldPeriodOfNamedKey() {
	a := c.start(c.version)
	key := c.createSigningTransitKey(a)
	c.heldPeriod(a, key.Name, key.ActiveKey, func(g *gen) command.Command {
		return command.RotateKey{Version: g.keyVersion(key, 2)}
	})
}

// heldPeriod loses a rotation and a change of the rotation period from a day to an hour.
func (c *scenario) heldPeriod(a *site, keyName, active string, rotate generator) {
	configure := command.ConfigureTransitKey{Tenant: c.tenant, Context: "pear", KeyName: keyName}
	configure.RotationDays = new(uint16(1))
	c.mustSubmit(a, configure)
	b := c.promote(a, false)
	requirePeriod := func(want time.Duration) {
		if got := b.view().Tenant(c.tenant).Context("pear").Transit.RotationPeriod(1); got != want {
			c.failf("the rotation period is %v, want %v", got, want)
		}
	}
	c.do(a, rotate)
	configure.RotationSeconds, configure.Minimum = 3600, new(uint32(2))
	c.mustSubmit(a, configure)
	use := keys.Usage{Key: active, Tenant: c.tenant, Protected: 1, LastProtect: c.now}
	c.mustSubmit(b, command.MergeUsage{Usage: []keys.Usage{use}})
	plan := c.plan(b, a)
	if skipped(plan, "waits for the key choice") != plan.Skipped.Count-1 {
		c.failf("the plan asks for more than the choice: %q", plan.Skipped.Lines)
	}
	c.merge(b, a)
	requirePeriod(24 * time.Hour)
	c.restore(b, c.snapshot(a), false, false, entity.AllKeys)
	requirePeriod(time.Hour)
}

func (c *scenario) newerSecretVersion() {
	a := c.start(c.version)
	c.createStore(a)
	c.write(a)
	b := c.promote(a, false)
	c.write(a)
	c.write(b)
	if plan := c.plan(b, a); plan.Skipped.Count != 1 || skipped(plan, "newer version stays current") != 1 {
		c.failf("the plan does not explain the current version: %q", plan.Skipped.Lines)
	}
}

func (c *scenario) movedAsideTwice() {
	a := c.start(c.version)
	c.createStore(a)
	c.write(a)
	c.remove(a)
	c.write(a)
	aside := func(g *gen) entity.SecretRef {
		return pick(g, "secrets", func(s *entity.Secret) bool { return s.FirstPath != "" }).SecretRef
	}
	b := c.promote(a, false)
	c.do(a, func(g *gen) command.Command {
		put := statetest.NewSecret(c.tenant, aside(g).Path, 1)
		put.Version.Sealed, put.Version.CreatedAt = g.sealed(c.tenant), g.now
		return g.numbered(put)
	}, func(g *gen) command.Command {
		return command.ScheduleSecretDestruction{Secret: aside(g), Newest: 1, At: c.now, Cancel: true}
	})
	if plan := c.plan(b, a); skipped(plan, "stays readable at this path") != 1 {
		c.failf("the plan does not report the path: %q", plan.Skipped.Lines)
	}
}

func (c *scenario) revivedPolicy() {
	a := c.start(c.version)
	put := func(expression string, create bool) {
		policy := entity.Policy{Tenant: c.tenant, Name: "strict", Expression: expression, Enforcement: entity.EnforceAll}
		policy.Status, policy.CreatedAt, policy.UpdatedAt = entity.Enabled, c.now, c.now
		c.mustSubmit(a, command.PutPolicy{Policy: policy, Create: create})
	}
	put("first", true)
	older := c.snapshot(a)
	put("second", false)
	b := c.promote(a, false)
	c.mustSubmit(a, command.DeletePolicy{Tenant: c.tenant, Name: "strict"})
	c.restore(a, older, false, false)
	if c.merge(b, a); b.view().Tenant(c.tenant).Policy("strict").Expression != "first" {
		c.failf("the policy that a lost restore brought back is not in force")
	}
}

func (c *scenario) keyOfVacantName() {
	a := c.start(c.version)
	b := c.promote(a, false)
	create := func(g *gen) command.Command {
		context := g.newContext()
		context.Name = "pear"
		v := g.contextVersion(&context, 1)
		context.ActiveKey = v.ID
		return command.CreateContext{Context: context, Version: v}
	}
	c.do(a, create)
	c.do(b, create)
	c.merge(b, a)
	destroy := func(g *gen) command.Command {
		return destroyStep(g, b.view().Tenant(c.tenant).ContextVersions("pear")[0])
	}
	c.do(b, destroy, destroy, destroy)
	c.mustSubmit(b, command.DeleteContext{Tenant: c.tenant, Name: "pear"})
	c.do(a, func(g *gen) command.Command { return g.newKey(c.tenant, "pear", "press") })
	if plan := c.plan(b, a); skipped(plan, "create a context with the same name") != 1 {
		c.failf("the plan does not say how the key returns: %q", plan.Skipped.Lines)
	}
	c.merge(b, a)
	c.do(b, create)
	if c.merge(b, a); b.view().Tenant(c.tenant).NamedKey("press") == nil {
		c.failf("the key has not returned")
	}
}
