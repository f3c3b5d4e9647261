package engine_test

import (
	"errors"
	"testing"
	"time"

	"cryptoserve/engine"
	"cryptoserve/engine/fleet"
	"cryptoserve/engine/iam"
	"cryptoserve/engine/kmipobjects"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/usecase"
)

// destroyedObject registers and destroys a KMIP object. It also returns a source of calls by the object's client.
func (w *fixture) destroyedObject(material string) (entity.SecretRef, func() *usecase.Call) {
	w.t.Helper()
	ctx := w.t.Context()
	w.check(errorOf(w.store.Propose(ctx, command.CreateSecretStore{
		Store: entity.SecretStore{Tenant: w.tenant, Name: "array", ID: "store_array", KMIP: true},
	})))
	app, err := w.engine.CreateApplication(ctx, w.appliance(w.tenant), iam.ApplicationSpec{
		Name: "array", SecretGrants: []entity.SecretGrant{{Store: "array", Path: "*", Read: true, Write: true}},
	})
	w.check(err)
	call := func() *usecase.Call { return callOf(subject(app)) }
	draft := entity.KMIPObject{ObjectMaterial: entity.ObjectMaterial{Type: entity.ObjectOpaque}}
	o, err := w.engine.RegisterObject(ctx, call(), draft, []byte(material))
	w.check(err)
	w.check(w.engine.DestroyObject(ctx, call(), o.ID))
	return entity.SecretRef{Tenant: w.tenant, Store: o.Store, Path: o.ID}, call
}

func TestKMIPObjectIsRecoverableAfterMasterKeyRotation(t *testing.T) {
	c := newClusterFixture(t, func(cfg *engine.Config) { cfg.Masters = &hsmMasterKeys{} })
	c.rotatesMasterKeys()
	ref, call := c.destroyedObject("marmalade")
	c.check(errorOf(c.engine.RotateMasterKey(t.Context(), c.operator, fleet.RotationSpec{})))
	for range 2 { // generate, then activate
		c.clock.Add(int64(time.Minute))
		c.engine.ReconcileMasterKeys(t.Context())
	}
	c.check(c.runTasks())
	needs, need := c.store.View().MasterNeeds(0), keys.Need{What: keys.NeedSecret}
	if needs[1][need] != 0 || needs[2][need] != 1 {
		t.Errorf("the master keys are needed by %v", needs)
	}
	c.check(errorOf(c.store.Propose(t.Context(), command.RecoverKMIPObject{Secret: ref, At: 1})))
	if _, m, err := c.engine.GetObject(t.Context(), call(), ref.Path); err != nil || string(m.Reveal()) != "marmalade" {
		t.Errorf("the material is %q, %v", m.Reveal(), err)
	}
}

func TestKMIPObjectIsErasedAfterTheWaitingPeriod(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	ref, call := w.destroyedObject("marmalade")
	for _, elapsed := range []time.Duration{6 * day, 8 * day} {
		w.clock.Store(int64(elapsed))
		w.mustRunTasks()
		o, err := w.engine.DescribeObject(t.Context(), call(), ref.Path)
		w.check(err)
		erased, stored := elapsed > 7*day, w.store.View().Tenant(w.tenant).SecretVersion(ref.Store, ref.Path, 1)
		if o.State != entity.ObjectDestroyed || o.Erased != erased || (stored == nil) != erased || (o.Digest == nil) != erased {
			t.Errorf("after %v: %+v", elapsed, o.KMIPObject)
		}
		if _, _, err := w.engine.GetObject(t.Context(), call(), ref.Path); !errors.Is(err, kmipobjects.ErrDestroyed) {
			t.Errorf("after %v, reading it returns %v", elapsed, err)
		}
	}
}
