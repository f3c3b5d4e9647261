package recoverytest

import (
	"fmt"

	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/record/stamp"
)

// importUpstream imports a new key version, always of the same upstream master key.
func (c *scenario) importUpstream(s *site) {
	c.now++
	c.mustSubmit(s, statetest.HSMImport(c.tenant, fmt.Sprintf("import_%016x", c.next()), c.now, c.now+year))
	c.do(s, func(g *gen) command.Command {
		cmd := importLegacy(g).(command.ImportLegacy)
		cmd.Keys[0].Context, cmd.Masters[0].KCV = "pear", statetest.Fill(8, 1)
		return cmd
	})
}

func (c *scenario) destroyUpstream(s *site) {
	m := s.view().Tenant(c.tenant).LegacyMasters()[0]
	if !m.Scheduled() {
		c.mustSubmit(s, command.DestroyLegacy{Tenant: c.tenant, Master: m.Number, At: c.now, Wait: day})
	}
	c.do(s, func(g *gen) command.Command {
		return command.ShredLegacy{Tenant: c.tenant, Master: m.Number, At: g.waitUntil(g.importedMaster(true).DestroyAt)}
	})
}

// mergeUpstream restores twice, and checks the number of usable imported keys. It bypasses the oracle, which does not
// model repeated imports of one master key.
func (c *scenario) mergeUpstream(into *site, from *backup, want int) {
	for range 2 {
		c.must(from.Restore(into.view, entity.RestoreOptions{At: c.now}, func(proposal command.Command) (command.Outcome, error) {
			out, _ := c.apply(into, proposal)
			return out, out.Err("restore")
		}))
		t, got := into.view().Tenant(c.tenant), 0
		for k := range t.LegacyKeys() {
			if !t.LegacyMaster(k.Master).Scheduled() {
				got++
			}
		}
		if c.checkValid(factsOf(into.view())); got != want {
			c.failf("%d imported keys are usable, want %d", got, want)
		}
	}
}

// destroyOneCopy returns two sites that have imported one master key separately. The first has destroyed it.
func (c *scenario) destroyOneCopy() (a, b *site) {
	a = c.start(c.version)
	c.createTransitKey(a)
	b = c.promote(a, false)
	c.importUpstream(a)
	c.importUpstream(b)
	c.destroyUpstream(a)
	return a, b
}

func (c *scenario) copyOfDestroyedImport() {
	a, b := c.destroyOneCopy()
	if c.mergeUpstream(a, c.snapshot(b), 0); len(a.view().Tenant(c.tenant).LegacyMasters()) != 0 {
		c.failf("the master key has returned")
	}
	c.importUpstream(a)
	c.mergeUpstream(a, c.snapshot(b), 1)
}

func (c *scenario) lostDestructionOfCopy() {
	a, b := c.destroyOneCopy()
	c.mergeUpstream(b, c.snapshot(a), 0)
	c.importUpstream(a)
	c.mergeUpstream(b, c.snapshot(a), 1)
	c.destroyUpstream(b)
	c.mergeUpstream(a, c.snapshot(b), 1)
	c.mergeUpstream(b, c.snapshot(a), 1)
}

func (c *scenario) lostReimport() {
	a, b := c.destroyOneCopy()
	destroyed := c.snapshot(a)
	c.importUpstream(a)
	behind := c.promote(a, false)
	c.mergeUpstream(b, c.snapshot(a), 1)
	c.mergeUpstream(b, destroyed, 1)
	c.mergeUpstream(a, c.snapshot(b), 1)
	c.destroyUpstream(b)
	c.mergeUpstream(b, destroyed, 1)
	c.destroyUpstream(b)
	c.mergeUpstream(b, c.snapshot(a), 0)
	c.destroyUpstream(a)
	c.importUpstream(a)
	c.mergeUpstream(behind, c.snapshot(a), 1)
}

func (c *scenario) lostPartialReimport() {
	a := c.start(c.version)
	c.createTransitKey(a)
	empty := c.promote(a, false)
	c.importUpstream(a)
	again := *a.view().LegacyKeysInMemory()[0]
	omitted := again
	omitted.KeyID += "0"
	c.mustSubmit(a, command.ImportLegacy{Tenant: c.tenant, Keys: []keys.LegacyKey{omitted}})
	b := c.promote(a, false)
	before := c.snapshot(b)
	c.destroyUpstream(a)
	c.importUpstream(a)
	again.Master = 2
	c.mustSubmit(a, command.ImportLegacy{Tenant: c.tenant, Keys: []keys.LegacyKey{again}})

	c.mergeUpstream(b, c.snapshot(a), 2)
	c.mergeUpstream(empty, c.snapshot(b), 2)
	c.mergeUpstream(b, before, 2)
	c.destroyUpstream(b)
	c.mergeUpstream(b, before, 2)
	if t := b.view().Tenant(c.tenant); t.LegacyKey(again.KeyID) == nil || t.LegacyKey(omitted.KeyID) != nil {
		c.failf("the destruction must spare exactly the key versions that were imported again")
	}
}

// lostFurtherImport loses nothing but an import that adds key versions under an earlier import's master key.
func (c *scenario) lostFurtherImport() {
	a := c.start(newestVersion)
	c.createTransitKey(a)
	c.importUpstream(a)
	b := c.promote(a, false)

	further := *a.view().LegacyKeysInMemory()[0]
	further.KeyID += "0"
	c.mustSubmit(a, command.ImportLegacy{Tenant: c.tenant, Keys: []keys.LegacyKey{further}})

	if got := c.snapshot(a).relationTo(b); got != stamp.Unseen {
		c.failf("the backup's history is %v, want %v", got, stamp.Unseen)
	}
}

// reuseImportName returns a site with an imported key, and one that lost it and has given its context's name to a new key.
func (c *scenario) reuseImportName() (a, b *site) {
	a = c.start(c.version)
	c.createTransitKey(a)
	b = c.promote(a, false)
	c.importUpstream(a)
	c.mustSubmit(b, command.DeleteTransitKey{Tenant: c.tenant, Name: "pear", At: c.now, Wait: day})
	c.eraseKeys(b)
	c.createTransitKey(b)
	return a, b
}

func (c *scenario) requireImportIn(s *site, want entity.Status) {
	if n, got := s.view().CountLegacyKeys(), s.view().Tenant(c.tenant).Context("pear").Status; n != 1 || got != want {
		c.failf("the context is %v with %d imported keys, want %v with 1", got, n, want)
	}
}

func (c *scenario) importUnderReusedName() {
	a, b := c.reuseImportName()
	recreated := c.promote(b, false)
	c.replaceTransitKey(recreated)
	for _, s := range []*site{recreated, b} {
		c.merge(s, a)
		c.requireImportIn(s, entity.Disabled)
		c.mustSubmit(s, command.SetContextStatus{Tenant: c.tenant, Name: "pear", Status: entity.Enabled})
		c.merge(s, a)
		c.requireImportIn(s, entity.Enabled)
	}
}

func (c *scenario) reusedNameChangesInRestore() {
	a, b := c.reuseImportName()
	c.must(c.restoreSteps(b, c.snapshot(a), 100, func() {
		c.do(b, func(g *gen) command.Command { return command.RotateContext{Version: g.contextVersion(g.context(), 2)} })
	}))
	c.requireImportIn(b, entity.Disabled)
}

func (c *scenario) importOfLostSuccessor() {
	a := c.start(c.version)
	c.createTransitKey(a)
	b := c.promote(a, false)
	key := c.replaceTransitKey(a)
	c.importUpstream(a)
	c.merge(b, a)
	c.requireAlone(b, "pear", key)
	c.requireImportIn(b, entity.Enabled)
}

func (c *scenario) importBlocksExchange() {
	a := c.start(max(c.version, 6))
	b := c.promote(a, false)
	c.createTransitKey(a)
	c.importUpstream(a)
	c.createTransitKey(b)
	c.mustSubmit(b, command.SetContextStatus{Tenant: c.tenant, Name: "pear", Status: entity.Disabled})

	c.restore(b, c.snapshot(a), false, false, entity.AllKeys)
	c.requireImportIn(b, entity.Disabled)
}
