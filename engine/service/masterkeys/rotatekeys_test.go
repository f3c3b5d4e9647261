package masterkeys_test

import (
	"testing"
	"time"

	"cryptoserve/engine"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/contexts"
	"cryptoserve/engine/service/masterkeys"
	"cryptoserve/tools/dev/testenv"
)

// Rotating the master key together with the keys also replaces, exactly once, the stored keys that are not in use at
// the time.
func TestRotateKeysReplacesKeysThatAreNotInUse(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	for name, clockError := range map[string]time.Duration{"created now": 0, "created in the future": testbed.Year} {
		t.Run(name, func(t *testing.T) {
			w := testbed.NewClusterFixture(t, func(cfg *engine.Config) { cfg.Nodes.MasterKeys = &testbed.HSMMasterKeys{} })
			ctx := t.Context()
			w.RotatesMasterKeys()
			w.SkipAhead(clockError)
			hybrid := contexts.ContextSpec{Name: "hybrid", Algorithm: "X25519MLKEM768+AES-256-GCM"}
			other := w.NewTenant("other")
			w.NewContext(w.Tenant, hybrid)
			w.NewContext(other, hybrid)
			disabled, suspended := w.NewKey(algs.Ed25519, keys.Host), w.NewKey(algs.HMACSHA256, keys.Host)
			w.SkipAhead(-clockError)
			version := w.Store.View().Tenant(w.Tenant).NamedKey(suspended).ActiveKey
			w.Propose(command.SetContextStatus{Tenant: w.Tenant, Name: "hybrid", Status: entity.Disabled})
			w.Propose(command.SetKeyDisabled{Tenant: w.Tenant, Name: disabled, Disabled: true})
			w.Propose(command.SetTenantStatus{Tenant: other, Status: entity.Disabled})
			w.Propose(command.SetVersionState{Tenant: w.Tenant, Key: version, State: keys.Suspended, At: 1})

			if _, err := w.Engine.MasterKeys.RotateMasterKey(ctx, testbed.Forced(w.Operator), masterkeys.RotationSpec{RotateKeys: true}); err != nil {
				t.Fatal(err)
			}
			for range 2 { // generated, then activated
				w.SkipAhead(time.Minute)
				w.Engine.MasterKeys.ReconcileMasterKeys(ctx)
			}
			expect := func(want [4]uint32) {
				t.Helper()
				w.MustRunTasks()
				w.MustRunTasks()
				own, theirs := w.Store.View().Tenant(w.Tenant), w.Store.View().Tenant(other)
				got := [4]uint32{
					own.Context("hybrid").Versions, theirs.Context("hybrid").Versions,
					own.NamedKey(disabled).Versions, own.NamedKey(suspended).Versions,
				}
				if got != want {
					t.Errorf("versions %v, want %v", got, want)
				}
			}
			expect([4]uint32{2, 2, 2, 1})
			if v := w.Version(version); v.MasterKey() != 2 || v.Origin == 0 {
				t.Errorf("sealed under %d with origin %d", v.MasterKey(), v.Origin)
			}
			if _, err := w.Engine.KeyVersions.ResumeVersion(ctx, w.Owner(), version, ""); err != nil {
				t.Fatal(err)
			}
			expect([4]uint32{2, 2, 2, 2})
		})
	}
}

func TestPostdatedMasterKeyRotatesKeysOnce(t *testing.T) {
	w := testbed.NewClusterFixture(t, func(cfg *engine.Config) { cfg.Nodes.MasterKeys = &testbed.HSMMasterKeys{} })
	w.RotatesMasterKeys()
	name := w.NewKey(algs.HMACSHA256, keys.Host)
	_, err := w.Engine.MasterKeys.RotateMasterKey(t.Context(), testbed.Forced(w.Operator), masterkeys.RotationSpec{RotateKeys: true})
	w.Check(err)
	for range 2 { // generated, then activated
		w.SkipAhead(time.Hour)
		w.Engine.MasterKeys.ReconcileMasterKeys(t.Context())
	}

	for _, step := range []time.Duration{-2 * time.Hour, 3 * time.Hour} {
		w.SkipAhead(step)
		w.MustRunTasks()
		w.MustRunTasks()
		if got := w.Store.View().Tenant(w.Tenant).NamedKey(name).Versions; got != 2 {
			t.Fatalf("after a step of %v: got %d versions, want 2", step, got)
		}
	}
}
