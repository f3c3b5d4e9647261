package recoverytest

import (
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/record/command"
)

// rotationLostToRevocation loses the rotation of a key that the appliance manages. The fork has revoked all credentials,
// so the new key does not return, but the tokens that the rotation revoked must fail.
func (c *scenario) rotationLostToRevocation() {
	a := c.start(newestVersion)
	c.do(a, createApplication)
	app := a.view().Tenant(c.tenant).Applications()[0]
	rotate := func(id string) {
		c.do(a, func(g *gen) command.Command {
			return command.SetApplicationKey{
				Tenant: c.tenant, Application: app.ID, KeyID: id, PublicKey: statetest.Fill(32, id[0]), SealedKey: g.sealed(c.tenant),
			}
		})
	}

	rotate("old")
	fork := c.promote(a, false)
	c.mustSubmit(fork, command.RevokeApplicationTokens{Tenant: c.tenant, Application: app.ID, NotBefore: c.now, Keys: true})
	c.now += day
	rotate("new")
	rotatedAt := c.now

	c.merge(fork, a)
	if got := fork.view().Application(app.ID); got.KeyID != "old" || got.NotBefore < rotatedAt {
		c.failf("got the key %q and the cutoff %d, want the old key and at least %d", got.KeyID, got.NotBefore, rotatedAt)
	}
}

// enabledBesideSuccessor loses the enabling of a named key, and the re-creation of the transit key whose context it shares.
func (c *scenario) enabledBesideSuccessor() {
	a := c.start(c.version)
	c.createTransitKey(a)
	c.do(a, func(g *gen) command.Command { return g.newKey(c.tenant, "pear", "press") })
	key := a.view().Tenant(c.tenant).NamedKey("press")
	c.mustSubmit(a, command.SetKeyDisabled{Tenant: c.tenant, Name: key.Name, Disabled: true})
	fork := c.promote(a, false)

	c.mustSubmit(a, command.SetKeyDisabled{Tenant: c.tenant, Name: key.Name})
	c.mustSubmit(a, command.DeleteTransitKey{Tenant: c.tenant, Name: "pear", At: c.now, Wait: day})
	c.eraseKeys(a)
	c.createTransitKey(a)

	c.merge(fork, a)
	if fork.view().Tenant(c.tenant).NamedKey(key.Name).Disabled {
		c.failf("%s is still disabled", key.Name)
	}
}
