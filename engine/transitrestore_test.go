package engine_test

import (
	"testing"

	"cryptoserve/cluster/state"
	"cryptoserve/engine"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// useTransitKeys uses a generated key, an imported key and an imported key pair. It returns a function that checks that
// their output still decrypts and verifies.
func (w *fixture) useTransitKeys() (check func()) {
	w.t.Helper()
	ctx, e, app := w.t.Context(), w.engine, subject(w.newTransitManager("transit", "t-"))
	must := func(out engine.TransitResult, err error) []byte {
		w.t.Helper()
		w.check(err)
		return out.Data
	}
	w.check(second(e.CreateTransitKey(ctx, callOf(app), engine.TransitKeySpec{Name: "t-generated", Derived: true})))
	w.storeTransitKey("t-imported", derivedAES, knownSecret(1))
	w.storeTransitKey("t-pair", entity.TransitKey{Type: entity.TransitEd25519}, w.knownPair(algs.Ed25519))
	// outputs returns deterministic results of version 1, which are equal only if its keys are.
	outputs := func() (all string) {
		for _, name := range []string{"t-generated", "t-imported", "t-pair"} {
			all += string(must(e.TransitHMAC(ctx, callOf(app), &engine.TransitHMACRequest{Key: name, Version: 1})))
		}
		return all + string(must(e.TransitSign(ctx, callOf(app), &engine.TransitSignRequest{Key: "t-pair"})))
	}
	before := outputs()
	sealed := []*engine.TransitRequest{{Key: "t-generated"}, {Key: "t-imported"}}
	for _, in := range sealed {
		in.Context = []byte("row")
		in.Data = must(e.TransitEncrypt(ctx, callOf(app), in))
	}
	return func() {
		w.t.Helper()
		restarted, err := engine.New(engine.Config{HSM: w.hsm, Store: w.store, Audit: w.audit, Now: w.now}) // no cached keys
		w.check(err)
		defer restarted.Close()
		e = restarted
		for _, in := range sealed {
			must(e.TransitDecrypt(ctx, callOf(app), in))
		}
		if outputs() != before {
			w.t.Error("the HMACs or signatures of transit keys changed")
		}
	}
}

// forkedBackup returns a backup of a copy of the state to which commands were applied.
func (w *fixture) forkedBackup(commands ...command.Command) *state.Backup {
	w.t.Helper()
	view, db := w.store.Node.View(), state.New()
	txn := db.Txn(true)
	w.check(view.EncodeItems(func(item []byte) error { return second(state.DecodeItems(txn, item)) }))
	for _, c := range commands {
		if out := state.Apply(txn, view.Applied()+1, c); out.Refused != 0 {
			w.t.Fatal(out)
		}
	}
	txn.Commit()
	b, err := state.NewBackup(state.NewView(db, view.Applied()), view.Cluster().ID, 1)
	w.check(err)
	return b
}

// restoreState restores a backup in place, without rolling access back.
func (w *fixture) restoreState(b *state.Backup) {
	w.t.Helper()
	propose := func(c command.Command) (command.Outcome, error) { return w.store.Propose(w.t.Context(), c) }
	w.check(b.Restore(w.store.Node.View, entity.RestoreOptions{At: w.now().UnixMilli()}, propose))
}

// A cluster that lost a rotation gives the same number to another version. Restoring a backup that has the lost version
// keeps both, and a transit ciphertext names only the number.
func TestTransitKeysSurviveRestore(t *testing.T) {
	t.Parallel()
	w := newTransitKeyFixture(t)
	lost := *w.createTransitKey(engine.TransitKeySpec{Name: "t-key"}).Versions[0]
	lost.ID, lost.Number, lost.Salt = keys.NewID("t-key", [8]byte{2}), 2, make([]byte, keys.SaltBytes)
	backup := w.forkedBackup(command.RotateContext{Version: lost})
	var sealed []engine.TransitRequest
	for range 3 {
		sealed = append(sealed, w.transitSealed(engine.TransitRequest{Key: "t-key"}))
		w.rotate("t-key")
	}
	newerKeysWork := w.useTransitKeys()
	reused := w.store.View().Tenant(w.tenant).VersionNumbered("t-key", "", 2)

	w.restoreState(backup)
	for _, in := range sealed {
		if out, err := w.transitDecrypt(in); err != nil || string(out.Data) != "p" {
			t.Errorf("%s: %v", in.Data[:8], err)
		}
	}
	w.check(second(w.transitDecrypt(w.transitSealed(engine.TransitRequest{Key: "t-key"}))))
	if info, err := w.engine.ReadTransitKey(t.Context(), w.call(), "t-key"); err != nil || info.Latest() != 4 {
		t.Errorf("the active version changed: version %d, %v", info.Latest(), err)
	}
	w.propose(command.ScheduleDestruction{Tenant: w.tenant, Key: reused.ID, At: 1, Wait: 1})
	wantError(t, second(w.transitDecrypt(sealed[1])), fault.DecryptFailed, "")
	newerKeysWork()
}
