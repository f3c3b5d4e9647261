package engine_test

import (
	"errors"
	"testing"
	"time"

	"cryptoserve/engine"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/fleet"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// useVersion encrypts or signs with a version of a transit key.
func (w *fixture) useVersion(key engine.TransitKeyInfo, number uint32) (err error) {
	w.t.Helper()
	var out engine.TransitResult
	if key.Signs {
		out, err = w.engine.TransitSign(w.t.Context(), w.call(), &engine.TransitSignRequest{Key: key.Name(), Version: number})
	} else {
		out, err = w.transitEncrypt(engine.TransitRequest{Key: key.Name(), Version: number})
	}
	if err == nil && (out.Version != number || w.store.View().Tenant(w.tenant).Version(w.audit.last.Load().KeyID).Number != number) {
		w.t.Errorf("version %d was not used or not audited: %s", number, out.Data)
	}
	return err
}

func TestTransitSelectsOnlySupersededVersions(t *testing.T) {
	t.Parallel()
	w := newRecoveryFixture(t)
	ctx, e := t.Context(), w.engine
	for _, kind := range []entity.TransitType{entity.TransitAES256, entity.TransitEd25519} {
		name := "t-" + string(kind)
		var key engine.TransitKeyInfo
		for i, withdraw := range []func(id string) error{
			nil,
			func(id string) error { return second(e.DeactivateVersion(ctx, w.owner(), id, "")) },
			func(id string) error { return second(e.SuspendVersion(ctx, w.owner(), id, "")) },
			func(id string) error { return second(e.CompromiseVersion(ctx, w.owner(), id, "leaked")) },
			nil,
		} {
			key = w.createTransitKey(engine.TransitKeySpec{Name: name, Type: kind})
			if withdraw != nil {
				w.check(withdraw(key.ActiveKey()))
				wantError(t, w.useVersion(key, 1), fault.KeyState, "its state is")
			}
			if w.skipAhead(time.Second); key.Signs {
				w.check(second(e.RotateKey(ctx, w.owner(), name)))
			} else {
				w.rotate(name)
			}
			if err := w.useVersion(key, uint32(i+1)); withdraw == nil && err != nil || withdraw != nil && !errors.Is(err, fault.KeyState) {
				t.Errorf("%s, version %d: %v", kind, i+1, err)
			}
		}
		w.check(second(w.configureTransitKey(name, engine.TransitKeyConfig{MinEncryptionVersion: new(uint32(5))})))
		w.check(w.useVersion(key, 5))
		wantError(t, w.useVersion(key, 1), fault.KeyState, "min_encryption_version")
		wantError(t, second(e.TransitHMAC(ctx, w.call(), &engine.TransitHMACRequest{Key: name, Version: 1})), fault.KeyState, "minimum")
	}
}

func TestTransitSupersededVersionAfterRecovery(t *testing.T) {
	t.Parallel()
	k := newRecoveryFixture(t)
	key := k.createTransitKey(engine.TransitKeySpec{Name: "t-aes"})
	k.rotate("t-aes")
	leased := func() uint64 { return k.store.View().Tenant(k.tenant).Version(key.ActiveKey()).Leased }
	for _, step := range []func(){func() { k.check(k.useVersion(key, 1)) }, k.forceNew} {
		before := leased()
		if step(); leased() <= before {
			t.Fatalf("the message count went from %d to %d", before, leased())
		}
	}
	for range 2 { // the recovery has left a gap after version 2
		k.skipAhead(time.Second)
		k.rotate("t-aes")
	}
	k.check(k.useVersion(key, 2))
	k.propose(command.LeaseUsage{Key: key.ActiveKey(), Count: keys.GCMRandomNonceLimit, Superseded: true})
	if leased() != keys.RotateAt {
		t.Errorf("%d messages were granted", leased())
	}
	wantError(t, k.useVersion(key, 1), fault.KeyState, "message limit")
}

// The rebuilt site has rotated the key without knowing that its version was deactivated.
func TestRestoreWithdrawsASupersededVersion(t *testing.T) {
	t.Parallel()
	k := newRecoveryFixture(t)
	key := k.createTransitKey(engine.TransitKeySpec{Name: "t-aes"})
	early := k.create("local").Backup
	k.check(second(k.engine.DeactivateVersion(t.Context(), k.owner(), key.ActiveKey(), "")))
	late := k.create("local").Backup
	k = k.rebuildSite(early)
	k.skipAhead(time.Minute)
	k.rotate("t-aes")
	k.check(k.useVersion(key, 1))
	k.check(second(k.restore(late, fleet.RestoreSpec{Force: true, NewCluster: true})))
	wantError(t, k.useVersion(key, 1), fault.KeyState, "deactivated it")
}
