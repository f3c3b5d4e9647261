package recoverytest

import (
	"errors"
	"slices"

	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/stamp"
)

// Each scenario here needs an exception to a rule, and checks that the result is safe.

// repeatedDeletion loses only a deletion, which has no stamp at protocol version 5. The backup is kept while it has
// anything to restore, and may expire once the fork has made the same deletion.
func (c *scenario) repeatedDeletion() {
	a := c.start(5)
	c.do(a, createApplication, createToken)
	b := c.promote(a, false)
	deletion := command.DeleteApplication{Tenant: c.tenant, Application: a.view().Tenant(c.tenant).Applications()[0].ID}
	c.mustSubmit(a, deletion)
	c.backUp(a)
	if got := c.backups[0].relationTo(b); got != stamp.Unseen {
		c.failf("the backup with the lost deletion is %v, want it unseen", got)
	}

	c.do(b, createToken)
	c.mustSubmit(b, deletion)
	c.backUp(b)
	c.checkRetention(b)
	if c.pruned != 1 {
		c.failf("%d backups expired, want the one whose deletion was repeated", c.pruned)
	}
}

// grantOfSkippedStore loses the replacement of a store by one with an overlapping name. A restore deletes no store, so
// the new one cannot return, and its grant must not wait for whichever store gets the name.
func (c *scenario) grantOfSkippedStore() {
	a := c.start(c.version)
	c.do(a, createApplication)
	c.createStore(a)
	c.backUp(a)

	successor := statetest.NewSecretStore(c.tenant, c.id("store"))
	successor.Store.Name += "/shelf"
	c.mustSubmit(a, command.DeleteSecretStore{Tenant: c.tenant, Name: statetest.Cellar, At: c.now})
	c.mustSubmit(a, successor)

	app := a.view().Tenant(c.tenant).Applications()[0]
	grant := entity.SecretGrant{Store: successor.Store.Name, Path: "*", Read: true}
	c.mustSubmit(a, command.ChangeApplication{
		Tenant: c.tenant, Application: app.ID, PatternsBefore: new(app.PatternGrants()),
		Patterns: &entity.PatternGrants{Secrets: []entity.SecretGrant{grant}},
	})

	c.recoverUntouched(a)
	if got := c.compared[2].Application(app.ID).SecretGrants; len(got) > 0 {
		c.failf("got the grants %+v, want none for a store that is not restored", got)
	}
}

// lostIssuerDeletion loses the deletion of an issuer. A new cluster that repeats it must hold back a manifest's binding,
// even if the original's protocol version had no such mark.
func (c *scenario) lostIssuerDeletion() {
	a := c.start(c.version)
	c.do(a, createApplication, createIssuer)
	app := a.view().Tenant(c.tenant).Applications()[0].ID
	issuer := slices.Collect(a.view().Tenant(c.tenant).IssuersIn(entity.Span{}))[0]

	create := statetest.NewBinding(c.tenant, "web", "ns:web")
	create.Binding.Application = app
	create.Binding.Issuer = issuer.ID
	c.mustSubmit(a, create)
	c.backUp(a)
	c.mustSubmit(a, command.DeleteIssuer{Tenant: c.tenant, Issuer: issuer.ID})

	for range 20 { // the kind of fork is random
		c.recoverUntouched(a)

		fork := c.compared[2]
		held := fork.Application(app).Withdrawals().Blocks(create.Binding.Entitlement(issuer.Name))
		if want := fork.Cluster().ProtocolVersion() >= 9; held != want {
			c.failf("the binding is held back: %t, want %t", held, want)
		}
	}
}

// containmentOfAbandonedRestore forks a site in the middle of a restore that has contained a user. The fork never counts
// that restore's stamp as seen, even after it has finished another, so no later containment is known to cover it.
func (c *scenario) containmentOfAbandonedRestore() {
	a := c.start(c.version)
	c.do(a, createUser)
	users := a.view().Tenant(c.tenant).Users()
	user := users[slices.IndexFunc(users, func(u *entity.User) bool { return u.Name != "owner" })].ID
	older := c.snapshot(a)
	c.mustSubmit(a, command.DeleteUser{Tenant: c.tenant, User: user})
	c.restoreWithoutFinishing(a, older)

	b := c.promote(a, false)
	c.must(c.restoreSteps(b, older, 100, func() {}))
	c.backUp(b)
	c.mustSubmit(b, command.ContainUser{Tenant: c.tenant, User: user, NotBefore: c.now})

	c.recoverUntouched(b)
	got := c.compared[2].User(user).Contained
	for _, side := range c.compared[:2] {
		if got.IsZero() || got == side.User(user).Contained {
			c.failf("got the containment %v, want a new one that covers those of both sides", got)
		}
	}
}

// restoreWithoutFinishing applies all steps of a restore, and interrupts it before its last command.
func (c *scenario) restoreWithoutFinishing(s *site, b *backup) {
	err := b.Restore(s.view, c.restoreOptions(false), func(proposal command.Command) (command.Outcome, error) {
		if _, last := proposal.(command.FinishRestore); last {
			return command.Outcome{}, errInterrupted
		}

		out, _ := c.apply(s, proposal)
		return out, out.Err("restore")
	})
	if !errors.Is(err, errInterrupted) {
		c.failf("got %v, want an interrupted restore", err)
	}
}
