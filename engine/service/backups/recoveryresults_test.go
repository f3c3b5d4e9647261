package backups_test

import (
	"testing"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/backups"
	"cryptoserve/engine/service/transit"
)

// No recovery rotates a key, immediately or when a node next leases a message budget, and none brings a budget near the
// level that raises CryptoServeKeyBudgetLow.
func TestRecoveryKeepsDeterministicOutputs(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		run     func(k *testbed.BackupFixture, backup string) *testbed.BackupFixture
		charged bool
	}{
		"in place": {run: func(k *testbed.BackupFixture, backup string) *testbed.BackupFixture {
			k.Check(testbed.Second(k.Restore(backup, backups.RestoreSpec{Force: true})))
			return k
		}},
		"site":      {charged: true, run: func(k *testbed.BackupFixture, backup string) *testbed.BackupFixture { return k.RebuildSite(backup) }},
		"force-new": {charged: true, run: func(k *testbed.BackupFixture, _ string) *testbed.BackupFixture { k.ForceNew(); return k }},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k := testbed.NewRecoveryFixture(t)
			counted := k.CreateTransitKey(transit.KeySpec{Name: "t-random"}).ActiveKey()
			k.CreateTransitKey(transit.KeySpec{Name: "t-convergent", Derived: true, Convergent: true})
			k.StoreTransitKey("t-imported", entity.TransitKey{Type: entity.TransitAES256}, testbed.KnownSecret(1))
			k.StoreTransitKey("t-pair", entity.TransitKey{Type: entity.TransitEd25519}, k.KnownPair(algs.Ed25519))
			want := k.DeterministicOutputs()
			leased := func() uint64 { return k.Store.View().Tenant(k.Tenant).Version(counted).Leased }
			before := leased()

			k = c.run(k, k.Create("local").Backup)
			if after := leased(); after < before || (after > before) != c.charged {
				t.Errorf("the message count went from %d to %d", before, after)
			}
			for round := range 3 {
				if got := k.DeterministicOutputs(); got != want {
					t.Fatalf("after %d restarts, the outputs are\n%swant\n%s", round, got, want)
				}
				k.Restart()
			}
			if leased() <= before {
				t.Error("no message budget was leased after the recovery")
			}
			for _, v := range k.Store.View().Tenant(k.Tenant).Versions() {
				if used := float64(v.Leased) / float64(keys.GCMRandomNonceLimit); used > 0.05 {
					t.Errorf("%s has used %.4f of its message budget", v.ID, used)
				}
			}
		})
	}
}
