package masterkeys_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"cryptoserve/engine"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/kmipobjects"
	"cryptoserve/engine/service/masterkeys"
	"cryptoserve/engine/service/settings"
)

func TestKMIPObjectIsRecoverableAfterMasterKeyRotation(t *testing.T) {
	c := testbed.NewClusterFixture(t, func(cfg *engine.Config) {
		cfg.Nodes.MasterKeys, cfg.Settings.Nodes = &testbed.HSMMasterKeys{}, &enginetest.Peers{}
	})
	c.RotatesMasterKeys()
	largest := strings.Repeat("m", entity.MaxSecretBytes)
	raised := map[string]any{entity.SecretBytesSetting: len(largest)}
	c.Check(testbed.ErrorOf(c.Engine.Settings.ChangeClusterSettings(t.Context(), c.Operator, raised, nil, settings.SettingsOptions{})))
	ref, call := c.DestroyedObject(largest)
	unset := []string{entity.SecretBytesSetting} // a lower limit blocks nothing
	c.Check(testbed.ErrorOf(c.Engine.Settings.ChangeClusterSettings(t.Context(), c.Operator, nil, unset, settings.SettingsOptions{})))
	c.Check(testbed.ErrorOf(c.Engine.MasterKeys.RotateMasterKey(t.Context(), testbed.Forced(c.Operator), masterkeys.RotationSpec{})))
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
	if _, m, err := c.Engine.KMIP.GetObject(t.Context(), call(), ref.Path); err != nil || string(m.Reveal()) != largest {
		t.Errorf("the material has %d bytes, %v", m.Len(), err)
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
