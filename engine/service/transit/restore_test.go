package transit_test

import (
	"testing"

	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/transit"
)

// A cluster that lost a rotation gives the same number to another version. Restoring a backup that has the lost version
// keeps both, and a transit ciphertext names only the number.
func TestTransitKeysSurviveRestore(t *testing.T) {
	t.Parallel()
	w := testbed.NewTransitKeyFixture(t)
	lost := *w.CreateTransitKey(transit.KeySpec{Name: "t-key"}).Versions[0]
	lost.ID, lost.Number, lost.Salt = keys.NewID("t-key", [8]byte{2}), 2, make([]byte, keys.SaltBytes)
	backup := w.ForkedBackup(command.RotateContext{Version: lost})
	var sealed []transit.Request
	for range 3 {
		sealed = append(sealed, w.TransitSealed(transit.Request{Key: "t-key"}))
		w.Rotate("t-key")
	}
	newerKeysWork := w.UseTransitKeys()
	reused := w.Store.View().Tenant(w.Tenant).VersionNumbered("t-key", "", 2)

	w.RestoreState(backup)
	for _, in := range sealed {
		if out, err := w.TransitDecrypt(in); err != nil || string(out.Data) != "p" {
			t.Errorf("%s: got error %v, want plaintext %q", in.Data[:8], err, "p")
		}
	}
	w.Check(testbed.Second(w.TransitDecrypt(w.TransitSealed(transit.Request{Key: "t-key"}))))
	if info, err := w.Engine.Transit.ReadKey(t.Context(), w.Call(), "t-key"); err != nil || info.Latest() != 4 {
		t.Errorf("the active version changed: version %d, %v", info.Latest(), err)
	}
	w.Propose(command.ScheduleDestruction{Tenant: w.Tenant, Key: reused.ID, At: 1, Wait: 1})
	testbed.WantError(t, testbed.Second(w.TransitDecrypt(sealed[1])), fault.DecryptFailed, "")
	newerKeysWork()
}
