package recoverytest

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"cryptoserve/cluster/state"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/stamp"
)

func (s *site) since7() bool { return s.view().Cluster().Since7() }

// coldStart renews a site's history as its leader does, and checks that nothing else changes.
func (w *world) coldStart(s *site) {
	if !s.since7() {
		return
	}

	relations := func() (list []stamp.Relation) {
		for _, b := range w.backups {
			list = append(list, stamp.Place(s.view().Past(), b.past()))
		}
		return list
	}
	placed := relations()
	recovery := s.view().Recovery()

	w.logf(s, "COLD START")
	out, changes := w.apply(s, command.RenewHistory{History: w.Uint64() | 1})
	switch {
	case out.Refused != 0 || len(changes) != 1:
		w.failf("a cold start: got %+v and %d writes, want only a new history", out, len(changes))
	case s.view().Recovery() != recovery:
		w.failf("a cold start counts as a recovery")
	case !slices.Equal(relations(), placed):
		w.failf("a cold start changed the places of the backups from %v to %v", placed, relations())
	}
}

// rollBackDisks returns the site that starts from an earlier copy of a site's disks.
func (w *world) rollBackDisks(disks *site) *site {
	s := disks.clone(w.id("site"))
	w.logf(s, "DISK ROLLBACK to %s", disks.name)
	w.coldStart(s)
	return s
}

// survey does what a node does when it finds a backup, and reports whether that proved a rollback.
func (w *world) survey(s *site, b *backup) bool {
	here := s.view().Past()
	if b.relationTo(s) != stamp.Unseen || !stamp.ProvesRollback(here, b.past(), false) {
		return false
	}

	before := w.snapshot(s)
	fork := command.ForkAfterLoss{Origin: here.Origin(), History: w.Uint64() | 1, At: w.now, Reserved: b.past().Reserved}
	w.apply(s, fork)
	w.checkFork(s, before, false)

	fork.History += 2 // as another node proposes it
	if _, changes := w.apply(s, fork); len(changes) > 0 || stamp.ProvesRollback(s.view().Past(), b.past(), false) {
		w.failf("one backup forks the history twice")
	}
	return true
}

// rollBackAny backs up a site, and rolls its disks back to an earlier backup. Clients write before and after the site
// finds the newer one.
func (w *world) rollBackAny(original *site) {
	own := slices.DeleteFunc(slices.Clone(w.backups), func(b *backup) bool { return b.of != original || !b.since7() })
	if len(own) == 0 {
		return
	}

	lost := w.snapshot(original)
	s := w.rollBackDisks(oneOf(w, own...).site)
	w.sites[slices.Index(w.sites, original)] = s
	w.keep(original, lost)
	w.rollbacks++

	for range w.IntN(12) {
		w.try(s, func(g *gen) command.Command {
			c := oneOf(w, w.menu...)(g)
			inner, _ := state.Innermost(c)
			g.require(!command.ConflictsWithLostWrites(inner))
			return c
		})
	}
	if !w.survey(s, lost) && w.holdsUnseen(lost, s.knowledge) {
		w.failf("new writes mask the lost ones in %s", lost.name)
	}

	for range w.IntN(6) {
		w.ordinary(s)
	}
	if entity.ConflictingGeneration(s.view().MasterKeys(), lost.MasterKeys()) == 0 && w.coin() {
		w.restore(s, lost, false, false)
	}
}

func TestDiskRollback(t *testing.T) {
	for name, play := range map[string]func(*scenario){
		"a newer secret stays current after each rollback":    (*scenario).repeatedRollback,
		"a secret that is written before the check is listed": (*scenario).writtenBeforeTheCheck,
		"unordered revocations are listed":                    (*scenario).rollbackBeforeVersion7,
		"an upgraded cluster orders its writes":               (*scenario).rollbackAfterTheUpgrade,
		"restarts without writes do not grow the history":     (*scenario).idleRestarts,
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(1, &tally{accepted: map[reflect.Type]int{}})
			if failure := w.report(func() { play(&scenario{world: w}) }); failure != "" {
				t.Error(failure)
			}
		})
	}
}

// currentValue returns the encrypted value that clients read from the secret of scenario.write.
func (c *scenario) currentValue(s *site) string {
	ref := statetest.NewSecret(c.tenant, "db", 1).Version.SecretRef
	tenant := s.view().Tenant(c.tenant)
	return string(tenant.SecretVersion(ref.Store, ref.Path, tenant.Secret(ref.Store, ref.Path).Current()).Sealed)
}

func (c *scenario) repeatedRollback() {
	s := c.start(newestVersion)
	c.createStore(s)
	c.write(s)
	disks := s.clone("disks")
	c.write(s)

	for range 6 { // each fork reserves a random amount
		lost := c.snapshot(s)
		s = c.rollBackDisks(disks)
		c.survey(s, lost)
		c.write(s)

		newest := c.currentValue(s)
		c.restore(s, lost, false, false)
		if c.currentValue(s) != newest {
			c.failf("the restore reverted a newer secret")
		}
	}
}

// If the target is unreadable at the start, new versions take the numbers of lost ones.
func (c *scenario) writtenBeforeTheCheck() {
	s := c.start(newestVersion)
	c.createStore(s)
	c.write(s)
	disks := s.clone("disks")
	c.write(s)
	c.write(s)
	lost := c.snapshot(s)

	c.releasedFork = true // which allows reused numbers
	s = c.rollBackDisks(disks)
	c.write(s)

	c.survey(s, lost)
	if listed := c.toRepeat(s, lost); !strings.Contains(listed, "write that value again") {
		c.failf("want the newer secret among the writes to repeat, got:\n%s", listed)
	}
	c.restore(s, lost, false, false)
}

// disableAfterACopy disables a user after the disks were copied, and returns the copy and the user.
func (c *scenario) disableAfterACopy(s *site) (*site, *entity.User) {
	create := statetest.NewUser(c.tenant, c.id("user"))
	c.mustSubmit(s, create)

	disks := s.clone("disks")
	c.mustSubmit(s, command.SetUserStatus{Tenant: c.tenant, User: create.User.ID, Status: entity.Disabled})
	for range 3 {
		c.mustSubmit(s, statetest.NewUser(c.tenant, c.id("user")))
	}
	return disks, &create.User
}

// toRepeat returns what the plan of a restore leaves to the operator.
func (c *scenario) toRepeat(s *site, b *backup) string {
	plan, err := b.Plan(s.view(), c.restoreOptions(false))
	c.must(err)
	return strings.Join(plan.Skipped.Lines, "\n")
}

func (c *scenario) rollbackBeforeVersion7() {
	for _, newWrites := range []int{1, 4, 8} { // four writes are lost
		for _, upgraded := range []string{"cluster", "cluster and backup"} {
			original := c.start(6)
			disks, user := c.disableAfterACopy(original)
			s := c.rollBackDisks(disks)
			for range newWrites {
				c.mustSubmit(s, statetest.NewUser(c.tenant, c.id("user")))
			}
			c.finalize(s)
			if strings.Contains(upgraded, "backup") {
				c.finalize(original)
			}

			listed := c.toRepeat(s, c.snapshot(original))
			if !strings.Contains(listed, "cannot order") || !strings.Contains(listed, user.Name) {
				c.failf("%d writes, %s upgraded: want a warning and %s, got:\n%s", newWrites, upgraded, user.Name, listed)
			}
		}
	}
}

func (c *scenario) rollbackAfterTheUpgrade() {
	original := c.start(6)
	old := c.snapshot(original)
	c.finalize(original)
	disks, user := c.disableAfterACopy(original)
	lost := c.snapshot(original)

	s := c.rollBackDisks(disks)
	c.mustSubmit(s, statetest.NewUser(c.tenant, c.id("user")))
	c.survey(s, lost)
	if listed := c.toRepeat(s, lost) + c.toRepeat(s, old); listed != "" {
		c.failf("got this to repeat, want nothing:\n%s", listed)
	}

	c.restore(s, lost, false, false)
	if s.view().User(user.ID).Status != entity.Disabled {
		c.failf("the lost revocation did not return")
	}
}

func (c *scenario) idleRestarts() {
	s := c.start(newestVersion)
	for range 3 {
		c.coldStart(s)
		c.keep(s, c.snapshot(s))
	}

	if seen := s.view().Past().Seen; len(seen) != 1 {
		c.failf("got the histories %v, want only the first", seen)
	}
}
