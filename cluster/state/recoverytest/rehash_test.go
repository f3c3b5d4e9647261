package recoverytest

import (
	"fmt"
	"testing"

	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

func (c *team) rehash(s *site, name string) {
	old := s.view().User(name).Password
	c.mustSubmit(s, command.SetPassword{Tenant: c.tenant, User: name, Password: c.id("rehashed"), RehashOf: old})
}

// Bob has changed his password, and Ann still has her first one, which has no stamp.
func TestRehashDoesNotAffectRestore(t *testing.T) {
	for _, writes := range []string{"none", "lost", "on both sites"} {
		for _, rollBack := range []bool{false, true} {
			plan := func(rehashed bool) (text string) {
				playTeam(t, func(c *team) {
					c.setPassword("bob", "")
					c.record(c.site, "", "ann", "bob")
					fork := c.promote(c.site, false)

					for _, name := range []string{"ann", "bob"} {
						touch := command.SetUserStatus{Tenant: c.tenant, User: name, Status: entity.Enabled}
						if writes != "none" {
							c.mustSubmit(c.site, touch)
						}
						if writes == "on both sites" {
							c.mustSubmit(fork, touch)
						}
						if rehashed {
							c.rehash(fork, name)
						}
					}

					before := *fork.view().User("ann")
					backup := c.snapshot(c.site)
					p, err := backup.Plan(fork.view(), c.restoreOptions(rollBack))
					c.must(err)
					text = fmt.Sprintf("%q %q %q", p.Changed.Lines, p.Kept.Lines, p.Skipped.Lines)

					c.restore(fork, backup, rollBack, false)
					c.wantApprovers(fork, "ann", "bob")
					if fork.view().User("ann").Password != before.Password {
						c.failf("the restore replaced the current hash")
					}
				})
				return text
			}

			if got, want := plan(true), plan(false); got != want {
				t.Errorf("writes %s, rollback %t: after a rehash the plan is\n%s\nwant\n%s", writes, rollBack, got, want)
			}
		}
	}
}
