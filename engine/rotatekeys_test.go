package engine_test

import (
	"testing"
	"time"

	"cryptoserve/engine"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fleet"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/tools/dev/testenv"
)

// Rotating the master key together with the keys also replaces, exactly once, the stored keys that are not in use at
// the time.
func TestRotateKeysReplacesKeysThatAreNotInUse(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	for name, c := range map[string]struct {
		created   time.Duration // the clock's error when the keys are created
		finalized bool
	}{
		"finalized":             {finalized: true},
		"created in the future": {finalized: true, created: year},
		"not finalized":         {},
	} {
		t.Run(name, func(t *testing.T) {
			options := []option{func(cfg *engine.Config) { cfg.Masters = &hsmMasterKeys{} }}
			if !c.finalized {
				options = append(options, unfinalized)
			}
			w, ctx := newClusterFixture(t, options...), t.Context()
			w.rotatesMasterKeys()
			w.skipAhead(c.created)
			hybrid := engine.ContextSpec{Name: "hybrid", Algorithm: "X25519MLKEM768+AES-256-GCM"}
			other := w.newTenant("other")
			w.newContext(w.tenant, hybrid)
			w.newContext(other, hybrid)
			disabled, suspended := w.newKey(algs.Ed25519, keys.Host), w.newKey(algs.HMACSHA256, keys.Host)
			w.skipAhead(-c.created)
			version := w.store.View().Tenant(w.tenant).NamedKey(suspended).ActiveKey
			w.propose(command.SetContextStatus{Tenant: w.tenant, Name: "hybrid", Status: entity.Disabled})
			w.propose(command.SetKeyDisabled{Tenant: w.tenant, Name: disabled, Disabled: true})
			w.propose(command.SetTenantStatus{Tenant: other, Status: entity.Disabled})
			w.propose(command.SetVersionState{Tenant: w.tenant, Key: version, State: keys.Suspended, At: 1})

			if _, err := w.engine.RotateMasterKey(ctx, w.operator, fleet.RotationSpec{RotateKeys: true}); err != nil {
				t.Fatal(err)
			}
			for range 2 { // generated, then activated
				w.skipAhead(time.Minute)
				w.engine.ReconcileMasterKeys(ctx)
			}
			expect := func(want [4]uint32) {
				t.Helper()
				w.mustRunTasks()
				w.mustRunTasks()
				own, theirs := w.store.View().Tenant(w.tenant), w.store.View().Tenant(other)
				got := [4]uint32{
					own.Context("hybrid").Versions, theirs.Context("hybrid").Versions,
					own.NamedKey(disabled).Versions, own.NamedKey(suspended).Versions,
				}
				if got != want {
					t.Errorf("versions %v, want %v", got, want)
				}
			}
			expect([4]uint32{2, 2, 2, 1})
			if v := w.version(version); v.MasterKey() != 2 || (v.Origin != 0) != c.finalized {
				t.Errorf("sealed under %d with origin %d", v.MasterKey(), v.Origin)
			}
			if _, err := w.engine.ResumeVersion(ctx, w.owner(), version, ""); err != nil {
				t.Fatal(err)
			}
			expect([4]uint32{2, 2, 2, 2})
		})
	}
}
