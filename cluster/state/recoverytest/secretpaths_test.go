package recoverytest

import (
	"strings"

	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

func (c *scenario) recreatedInBackup() {
	for _, history := range []func(a, b *site){
		func(_, _ *site) {},
		func(_, b *site) { c.remove(b) },
		func(a, _ *site) { c.write(a); c.remove(a) },
		func(a, _ *site) {
			c.mustSubmit(a, command.ShredSecrets{Tenant: c.tenant, At: statetest.ExpiryTime})
			c.mustSubmit(a, command.DeleteSecretStore{Tenant: c.tenant, Name: statetest.Cellar, At: c.now})
			c.createStore(a)
		},
	} {
		a := c.start(c.version)
		c.createStore(a)
		c.write(a)
		old, b := c.snapshot(a), c.promote(a, false)
		c.remove(a)
		history(a, b)
		c.write(a)
		want := a.view().Tenant(c.tenant).SecretVersion(statetest.Cellar, "db", 1)
		for _, from := range []*backup{c.snapshot(a), old} {
			c.restore(b, from, false, false)
			t := b.view().Tenant(c.tenant)
			v := t.SecretVersion(want.Store, "db", t.Secret(want.Store, "db").Current())
			if v == nil || v.DestroyAt != 0 || v.SealedPath != "" || payload(v.Sealed) != payload(want.Sealed) {
				c.failf("the path does not have the live value: %+v", v)
			}
		}
		c.merge(a, b)
	}
}

func (c *scenario) longPaths() {
	a := c.start(c.version)
	c.createStore(a)
	b := c.promote(a, false)
	stem := strings.Repeat("p", entity.MaxSecretName-len(statetest.Cellar)-2)
	for _, s := range []*site{a, b} {
		at := c.now
		for _, path := range []string{stem + "1", stem + "2"} {
			c.do(s, func(g *gen) command.Command {
				put := statetest.NewSecret(c.tenant, path, 1)
				put.Version.Sealed, put.Version.CreatedAt = g.sealed(c.tenant), at
				return put
			})
		}
	}
	c.merge(b, a)
	for v := range b.view().Tenant(c.tenant).SecretVersionsIn(statetest.Cellar) {
		c.mustSubmit(b, statetest.SecretDestruction(c.tenant, v.Path, 1))
	}
	c.mustSubmit(b, command.ShredSecrets{Tenant: c.tenant, At: statetest.ExpiryTime})
	c.merge(b, a)
	c.merge(a, b)
}

func (c *scenario) staleApproval() {
	a := c.start(4)
	c.createStore(a)
	c.write(a)
	encoded, err := command.Encode(statetest.SecretDestruction(c.tenant, "db", 1))
	c.must(err)
	owner := a.view().Tenant(c.tenant).User(c.owner(a))
	request := &entity.Approval{Tenant: c.tenant, Requester: owner.ID, Revision: owner.Revision, Command: encoded}
	c.finalize(a)
	c.write(a)
	c.must(a.view().TryApproved(request, c.now).Err("approve"))
	c.remove(a)
	c.write(a)
	if out := a.view().TryApproved(request, c.now); out.Refused != fault.Conflict {
		c.failf("the approval applies to the new secret: %+v", out)
	}
}
