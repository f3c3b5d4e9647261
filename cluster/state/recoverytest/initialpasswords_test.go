package recoverytest

import (
	"testing"

	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

func (c *team) wantInitialPassword(s *site, name string, want bool) {
	if got := s.view().User(name).InitialPassword; got != want {
		c.failf("InitialPassword of %s is %t, want %t", name, got, want)
	}
}

func TestInitialPasswordMarkFollowsTheRestoredPassword(t *testing.T) {
	for _, bothChanged := range []bool{false, true} {
		playTeam(t, func(c *team) {
			c.setPassword("bob", "ann")
			fork := c.promote(c.site, false)

			c.setPassword("bob", "")
			c.setPassword("cyd", "ann")
			if bothChanged {
				for _, name := range []string{"bob", "cyd"} {
					c.mustSubmit(fork, command.SetUserStatus{Tenant: c.tenant, User: name, Status: entity.Enabled})
				}
			}

			c.merge(fork, c.site)
			c.wantInitialPassword(fork, "bob", false)
			c.wantInitialPassword(fork, "cyd", true)
		})
	}
}

func TestApproverKeepsTheMarkWithThePassword(t *testing.T) {
	playTeam(t, func(c *team) {
		c.setPassword("bob", "ann")
		c.record(c.site, "", "ann", "bob")
		fork := c.promote(c.site, false)

		c.setPassword("bob", "") // a restore leaves out an approver's lost password change
		c.merge(fork, c.site)
		c.wantInitialPassword(fork, "bob", true)
	})
}

func TestPasswordResetBeforeVersion9CountsAsChosen(t *testing.T) {
	playTeamAt(t, 8, func(c *team) {
		c.setPassword("bob", "ann")
		c.finalize(c.site)
		c.wantInitialPassword(c.site, "bob", false)
	})
}
