package engine_test

import (
	"slices"
	"testing"
	"time"

	"cryptoserve/engine"
	"cryptoserve/engine/fleet"
	"cryptoserve/engine/iam"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/secrets"
	"cryptoserve/engine/usecase"
)

var storedSecret = secrets.Ref{Store: "team/kv", Path: "shop/db#1"}

// writeSecret stores storedSecret and returns a source of calls by an application that may read it.
func (w *fixture) writeSecret(value string) func() *usecase.Call {
	w.t.Helper()
	ctx := w.t.Context()
	w.check(errorOf(w.engine.CreateSecretStore(ctx, w.appliance(w.tenant), storedSecret.Store)))
	app, err := w.engine.CreateApplication(ctx, w.appliance(w.tenant), iam.ApplicationSpec{
		Name: "database", SecretGrants: []entity.SecretGrant{{Store: storedSecret.Store, Path: "*", Read: true, Write: true}},
	})
	w.check(err)
	call := func() *usecase.Call { return callOf(subject(app)) }
	w.check(errorOf(w.engine.WriteSecret(ctx, call(), storedSecret, []byte(value), nil)))
	return call
}

// addSecretUseCases adds the operations on stored secrets that respond from local state.
func (w *fixture) addSecretUseCases(t *testing.T, all map[string]func() (any, error)) {
	t.Helper()
	ctx, e, call := t.Context(), w.engine, w.writeSecret("value")
	all["ReadSecret"] = func() (any, error) {
		out, err := e.ReadSecret(ctx, call(), storedSecret, 0)
		return orNil(out.Data.Len() == 0, out), err
	}
	all["SecretMetadata"] = func() (any, error) {
		out, err := e.SecretMetadata(ctx, call(), storedSecret)
		return orNil(out.Current == 0, out), err
	}
	all["ListSecrets"] = func() (any, error) {
		out, err := e.ListSecrets(ctx, call(), storedSecret.Store, "", usecase.Range{})
		return orNil(out == nil, out), err
	}
	all["ListSecretTree"] = func() (any, error) {
		out, err := e.ListSecretTree(ctx, call(), storedSecret.Store, "", usecase.Range{})
		return orNil(out == nil, out), err
	}
	all["SecretStore"] = func() (any, error) {
		out, err := e.SecretStore(ctx, call(), storedSecret.Store)
		return orNil(out.Record == nil, out), err
	}
	all["OwnPermissions"] = func() (any, error) {
		out, err := e.OwnPermissions(ctx, call(), make([]engine.Permission, 1))
		return orNil(out == nil, out), err
	}
	all["ListSecretStores"] = func() (any, error) {
		out, err := e.ListSecretStores(ctx, call(), usecase.Range{})
		return orNil(out == nil, out), err
	}
}

func TestMasterKeyRotationReencryptsSecrets(t *testing.T) {
	c := newClusterFixture(t, func(cfg *engine.Config) { cfg.Masters = &hsmMasterKeys{} })
	c.rotatesMasterKeys()
	call := c.writeSecret("marmalade")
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
	if v, err := c.engine.ReadSecret(t.Context(), call(), storedSecret, 1); err != nil || string(v.Data.Reveal()) != "marmalade" {
		t.Errorf("the secret is %q, %v", v.Data.Reveal(), err)
	}
}

func TestSecretIsErasedAfterTheWaitingPeriod(t *testing.T) {
	t.Parallel()
	defer expectValues(t, "secret.write")
	defer expectValues(t, "secret.shred")
	w := newFixture(t)
	call := w.writeSecret("marmalade")
	w.check(errorOf(w.engine.DestroySecret(t.Context(), call(), storedSecret, secrets.Destruction{Versions: []uint32{1}})))
	for _, step := range []struct {
		elapsed time.Duration
		size    int
	}{{6 * day, len("marmalade")}, {8 * day, 0}} {
		w.clock.Store(int64(step.elapsed))
		w.mustRunTasks()
		m, err := w.engine.SecretMetadata(t.Context(), call(), storedSecret)
		if err != nil {
			t.Fatal(err)
		}
		if versions := slices.Collect(m.Versions); len(versions) != 1 || versions[0].Size != step.size {
			t.Errorf("after %v: %+v; want a version of %d bytes", step.elapsed, versions, step.size)
		}
	}
}
