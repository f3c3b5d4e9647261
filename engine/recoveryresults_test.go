package engine_test

import (
	"path/filepath"
	"testing"
	"time"

	"cryptoserve/cluster"
	"cryptoserve/engine"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/derive"
	"cryptoserve/engine/fleet"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// newRecoveryFixture returns a fixture whose application manages the transit keys with the prefix "t-".
func newRecoveryFixture(t *testing.T, options ...option) *backupFixture {
	t.Helper()
	targets, path := newTargets(t)
	k := newBackupFixture(t, targets, path, options...)
	k.app = k.newTransitManager("manager", "t-")
	return k
}

// rebuildSite returns a new cluster that was rebuilt from a backup.
func (k *backupFixture) rebuildSite(id string, options ...option) *backupFixture {
	k.t.Helper()
	ctx := k.t.Context()
	key, err := derive.Key(ctx, sharedHSM, 1, derive.Storage, "rebuilt")
	k.check(err)
	next := newEmptyNode(k.t, "cluster_2", key, k.targets, options...)
	s, err := next.engine.ReadSiteBackup(ctx, id, nil)
	k.check(err)
	k.check(next.engine.RestoreSite(ctx, next.appliance(""), s, entity.Cluster{ID: "cluster_2", MasterKCV: sharedHSM.MasterKCV()}))
	next.tenant, next.app, next.issuedAt = k.tenant, k.app, next.now().Unix()+2 // earlier access tokens are revoked
	return next
}

// restart replaces the engine with one that has no cached keys and no message budgets.
func (w *fixture) restart() {
	w.t.Helper()
	w.engine.Close()
	var err error
	w.engine, err = engine.New(engine.Config{HSM: w.hsm, Store: w.store, Audit: w.audit, Now: w.now})
	w.check(err)
	w.t.Cleanup(w.engine.Close)
}

// forceNew stops the node, forces a new cluster as force-new and a promotion do, and starts the node again.
func (w *fixture) forceNew() {
	w.t.Helper()
	key, err := derive.Key(w.t.Context(), sharedHSM, 1, derive.Storage, w.t.Name())
	w.check(err)
	config := cluster.Config{
		Dir: filepath.Join(w.dir, "raft"), NodeID: "node_1", ClusterID: "cluster_1", StorageKey: key,
		ElectionTimeout: 5 * time.Millisecond,
	}
	w.addSelf("node_1", command.LatestVersion())
	w.engine.WaitBackground()
	w.check(w.store.Close())
	w.check(second(cluster.Recover(config)))
	w.store.Node, err = cluster.Open(w.t.Context(), config)
	w.check(err)
	w.restart()
}

// deterministicOutputs returns the results that clients store and compare, each from its key's active version.
func (w *fixture) deterministicOutputs() (all string) {
	w.t.Helper()
	add := func(out engine.TransitResult, err error) {
		w.t.Helper()
		w.check(err)
		all += string(out.Data) + "\n"
	}
	ctx, row := w.t.Context(), []byte("row")
	add(w.transitEncrypt(engine.TransitRequest{Key: "t-convergent", Data: row, Context: row}))
	add(w.engine.TransitSign(ctx, w.call(), &engine.TransitSignRequest{Key: "t-pair"}))
	for _, name := range []string{"t-random", "t-imported"} {
		w.transitSealed(engine.TransitRequest{Key: name}) // leases a message budget, which is what rotates a key
	}
	for _, name := range []string{"t-random", "t-imported", "t-convergent", "t-pair"} {
		add(w.engine.TransitHMAC(ctx, w.call(), &engine.TransitHMACRequest{Key: name}))
	}
	return all
}

// No recovery rotates a key, immediately or when a node next leases a message budget, and none brings a budget near the
// level that raises CryptoServeKeyBudgetLow.
func TestRecoveryKeepsDeterministicOutputs(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		run     func(k *backupFixture, backup string) *backupFixture
		charged bool
	}{
		"in place": {run: func(k *backupFixture, backup string) *backupFixture {
			k.check(second(k.restore(backup, fleet.RestoreSpec{Force: true})))
			return k
		}},
		"site":      {charged: true, run: func(k *backupFixture, backup string) *backupFixture { return k.rebuildSite(backup) }},
		"force-new": {charged: true, run: func(k *backupFixture, _ string) *backupFixture { k.forceNew(); return k }},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k := newRecoveryFixture(t)
			counted := k.createTransitKey(engine.TransitKeySpec{Name: "t-random"}).ActiveKey()
			k.createTransitKey(engine.TransitKeySpec{Name: "t-convergent", Derived: true, Convergent: true})
			k.storeTransitKey("t-imported", entity.TransitKey{Type: entity.TransitAES256}, knownSecret(1))
			k.storeTransitKey("t-pair", entity.TransitKey{Type: entity.TransitEd25519}, k.knownPair(algs.Ed25519))
			want := k.deterministicOutputs()
			leased := func() uint64 { return k.store.View().Tenant(k.tenant).Version(counted).Leased }
			before := leased()

			k = c.run(k, k.create("local").Backup)
			if after := leased(); after < before || (after > before) != c.charged {
				t.Errorf("the message count went from %d to %d", before, after)
			}
			for round := range 3 {
				if got := k.deterministicOutputs(); got != want {
					t.Fatalf("after %d restarts, the outputs are\n%swant\n%s", round, got, want)
				}
				k.restart()
			}
			if leased() <= before {
				t.Error("no message budget was leased after the recovery")
			}
			for _, v := range k.store.View().Tenant(k.tenant).Versions() {
				if used := float64(v.Leased) / float64(keys.GCMRandomNonceLimit); used > 0.05 {
					t.Errorf("%s has used %.4f of its message budget", v.ID, used)
				}
			}
		})
	}
}
