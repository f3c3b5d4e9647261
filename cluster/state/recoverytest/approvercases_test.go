package recoverytest

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

// team is a scenario with the owners and operators ann, bob and cyd, whose IDs are their names.
type team struct {
	*scenario
	site *site
}

func playTeam(t *testing.T, play func(*team)) {
	t.Helper()
	playTeamAt(t, newestVersion, play)
}

func playTeamAt(t *testing.T, version uint32, play func(*team)) {
	t.Helper()
	w := newWorld(1, &tally{accepted: map[reflect.Type]int{}})
	failure := w.report(func() {
		c := &team{scenario: &scenario{world: w}}
		c.site = c.start(version)
		for _, name := range []string{"ann", "bob", "cyd"} {
			c.hire(c.tenant, name)
		}
		play(c)
	})
	if failure != "" {
		t.Error(failure)
	}
}

func (c *team) hire(tenant, name string) {
	u := statetest.NewUser(tenant, name).User
	u.Name = name
	u.Roles = []entity.Role{entity.Owner, entity.Operator}
	u.Password = "initial"
	c.mustSubmit(c.site, command.CreateUser{User: u})
}

func (c *team) record(s *site, by string, names ...string) {
	c.mustSubmit(s, command.ChangeApprovers{Change: entity.ApproverChange{Add: names}, By: by, At: c.now})
}

func (c *team) setPassword(name, by string) {
	c.mustSubmit(c.site, command.SetPassword{Tenant: c.tenant, User: name, Password: c.id("password"), By: by})
}

func (c *team) addPasskey(name, id string) {
	k := entity.Passkey{ID: id, Name: id, RelyingParty: "example.org", Credential: []byte(id), PublicKey: []byte(id)}
	c.mustSubmit(c.site, command.AddPasskey{Tenant: c.tenant, User: name, Passkey: k})
}

func (c *team) wantApprovers(s *site, want ...string) {
	if got := approverIDs(s.view().Cluster()); !slices.Equal(got, want) {
		c.failf("the approvers are %q, want %q", got, want)
	}
}

func TestApproverSurvivesOwnLostChanges(t *testing.T) {
	for _, bothChanged := range []bool{false, true} {
		playTeam(t, func(c *team) {
			c.setPassword("bob", "ann") // a reset that both sites know is no obstacle
			c.setPassword("bob", "")
			c.addPasskey("bob", "old")
			c.record(c.site, "", "ann", "bob")
			fork := c.promote(c.site, false)

			c.setPassword("bob", "")
			c.addPasskey("bob", "new")
			c.mustSubmit(c.site, command.RemovePasskey{Tenant: c.tenant, User: "bob", Passkey: "old"})
			c.hire(c.tenant, "dee")
			if bothChanged {
				c.mustSubmit(fork, command.SetUserStatus{Tenant: c.tenant, User: "bob", Status: entity.Enabled})
			}

			lost := c.snapshot(c.site)
			c.must(c.restoreSteps(fork, lost, 1, func() {}))
			if v := fork.view(); len(v.User("bob").Passkeys) > 0 || v.User("dee") != nil {
				c.failf("want an interruption just after the step that removes bob's passkey")
			}

			plan, err := lost.Plan(fork.view(), c.restoreOptions(false))
			c.must(err)
			for _, want := range []string{"bob keeps the current password", "bob does not get a lost passkey"} {
				if !strings.Contains(strings.Join(plan.Skipped.Lines, "\n"), want) {
					c.failf("the repeated restore lists %q, want %q", plan.Skipped.Lines, want)
				}
			}

			c.restore(fork, lost, false, false)
			c.wantApprovers(fork, "ann", "bob")
		})
	}
}

func TestLastOperatorIsToldOfKeptPassword(t *testing.T) {
	playTeam(t, func(c *team) {
		fork := c.promote(c.site, false)
		for _, u := range fork.view().Tenant(c.tenant).Users() {
			if u.ID != "bob" {
				c.mustSubmit(fork, command.SetUserStatus{Tenant: c.tenant, User: u.ID, Status: entity.Disabled})
			}
		}
		c.record(fork, "", "bob")

		c.setPassword("bob", "")
		c.mustSubmit(c.site, command.SetUserRoles{Tenant: c.tenant, User: "bob", Roles: []entity.Role{entity.Owner}})

		if listed := c.toRepeat(fork, c.snapshot(c.site)); !strings.Contains(listed, "bob keeps the current password") {
			c.failf("want bob's password among the writes to repeat, got:\n%s", listed)
		}
		c.merge(fork, c.site)
		c.wantApprovers(fork, "bob")
	})
}

func TestLostRevocationOfApproverWins(t *testing.T) {
	for name, lose := range map[string]func(*team){
		"reset": func(c *team) { c.setPassword("bob", "ann") },
		"reset, then changed": func(c *team) {
			c.setPassword("bob", "ann")
			c.setPassword("bob", "")
		},
		"contained": func(c *team) { c.mustSubmit(c.site, command.ContainUser{Tenant: c.tenant, User: "bob"}) },
		"deleted":   func(c *team) { c.mustSubmit(c.site, command.DeleteUser{Tenant: c.tenant, User: "bob"}) },
		"changed, then disabled": func(c *team) {
			c.setPassword("bob", "")
			c.mustSubmit(c.site, command.SetUserStatus{Tenant: c.tenant, User: "bob", Status: entity.Disabled})
		},
	} {
		t.Run(name, func(t *testing.T) {
			playTeam(t, func(c *team) {
				fork := c.promote(c.site, false)
				c.record(fork, "", "ann", "bob")
				lose(c)

				c.restore(fork, c.snapshot(c.site), true, false)
				c.wantApprovers(fork, "ann")
			})
		})
	}
}

// resetAgain has ann reset bob, who is an approver before and afterward and ends with a password of his own.
func (c *team) resetAgain() {
	removal := entity.ApproverChange{Remove: []string{"bob"}}
	for _, by := range []string{"ann", "cyd"} {
		c.mustSubmit(c.site, command.ChangeApprovers{Change: removal, By: by, At: c.now})
	}
	c.wantApprovers(c.site, "ann", "cyd")

	c.setPassword("bob", "ann")
	c.setPassword("bob", "")
	c.record(c.site, "ann", "bob")
	c.record(c.site, "cyd", "bob")
	c.wantApprovers(c.site, "ann", "bob", "cyd")
}

func TestLostSecondResetOfApproverWins(t *testing.T) {
	for name, test := range map[string]struct {
		version uint32
		lose    func(c *team, fork *site)
	}{
		"newest version": {newestVersion, func(c *team, _ *site) { c.resetAgain() }},
		"version 6":      {6, func(c *team, _ *site) { c.resetAgain() }},
		"before an upgrade": {6, func(c *team, fork *site) {
			c.resetAgain()
			c.finalize(c.site)
			c.finalize(fork)
			c.setPassword("bob", "")
		}},
		"both changed": {newestVersion, func(c *team, fork *site) {
			c.resetAgain()
			c.mustSubmit(fork, command.SetUserStatus{Tenant: c.tenant, User: "bob", Status: entity.Enabled})
		}},
		"through a third site": {newestVersion, func(c *team, _ *site) {
			third := c.promote(c.site, false)
			c.resetAgain()
			c.mustSubmit(third, command.SetPassword{Tenant: c.tenant, User: "bob", Password: "own"})
			c.merge(third, c.site)
			c.site = third
		}},
	} {
		t.Run(name, func(t *testing.T) {
			playTeamAt(t, test.version, func(c *team) {
				c.setPassword("bob", "ann")
				c.setPassword("bob", "")
				c.record(c.site, "", "ann", "bob", "cyd")
				fork := c.promote(c.site, false)
				test.lose(c, fork)

				c.merge(fork, c.site)
				c.wantApprovers(fork, "ann", "cyd")
				if got, want := fork.view().User("bob").Password, c.site.view().User("bob").Password; got != want {
					c.failf("bob's password is %q, want %q", got, want)
				}
			})
		})
	}
}

func TestApproverResetBeforeUpgradeSurvivesOwnLostChanges(t *testing.T) {
	for _, version := range []uint32{4, 6} {
		playTeamAt(t, version, func(c *team) {
			c.setPassword("bob", "ann")
			c.finalize(c.site)
			c.record(c.site, "", "ann", "bob")
			fork := c.promote(c.site, false)

			c.setPassword("bob", "")
			c.setPassword("bob", "")

			c.merge(fork, c.site)
			c.wantApprovers(fork, "ann", "bob")
		})
	}
}

func TestRollbackSparesOnlyItsApprovers(t *testing.T) {
	playTeam(t, func(c *team) {
		c.mustSubmit(c.site, statetest.NewTenant("other"))
		c.mustSubmit(c.site, command.SetTenantStatus{Tenant: "other", Status: entity.Disabled})
		c.mustSubmit(c.site, command.SetUserRoles{Tenant: c.tenant, User: "ann", Roles: []entity.Role{entity.Viewer}})
		older := c.snapshot(c.site)

		c.mustSubmit(c.site, command.SetTenantStatus{Tenant: "other", Status: entity.Enabled})
		c.mustSubmit(c.site, command.SetUserRoles{Tenant: c.tenant, User: "ann", Roles: []entity.Role{entity.Operator}})
		c.hire("other", "dee")
		c.hire(c.tenant, "eve")
		c.record(c.site, "", "ann", "dee", "eve")

		c.restoreAndUndo(c.site, older)
		c.wantApprovers(c.site, "ann", "dee")
	})
}

func TestRecoveryOfSuccessorsIndependence(t *testing.T) {
	playTeam(t, func(c *team) {
		wantVouched := func(s *site, want bool, when string) {
			if got := s.view().User("cyd").VouchedAt != 0; got != want {
				c.failf("%s: the successor is independent: %t, want %t", when, got, want)
			}
		}

		c.record(c.site, "", "ann", "bob")
		idle := c.promote(c.site, false)
		busy := c.promote(c.site, false)
		c.record(c.site, "ann", "cyd")
		c.record(c.site, "bob", "cyd")

		c.merge(idle, c.site)
		wantVouched(idle, true, "after a lost recording")

		c.mustSubmit(busy, command.SetPassword{Tenant: c.tenant, User: "cyd", Password: "own"})
		c.merge(c.site, busy)
		wantVouched(c.site, true, "after a lost password change")

		c.mustSubmit(idle, command.SetPassword{Tenant: c.tenant, User: "cyd", Password: "reset", By: "bob"})
		c.merge(c.site, idle)
		wantVouched(c.site, false, "after a lost reset")
	})
}
