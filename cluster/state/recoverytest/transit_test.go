package recoverytest

import (
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

func recreateTransitKey(g *gen) command.Command {
	old := pick(g, "contexts", func(c *entity.Context) bool { return c.Transit != nil && c.FormerName == "" })
	if !old.Transit.Deleted {
		g.submit(g.site, command.DeleteTransitKey{Tenant: old.Tenant, Name: old.Name, At: g.now, Wait: day})
	}
	c := g.newContext()
	c.Tenant, c.Name = old.Tenant, old.Name
	return g.newTransitKey(c)
}

func setTransitMinimums(g *gen) command.Command {
	c := g.transitKey()
	g.require(g.site.since5() && c.Transit.Type.Symmetric())
	active := g.site.view().Tenant(c.Tenant).Version(c.ActiveKey).Number
	return command.ConfigureTransitKey{Tenant: c.Tenant, Context: c.Name, Minimum: new(oneOf(g.world, 1, active)), MinEncryption: &active}
}

func trimTransitKey(g *gen) command.Command {
	c := g.transitKey()
	g.require(g.site.since5() && c.MinimumVersion > 1)
	return command.DeleteTransitKey{Tenant: c.Tenant, Name: c.Name, At: g.now, Wait: day, Below: c.MinimumVersion}
}

func sameNameAndVersion(a, b *entity.Context) bool {
	return a.Name == b.Name && a.ActiveKey == b.ActiveKey
}

// checkTransitKeys checks that a restore changes no derived key, takes no name from a key that encrypts, and adds a lost
// version to its own key if the cluster has that.
func (r *restoration) checkTransitKeys(before, after *facts) {
	for _, v := range recordsOf[keys.Version](after) {
		old, then := before.Tenant(v.Tenant).Version(v.ID), r.backup.facts.Tenant(v.Tenant).Version(v.ID)
		switch {
		case old != nil && old.CreatedIn() != v.CreatedIn(), then != nil && then.CreatedIn() != v.CreatedIn():
			r.failf("%s is derived from another name", v.ID)
		case old != nil && old.Context != v.Context && entity.IsAsideName(v.Context) && encrypts(after, v) &&
			r.options.UseBackupKeys == nil:
			r.failf("%s still encrypts, but was set aside", v.ID)
		case old == nil && after.has(keyOf(r.backup.facts.View, then)) && keyOf(r.backup.facts.View, then) != keyOf(after.View, v):
			r.failf("%s was added to another key", v.ID)
		}
	}
	for _, old := range recordsOf[entity.Context](before) {
		c := after.bySubject[describe(old).subject].record.(*entity.Context)
		if c.Transit == nil || !c.Transit.Type.Symmetric() {
			continue
		}
		if n := c.Transit.MinEncryption; n < old.Transit.MinEncryption || n > after.Tenant(c.Tenant).Version(c.ActiveKey).Number {
			r.failf("the minimum encryption version of %s went back, or blocks the active version", c.Name)
		}
	}
}

// eraseKeys destroys every key version that has a deadline.
func (c *scenario) eraseKeys(s *site) {
	for _, v := range s.view().Tenant(c.tenant).Versions() {
		if v.DestroyAt != 0 {
			c.do(s, func(g *gen) command.Command { return destroyStep(g, v) })
		}
	}
}

func (c *scenario) replaceTransitKey(s *site) *entity.Context {
	c.mustSubmit(s, command.DeleteTransitKey{Tenant: c.tenant, Name: "pear", At: c.now, Wait: day})
	return c.createTransitKey(s)
}

// requireAlone requires that a key has the given name, encrypts, and has no other key's versions.
func (c *scenario) requireAlone(s *site, name string, key *entity.Context) {
	versions := s.view().Tenant(c.tenant).ContextVersions(name)
	if len(versions) != 1 || versions[0].ID != key.ActiveKey || !versions[0].Allows(keys.Protect, false) {
		c.failf("%s has the versions %+v, want only %s", name, versions, key.ActiveKey)
	}
}

func (c *scenario) recreatedTransitKey() {
	a := c.start(c.version)
	first := c.createTransitKey(a)
	older, behind, farBehind, diverged := c.snapshot(a), c.promote(a, false), c.promote(a, false), c.promote(a, false)
	second, third, other := c.replaceTransitKey(a), c.replaceTransitKey(a), c.replaceTransitKey(diverged)
	c.restore(a, older, true, false)
	c.merge(behind, a)
	c.merge(diverged, a)
	c.requireAlone(diverged, "pear", other)
	c.requireAlone(diverged, third.NamesakeName(), third)
	for _, s := range []*site{a, behind} {
		c.requireAlone(s, "pear", third)
		for _, old := range []*entity.Context{first, second} {
			if v := s.view().Tenant(c.tenant).Version(old.ActiveKey); v.Context != old.AsideName() || v.DestroyAt == 0 {
				c.failf("%s is not set aside and scheduled", v.ID)
			}
		}
	}
	c.eraseKeys(a)
	if c.restore(a, older, true, false); a.view().VersionCount(c.tenant) != 1 {
		c.failf("an erased key remains or has returned")
	}
	c.merge(farBehind, a)
	c.requireAlone(farBehind, "pear", third)
	c.replaceTransitKey(behind)
	c.mustSubmit(a, command.SetContextStatus{Tenant: c.tenant, Name: "pear", Status: entity.Disabled})
	if c.merge(behind, a); behind.view().Tenant(c.tenant).Context("pear").Status != entity.Disabled {
		c.failf("re-creating the key shed a lost restriction")
	}
}

func (c *scenario) recreatedInRestore() {
	a := c.start(c.version)
	old := c.createTransitKey(a)
	b := c.promote(a, false)
	c.do(a, func(g *gen) command.Command { return command.RotateContext{Version: g.contextVersion(old, 2)} })
	c.must(c.restoreSteps(b, c.snapshot(a), 100, func() {
		key := c.replaceTransitKey(b)
		c.do(b, func(g *gen) command.Command { return command.RotateContext{Version: g.contextVersion(key, 2)} })
	}))
	if t := b.view().Tenant(c.tenant); len(t.ContextVersions("pear")) != 2 || len(t.ContextVersions(old.AsideName())) != 2 {
		c.failf("the lost version is not in the deleted key")
	}
}

func (c *scenario) lostTransitMinimums() {
	a := c.start(c.version)
	key := c.createTransitKey(a)
	c.do(a, func(g *gen) command.Command { return command.RotateContext{Version: g.contextVersion(key, 2)} })
	c.mustSubmit(a, command.ConfigureTransitKey{Tenant: c.tenant, Context: key.Name, Minimum: new(uint32(2))})
	b := c.promote(a, false)
	c.mustSubmit(a, command.SetMinimumVersion{Tenant: c.tenant, Context: key.Name, Minimum: 2})
	c.mustSubmit(a, command.ConfigureTransitKey{Tenant: c.tenant, Context: key.Name, MinEncryption: new(uint32(2))})
	c.merge(b, a)
	out := c.submit(b, command.ConfigureTransitKey{Tenant: c.tenant, Context: key.Name, Minimum: new(uint32(1))})
	if out.Refused == 0 || b.view().Tenant(c.tenant).Context(key.Name).Transit.MinEncryption != 2 {
		c.failf("a lost minimum does not apply")
	}
}

func (c *scenario) orphanedNamedKey() { c.loseNamedKey(newestVersion, "press") }

func (c *scenario) orphanedNamesake() { c.loseNamedKey(newestVersion, "pear") }

func (c *scenario) orphanedUnstampedKey() { c.loseNamedKey(4, "press") }

func (c *scenario) loseNamedKey(version uint32, name string) {
	a := c.start(version)
	c.createTransitKey(a)
	b := c.promote(a, version < 5)
	c.do(a, func(g *gen) command.Command { return g.newKey(c.tenant, "pear", name) })
	c.do(a, func(g *gen) command.Command {
		return command.RotateKey{Version: g.keyVersion(a.view().Tenant(c.tenant).NamedKey(name), 2)}
	})
	if version < 5 {
		c.finalize(b)
	}
	c.mustSubmit(b, command.DeleteTransitKey{Tenant: c.tenant, Name: "pear", At: c.now, Wait: day})
	c.eraseKeys(b)
	plan, err := c.snapshot(a).Plan(b.view(), entity.RestoreOptions{At: c.now})
	if c.must(err); plan.Skipped.Count != 1 {
		c.failf("the plan does not report the key that has no context: %+v", plan)
	}
	c.merge(b, a)
	key := c.createTransitKey(b)
	c.merge(b, a)
	c.requireAlone(b, "pear", key)
	if t := b.view().Tenant(c.tenant); len(t.NamedKeyVersions(name)) != 2 || !t.NamedKey(name).Disabled {
		c.failf("the named key did not return complete and disabled")
	}
}

func (c *scenario) lostDisabling() {
	a := c.start(c.version)
	c.createSigningTransitKey(a)
	b := c.promote(a, false)
	c.mustSubmit(a, command.SetKeyDisabled{Tenant: c.tenant, Name: "pear", Disabled: true})
	c.replaceTransitKey(b)
	if c.merge(b, a); b.view().Tenant(c.tenant).Context("pear").Status != entity.Disabled {
		c.failf("the new key is enabled")
	}
}

func (c *scenario) combinedMinimum() {
	a := c.start(c.version)
	b := c.promote(a, false)
	for _, s := range []*site{a, b} {
		key := c.createTransitKey(s)
		c.do(s, func(g *gen) command.Command { return command.RotateContext{Version: g.contextVersion(key, 2)} })
	}
	c.mustSubmit(a, command.SetMinimumVersion{Tenant: c.tenant, Context: "pear", Minimum: 2})
	c.mustSubmit(b, command.ConfigureTransitKey{Tenant: c.tenant, Context: "pear", Minimum: new(uint32(2))})
	c.combine(b, a)
	if c.submit(b, command.ConfigureTransitKey{Tenant: c.tenant, Context: "pear", Minimum: new(uint32(1))}).Refused == 0 {
		c.failf("an application unblocked a version that an administrator blocked")
	}
}

func (c *scenario) orphanedImportedKey() {
	a := c.start(c.version)
	c.createTransitKey(a)
	b := c.promote(a, false)
	c.mustSubmit(a, statetest.HSMImport(c.tenant, "import_0000000000000001", c.now, c.now+year))
	c.do(a, importLegacy)
	c.mustSubmit(b, command.DeleteTransitKey{Tenant: c.tenant, Name: "pear", At: c.now, Wait: day})
	c.eraseKeys(b)
	plan, err := c.snapshot(a).Plan(b.view(), entity.RestoreOptions{At: c.now})
	if c.must(err); plan.Skipped.Count != 1 {
		c.failf("the plan does not report the key that has no context: %+v", plan)
	}
	c.merge(b, a)
	c.createTransitKey(b)
	if c.merge(b, a); len(recordsOf[keys.LegacyKey](factsOf(b.view()))) != 1 {
		c.failf("the imported key did not return")
	}
}

func (c *scenario) keyChurnInRestore() {
	a := c.start(c.version)
	b := c.promote(a, false)
	c.createStore(a)
	c.must(c.snapshot(a).Restore(b.view, entity.RestoreOptions{At: c.now}, func(proposal command.Command) (command.Outcome, error) {
		c.createTransitKey(b)
		c.mustSubmit(b, command.DeleteTransitKey{Tenant: c.tenant, Name: "pear", At: c.now, Wait: day})
		c.eraseKeys(b)
		out, _ := c.apply(b, proposal)
		return out, out.Err("restore")
	}))
	if b.view().Tenant(c.tenant).SecretStore(statetest.Cellar) == nil {
		c.failf("the store was not restored")
	}
}

func (c *scenario) importDestroyedInRestore() {
	a := c.start(c.version)
	c.createTransitKey(a)
	c.mustSubmit(a, statetest.HSMImport(c.tenant, "import_0000000000000001", c.now, c.now+year))
	c.do(a, importLegacy)
	b := c.promote(a, false)
	c.do(a, importLegacy)
	c.mustSubmit(b, command.DestroyLegacy{Tenant: c.tenant, Master: 1, At: c.now, Wait: day})
	c.must(c.restoreSteps(b, c.snapshot(a), 100, func() {
		c.do(b, func(g *gen) command.Command {
			return command.ShredLegacy{Tenant: c.tenant, Master: 1, At: g.waitUntil(g.importedMaster(true).DestroyAt)}
		})
	}))
	if n := b.view().CountLegacyKeys(); n != 0 {
		c.failf("%d imported keys have outlived their master key", n)
	}
}

func (c *scenario) importTakesNumberInRestore() {
	a := c.start(c.version)
	c.createTransitKey(a)
	b := c.promote(a, false)
	importOne := func(s *site) {
		c.mustSubmit(s, statetest.HSMImport(c.tenant, "import_0000000000000001", c.now, c.now+year))
		c.do(s, importLegacy)
	}
	importOne(a)
	c.must(c.restoreSteps(b, c.snapshot(a), 100, func() { importOne(b) }))
	lost := a.view().LegacyKeysInMemory()[0]
	if got := b.view().Tenant(c.tenant).LegacyKey(lost.KeyID); got == nil || got.Master != 2 {
		c.failf("the lost key is restored as %+v, want it under the second master key", got)
	}
}
