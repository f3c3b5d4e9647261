package recoverytest

import (
	"slices"
	"strings"

	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// checkNames checks what clients see under a key's name. It gets no version of another key unless the plan says so, and
// a transit key that was used keeps its active version unless the operator chose otherwise.
func (r *restoration) checkNames(before, after *facts) {
	combines := r.planOutdated || slices.ContainsFunc(r.plan.Kept.Entries, func(e entity.PlanEntry) bool {
		return e.Effect == entity.PlanRepeat && strings.Contains(e.Text, "a lost key of the same name")
	})
	for _, then := range recordsOf[keys.Version](r.backup.facts) {
		v := after.Tenant(then.Tenant).Version(then.ID)
		added := v != nil && before.Tenant(v.Tenant).Version(v.ID) == nil
		if added && keyOf(after.View, v) != keyOf(r.backup.facts.View, then) && !combines {
			r.failf("%s has joined another key with its name", v.ID)
		}
	}
	if r.options.UseBackupKeys != nil || r.planOutdated {
		return
	}
	for _, old := range recordsOf[entity.Context](before) {
		c := after.Tenant(old.Tenant).Context(old.Name)
		here, there := before.Tenant(old.Tenant).Usage(old.ActiveKey), r.backup.facts.Tenant(old.Tenant).Usage(old.ActiveKey)
		used := here != nil && (there == nil || here.LastProtect > there.LastProtect)
		if old.Transit != nil && used && after.permits[permit{old.ActiveKey, usable}] && c != nil &&
			c.CreatedAt == old.CreatedAt && c.ActiveKey != old.ActiveKey {
			r.failf("%s was used, and gives other HMACs now", old.Name)
		}
	}
}

// skipped counts the lines with a text among those that a plan lists as not restorable.
func skipped(plan entity.RestorePlan, text string) int {
	return strings.Count(strings.Join(plan.Skipped.Lines, "\n"), text)
}

// combine is merge as release 1.3.0 did it, which added the versions of a lost key to another key with its name.
func (c *scenario) combine(into, from *site) {
	const versionsTable = 4
	begun, _ := c.apply(into, command.BeginRestore{})
	for _, v := range from.view().Tenant(c.tenant).Versions() {
		added := *v
		added.State, added.Shadowed = keys.Deactivated, true
		encoded, err := command.Marshal(&added)
		c.must(err)
		step := command.RestoreStep{Writes: []command.RestoreWrite{{Table: versionsTable, New: encoded}}}
		c.apply(into, command.RestoreRecords{Restore: begun.Total, Steps: []command.RestoreStep{step}})
	}
	c.merge(into, from)
}

func (c *scenario) emergencyWrites() {
	a := c.start(c.version)
	c.do(a, createApplication)
	deleted := a.view().Tenant(c.tenant).Applications()[0]
	b := c.promote(a, false)
	c.createStore(a)
	c.mustSubmit(b, command.DeleteApplication{Tenant: c.tenant, Application: deleted.ID})
	c.do(b, createApplication)
	for range 2 { // the second time, the backup is an ancestor
		c.merge(b, a)
		if apps := b.view().Tenant(c.tenant).Applications(); len(apps) != 1 || apps[0].Status != entity.Enabled {
			c.failf("an application was revived or disabled: %+v", apps)
		}
	}
}

// onlyChoice returns the key of the one choice that a restore offers.
func (c *scenario) onlyChoice(s *site, b *backup) string {
	plan, err := b.Plan(s.view(), c.restoreOptions(false))
	if c.must(err); len(plan.Choices) != 1 || skipped(plan, "choose the backup's key") != 1 {
		c.failf("the plan does not offer one choice: %+v", plan)
	}
	return plan.Choices[0].Key
}

func (c *scenario) chosenRotation() {
	a := c.start(c.version)
	key := c.createTransitKey(a)
	b := c.promote(a, false)
	c.do(a, func(g *gen) command.Command { return command.RotateContext{Version: g.contextVersion(key, 2)} })
	two := new(uint32(2))
	c.mustSubmit(a, command.ConfigureTransitKey{Tenant: c.tenant, Context: key.Name, Minimum: two, MinEncryption: two})
	use := keys.Usage{Key: key.ActiveKey, Tenant: c.tenant, Protected: 1, LastProtect: c.now}
	c.mustSubmit(b, command.MergeUsage{Usage: []keys.Usage{use}})
	c.merge(b, a)
	newer := c.snapshot(a)
	c.restore(b, newer, false, false, c.onlyChoice(b, newer))
	got := b.view().Tenant(c.tenant).Context(key.Name)
	if got.ActiveKey == key.ActiveKey || got.MinimumVersion != 2 || got.Transit.MinEncryption != 2 {
		c.failf("the rotation or a minimum did not return: %+v", got)
	}
}

func (c *scenario) chosenName() {
	a := c.start(c.version)
	b := c.promote(a, false)
	lost, current := c.createTransitKey(a), c.createTransitKey(b)
	c.merge(b, a)
	c.requireAlone(b, "pear", current)
	undo, newer := c.snapshot(b), c.snapshot(a)
	newer.LimitNames(func(string) bool { return false })
	options := c.restoreOptions(false)
	options.UseBackupKeys = []string{c.onlyChoice(b, newer)}
	plan, err := newer.Plan(b.view(), options)
	if c.must(err); strings.Contains(options.UseBackupKeys[0], "pear") || skipped(plan, "exchange") != 0 {
		c.failf("the plan reveals the name, or skips the exchange: %+v", plan)
	}
	c.restore(b, c.snapshot(a), false, false, options.UseBackupKeys...)
	c.requireAlone(b, "pear", lost)
	c.requireAlone(b, current.NamesakeName(), current)
	c.restore(b, undo, false, false, c.onlyChoice(b, undo))
	c.requireAlone(b, "pear", current)
}
