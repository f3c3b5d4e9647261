package recoverytest

import (
	"reflect"
	"testing"

	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

// An update relies on the origin to describe the current version, whichever site that comes from.
func TestRestoredOriginDescribesTheCurrentVersion(t *testing.T) {
	// A lowercase step runs on the lost site and an uppercase one on the survivor: Update, Label.
	for _, steps := range []string{"u", "U", "uU", "uL"} {
		c := &scenario{world: newWorld(1, &tally{accepted: map[reflect.Type]int{}})}
		if failure := c.report(func() { c.checkOrigin(steps) }); failure != "" {
			t.Errorf("%s: %s", steps, failure)
		}
	}
}

func (c *scenario) checkOrigin(steps string) {
	lost := c.start(newestVersion)
	c.createStore(lost)
	c.importRecreated(lost)
	survivor := c.promote(lost, false)

	ref := entity.SecretRef{Tenant: c.tenant, Store: statetest.Cellar, Path: "db"}
	for _, step := range steps {
		switch step {
		case 'u':
			c.importRecreated(lost)
		case 'U':
			c.importRecreated(survivor)
		default:
			labels := map[string]string{"a": "b"}
			c.mustSubmit(survivor, command.SetSecretMetadata{Secret: ref, Labels: labels, By: "user", At: c.now})
		}
	}

	c.merge(survivor, lost)
	if s := survivor.view().Tenant(c.tenant).Secret(ref.Store, ref.Path); s.Versions < 2 || s.Origin.Offset != s.Versions-1 {
		c.failf("version %d is current with the offset %d, want an update of the source's version 1",
			s.Versions, s.Origin.Offset)
	}
}

// importRecreated imports version 1 of a secret that its source has just created.
func (c *scenario) importRecreated(s *site) {
	c.do(s, func(g *gen) command.Command {
		v := statetest.NewSecret(c.tenant, "db", 1).Version
		v.Sealed = g.sealed(c.tenant)
		v.CreatedAt = g.now

		cmd := command.ImportSecret{Secret: v.SecretRef, CreatedAt: g.now, Version: &v, By: v.CreatedBy, At: g.now}
		if old := s.view().Tenant(c.tenant).Secret(v.Store, v.Path); old != nil {
			v.Number = old.NextVersion()
			cmd.CreatedAt = old.CreatedAt
			cmd.Replaces = old.Versions
			cmd.Seen = old.Stamps.Last()
		}

		cmd.Current = v.Number
		cmd.Origin = &entity.SecretOrigin{Source: entity.ImportSource{Mount: "vault"}, CreatedAt: g.now, Offset: v.Number - 1}
		return cmd
	})
}
