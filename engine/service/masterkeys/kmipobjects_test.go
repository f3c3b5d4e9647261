package masterkeys_test

import (
	"errors"
	"testing"
	"time"

	"cryptoserve/engine"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/kmipobjects"
	"cryptoserve/engine/service/masterkeys"
)

func TestKMIPObjectIsRecoverableAfterMasterKeyRotation(t *testing.T) {
	c := testbed.NewClusterFixture(t, func(cfg *engine.Config) { cfg.Nodes.MasterKeys = &testbed.HSMMasterKeys{} })
	c.RotatesMasterKeys()
	ref, call := c.DestroyedObject("marmalade")
	c.Check(testbed.ErrorOf(c.Engine.MasterKeys.RotateMasterKey(t.Context(), c.Operator, masterkeys.RotationSpec{})))
	for range 2 { // generate, then activate
		c.Clock.Add(int64(time.Minute))
		c.Engine.MasterKeys.ReconcileMasterKeys(t.Context())
	}
	c.Check(c.RunTasks())
	needs, need := c.Store.View().MasterNeeds(0), keys.Need{What: keys.NeedSecret}
	if needs[1][need] != 0 || needs[2][need] != 1 {
		t.Errorf("the master keys are needed by %v", needs)
	}
	c.Check(testbed.ErrorOf(c.Store.Propose(t.Context(), command.RecoverKMIPObject{Secret: ref, At: 1})))
	if _, m, err := c.Engine.KMIP.GetObject(t.Context(), call(), ref.Path); err != nil || string(m.Reveal()) != "marmalade" {
		t.Errorf("the material is %q, %v", m.Reveal(), err)
	}
}

func TestKMIPObjectIsErasedAfterTheWaitingPeriod(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	ref, call := w.DestroyedObject("marmalade")
	for _, elapsed := range []time.Duration{6 * testbed.Day, 8 * testbed.Day} {
		w.Clock.Store(int64(elapsed))
		w.MustRunTasks()
		o, err := w.Engine.KMIP.DescribeObject(t.Context(), call(), ref.Path)
		w.Check(err)
		erased, stored := elapsed > 7*testbed.Day, w.Store.View().Tenant(w.Tenant).SecretVersion(ref.Store, ref.Path, 1)
		if o.State != entity.ObjectDestroyed || o.Erased != erased || (stored == nil) != erased || (o.Digest == nil) != erased {
			t.Errorf("after %v: %+v", elapsed, o.KMIPObject)
		}
		if _, _, err := w.Engine.KMIP.GetObject(t.Context(), call(), ref.Path); !errors.Is(err, kmipobjects.ErrDestroyed) {
			t.Errorf("after %v, reading it returns %v", elapsed, err)
		}
	}
}
