package recoverytest

import (
	"cryptoserve/engine/record/command"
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
