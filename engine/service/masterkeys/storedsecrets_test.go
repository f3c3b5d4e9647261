package masterkeys_test

import (
	"slices"
	"testing"
	"time"

	"cryptoserve/engine"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/masterkeys"
	"cryptoserve/engine/service/secrets"
)

func TestMasterKeyRotationReencryptsSecrets(t *testing.T) {
	c := testbed.NewClusterFixture(t, func(cfg *engine.Config) { cfg.Nodes.MasterKeys = &testbed.HSMMasterKeys{} })
	c.RotatesMasterKeys()
	call := c.WriteSecret("marmalade")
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
	if v, err := c.Engine.Secrets.ReadSecret(t.Context(), call(), testbed.StoredSecret, 1); err != nil || string(v.Data.Reveal()) != "marmalade" {
		t.Errorf("the secret is %q, %v", v.Data.Reveal(), err)
	}
}

func TestSecretIsErasedAfterTheWaitingPeriod(t *testing.T) {
	t.Parallel()
	defer testbed.ExpectValues(t, "secret.write")
	defer testbed.ExpectValues(t, "secret.shred")
	w := testbed.New(t)
	call := w.WriteSecret("marmalade")
	w.Check(testbed.ErrorOf(w.Engine.Secrets.DestroySecret(t.Context(), call(), testbed.StoredSecret, secrets.Destruction{Versions: []uint32{1}})))
	for _, step := range []struct {
		elapsed time.Duration
		size    int
	}{{6 * testbed.Day, len("marmalade")}, {8 * testbed.Day, 0}} {
		w.Clock.Store(int64(step.elapsed))
		w.MustRunTasks()
		m, err := w.Engine.Secrets.SecretMetadata(t.Context(), call(), testbed.StoredSecret)
		if err != nil {
			t.Fatal(err)
		}
		if versions := slices.Collect(m.Versions); len(versions) != 1 || versions[0].Size != step.size {
			t.Errorf("after %v: %+v; want a version of %d bytes", step.elapsed, versions, step.size)
		}
	}
}
