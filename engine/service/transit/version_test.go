package transit_test

import (
	"errors"
	"testing"
	"time"

	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/backups"
	"cryptoserve/engine/service/transit"
)

func TestTransitSelectsOnlySupersededVersions(t *testing.T) {
	t.Parallel()
	w := testbed.NewRecoveryFixture(t)
	ctx, e := t.Context(), w.Engine
	for _, kind := range []entity.TransitType{entity.TransitAES256, entity.TransitEd25519} {
		name := "t-" + string(kind)
		var key transit.KeyInfo
		for i, withdraw := range []func(id string) error{
			nil,
			func(id string) error { return testbed.Second(e.KeyVersions.DeactivateVersion(ctx, w.Owner(), id, "")) },
			func(id string) error { return testbed.Second(e.KeyVersions.SuspendVersion(ctx, w.Owner(), id, "")) },
			func(id string) error {
				return testbed.Second(e.KeyVersions.CompromiseVersion(ctx, w.Owner(), id, "leaked"))
			},
			nil,
		} {
			key = w.CreateTransitKey(transit.KeySpec{Name: name, Type: kind})
			if withdraw != nil {
				w.Check(withdraw(key.ActiveKey()))
				testbed.WantError(t, w.UseVersion(key, 1), fault.KeyState, "its state is")
			}
			if w.SkipAhead(time.Second); key.Signs {
				w.Check(testbed.Second(e.NamedKeys.RotateKey(ctx, w.Owner(), name)))
			} else {
				w.Rotate(name)
			}
			if err := w.UseVersion(key, uint32(i+1)); withdraw == nil && err != nil || withdraw != nil && !errors.Is(err, fault.KeyState) {
				t.Errorf("%s, version %d: %v", kind, i+1, err)
			}
		}
		w.Check(testbed.Second(w.ConfigureTransitKey(name, transit.KeyConfig{MinEncryptionVersion: new(uint32(5))})))
		w.Check(w.UseVersion(key, 5))
		testbed.WantError(t, w.UseVersion(key, 1), fault.KeyState, "min_encryption_version")
		testbed.WantError(t, testbed.Second(e.Transit.HMAC(ctx, w.Call(), &transit.HMACRequest{Key: name, Version: 1})), fault.KeyState, "minimum")
	}
}

func TestTransitSupersededVersionAfterRecovery(t *testing.T) {
	t.Parallel()
	k := testbed.NewRecoveryFixture(t)
	key := k.CreateTransitKey(transit.KeySpec{Name: "t-aes"})
	k.Rotate("t-aes")
	leased := func() uint64 { return k.Store.View().Tenant(k.Tenant).Version(key.ActiveKey()).Leased }
	for _, step := range []func(){func() { k.Check(k.UseVersion(key, 1)) }, k.ForceNew} {
		before := leased()
		if step(); leased() <= before {
			t.Fatalf("the message count went from %d to %d", before, leased())
		}
	}
	for range 2 { // the recovery has left a gap after version 2
		k.SkipAhead(time.Second)
		k.Rotate("t-aes")
	}
	k.Check(k.UseVersion(key, 2))
	k.Propose(command.LeaseUsage{Key: key.ActiveKey(), Count: keys.GCMRandomNonceLimit, Superseded: true})
	if leased() != keys.RotateAt {
		t.Errorf("%d messages were granted", leased())
	}
	testbed.WantError(t, k.UseVersion(key, 1), fault.KeyState, "message limit")
}

// The rebuilt site has rotated the key without knowing that its version was deactivated.
func TestRestoreWithdrawsASupersededVersion(t *testing.T) {
	t.Parallel()
	k := testbed.NewRecoveryFixture(t)
	key := k.CreateTransitKey(transit.KeySpec{Name: "t-aes"})
	early := k.Create("local").Backup
	k.Check(testbed.Second(k.Engine.KeyVersions.DeactivateVersion(t.Context(), k.Owner(), key.ActiveKey(), "")))
	late := k.Create("local").Backup
	k = k.RebuildSite(early)
	k.SkipAhead(time.Minute)
	k.Rotate("t-aes")
	k.Check(k.UseVersion(key, 1))
	k.Check(testbed.Second(k.Restore(late, backups.RestoreSpec{Force: true, NewCluster: true})))
	testbed.WantError(t, k.UseVersion(key, 1), fault.KeyState, "deactivated it")
}
