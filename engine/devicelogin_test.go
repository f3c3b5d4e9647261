package engine_test

import (
	"errors"
	"testing"
	"time"

	"cryptoserve/engine/iam"
	"cryptoserve/engine/record/entity"
)

// approveDevice starts a device login and approves it in a session.
func (w *fixture) approveDevice(s *entity.Session) [32]byte {
	w.t.Helper()
	d, hash := w.newDevice()
	if _, err := w.engine.DecideDevice(w.t.Context(), callOf(w.engine.SessionSubject(s.Hash)), d.UserCode, true); err != nil {
		w.t.Fatal(err)
	}
	return hash
}

// A chain of device logins expires with the login at the identity provider.
func TestDeviceLoginExpiresWithItsApprover(t *testing.T) {
	t.Parallel()
	for name, options := range map[string][]option{"finalized": nil, "not finalized": {unfinalized}} {
		t.Run(name, func(t *testing.T) {
			w := newFixture(t, options...)
			info, err := w.signIn(withRoles(entity.Admin))
			if err != nil {
				t.Fatal(err)
			}
			ends := info.Record.ExpiresAt
			for left := time.UnixMilli(ends).Sub(w.now()); left > 2*time.Minute; left = time.UnixMilli(ends).Sub(w.now()) {
				w.skipAhead(min(11*time.Hour, left-time.Minute))
				hash := w.approveDevice(info.Record)
				if stored := w.store.View().Device(hash).SessionEnds != 0; stored != (options == nil) {
					t.Errorf("the approver's expiry is stored: %v", stored)
				}
				if info, err = w.redeem(hash); err != nil || info.Record.ExpiresAt != ends {
					t.Fatalf("session %+v, want expiry %d: %v", info.Record, ends, err)
				}
			}
			w.frozen.Store(time.UnixMilli(ends - 1000).UnixNano())
			hash := w.approveDevice(info.Record)
			w.frozen.Add(int64(time.Minute))
			if _, err := w.redeem(hash); !errors.Is(err, iam.ErrDeviceExpired) {
				t.Errorf("redeemed after the approver's session expired: %v", err)
			}
		})
	}
}

func TestDeviceLoginIgnoresNewerSessions(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	first, err := w.signIn(withRoles(entity.Admin))
	if err != nil {
		t.Fatal(err)
	}
	w.skipAhead(time.Hour)
	if _, err := w.signIn(nil); err != nil {
		t.Fatal(err)
	}
	if info, err := w.redeem(w.approveDevice(first.Record)); err != nil || info.Record.ExpiresAt != first.Record.ExpiresAt {
		t.Errorf("session %+v, want expiry %d: %v", info.Record, first.Record.ExpiresAt, err)
	}
}
