package recoverytest

import (
	"crypto/sha256"
	"fmt"
	"slices"

	"cryptoserve/cluster/state"
	"cryptoserve/engine/format/seal"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// resealDataKeys moves some of the data keys that may move, or else asks for a reseal.
func resealDataKeys(g *gen) command.Command {
	view := g.site.view()
	g.require(view.Cluster().Since8())

	if due := view.DataKeysToReseal(g.tenant()); len(due) > 0 {
		return resealBatch(view, due[:1+g.IntN(len(due))], g.now)
	}

	v := pick(g, "versions", func(v *keys.Version) bool {
		return v.FromDerivation() && v.MasterKey() != view.Generation(v.Tenant)
	})
	return command.RetireMasterKey{
		Generation: v.MasterKey(), By: g.user().ID, At: g.now, ResealUnder: []uint32{view.Generation(v.Tenant)},
	}
}

// resealBatch uses each version's ID in place of its keys.
func resealBatch(view *state.View, versions []*keys.Version, now int64) command.ResealKeys {
	c := command.ResealKeys{At: now}
	for _, v := range versions {
		size := seal.Overhead + keys.HMACKeyBytes + int(v.Bits)/8
		c.Keys = append(c.Keys, command.ResealedKey{
			Of: command.InVersion, Tenant: v.Tenant, ID: v.ID, Was: sha256.Sum256(v.Sealed),
			Sealed: fmt.Appendf(keys.Mark(view.Generation(v.Tenant)), "%-*s", size, v.ID),
		})
	}
	return c
}

// checkKeyForms requires that a restore leaves each data key in one whole form. It may change that form only to escape a
// lost master key, and must do so if the backup allows it.
func (r *restoration) checkKeyForms(before, after *facts, complete bool) {
	for _, v := range recordsOf[keys.Version](after) {
		if !v.FromDerivation() {
			continue
		}

		derived := !v.Resealed && len(v.Salt) == keys.SaltBytes
		resealed := v.Resealed && len(v.Salt) == 0 && v.WithHMACKey && payload(v.Sealed) == v.ID
		if !derived && !resealed {
			r.failf("%s has lost its key", v.ID)
		}

		old := before.Tenant(v.Tenant).Version(v.ID)
		if old == nil {
			continue
		}
		if old.State == keys.Destroyed {
			r.failf("%s was destroyed and has a key again", v.ID)
		}
		if v.MasterKey() != old.MasterKey() && !isLost(before, old.MasterKey()) && !isLost(after, old.MasterKey()) {
			r.failf("%s has left master key generation %d without need", v.ID, old.MasterKey())
		}

		saved := r.backup.View().Tenant(v.Tenant).Version(v.ID)
		recoverable := saved != nil && saved.FromDerivation() && !isLost(after, saved.MasterKey())
		if complete && recoverable && isLost(before, v.MasterKey()) && isLost(after, v.MasterKey()) {
			r.failf("%s still needs the lost master key generation %d", v.ID, v.MasterKey())
		}
	}
}

// isLost reports whether a state has a record of a master key generation, but cannot use it.
func isLost(f *facts, generation uint32) bool {
	return slices.ContainsFunc(f.MasterKeys(), func(m *entity.MasterKey) bool {
		held := len(m.Lacking(f.Members())) < len(f.ActiveMembers())
		return m.Generation == generation && (m.RetiredAt != 0 || !held)
	})
}

// resealedSite returns a site whose data keys have moved from generation 1 to 2, and its backup from before the rotation.
func (c *scenario) resealedSite() (*site, *backup) {
	s := c.start(newestVersion)
	c.createTransitKey(s)
	earlier := c.snapshot(s)

	c.do(s, rotateMasterKey, rotateMasterKey, rotateMasterKey)
	c.mustSubmit(s, command.RetireMasterKey{Generation: 1, By: c.owner(s), At: c.now, ResealUnder: []uint32{2}})
	c.mustSubmit(s, resealBatch(s.view(), s.view().DataKeysToReseal(c.tenant), c.now))
	return s, earlier
}

func (c *scenario) requireDataKeysUnder(s *site, generation uint32) {
	versions := slices.DeleteFunc(s.view().Tenant(c.tenant).Versions(), func(v *keys.Version) bool { return !v.FromDerivation() })
	elsewhere := slices.ContainsFunc(versions, func(v *keys.Version) bool { return v.MasterKey() != generation })
	if len(versions) == 0 || elsewhere {
		c.failf("want data keys, all under master key generation %d", generation)
	}
}

func (c *scenario) restoreAfterReseal() {
	s, earlier := c.resealedSite()
	c.restore(s, earlier, true, false)
	c.requireDataKeysUnder(s, 2)
}

func (c *scenario) lostResealTarget() {
	s, earlier := c.resealedSite()
	c.mustSubmit(s, command.LoseMasterKey{Generation: 2, Node: s.view().ActiveMembers()[0].ID})

	c.restore(s, earlier, false, false)
	c.requireDataKeysUnder(s, 1)

	c.do(s, rotateMasterKey, rotateMasterKey, rotateMasterKey)
	if due := s.view().DataKeysToReseal(c.tenant); len(due) > 0 {
		c.failf("a rotation moves %d data keys without a request", len(due))
	}
}
