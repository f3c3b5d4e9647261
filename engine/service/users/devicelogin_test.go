package users_test

import (
	"errors"
	"testing"
	"time"

	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/users"
)

// approveDevice starts a device login and approves it in a session.
func approveDevice(w *testbed.Fixture, s *entity.Session) [32]byte {
	w.T.Helper()
	d, hash := w.NewDevice()
	if _, err := w.Engine.Users.DecideDevice(w.T.Context(), testbed.CallOf(w.Engine.Authn.SessionSubject(s.Hash)), d.UserCode, true); err != nil {
		w.T.Fatal(err)
	}
	if got := w.Store.View().Device(hash).SessionEnds; got != s.ExpiresAt {
		w.T.Errorf("got the stored expiry %d, want the approver's, %d", got, s.ExpiresAt)
	}
	return hash
}

// approveDeviceWithoutExpiry is like approveDevice, but stores the record of a cluster protocol version before 4.
func approveDeviceWithoutExpiry(w *testbed.Fixture, s *entity.Session) [32]byte {
	w.T.Helper()
	d, hash := w.NewDevice()
	decision := command.DecideDevice{
		UserCode: d.UserCode, Tenant: s.Tenant, User: s.User, Approve: true, At: w.Now().UnixMilli(),
	}
	w.Check(testbed.ErrorOf(w.Store.Propose(w.T.Context(), decision)))
	return hash
}

// A chain of device logins expires with the login at the identity provider.
func TestDeviceLoginExpiresWithItsApprover(t *testing.T) {
	t.Parallel()
	approvals := map[string]func(*testbed.Fixture, *entity.Session) [32]byte{
		"current approval":           approveDevice,
		"approval without an expiry": approveDeviceWithoutExpiry,
	}
	for name, approve := range approvals {
		t.Run(name, func(t *testing.T) {
			w := testbed.New(t)
			info, err := w.SignIn(withRoles(entity.Admin))
			if err != nil {
				t.Fatal(err)
			}
			ends := info.Record.ExpiresAt
			for left := time.UnixMilli(ends).Sub(w.Now()); left > 2*time.Minute; left = time.UnixMilli(ends).Sub(w.Now()) {
				w.SkipAhead(min(11*time.Hour, left-time.Minute))
				hash := approve(w, info.Record)
				if info, err = redeem(w, hash); err != nil || info.Record.ExpiresAt != ends {
					t.Fatalf("session %+v, want expiry %d: %v", info.Record, ends, err)
				}
			}
			w.Frozen.Store(time.UnixMilli(ends - 1000).UnixNano())
			hash := approve(w, info.Record)
			w.Frozen.Add(int64(time.Minute))
			if _, err := redeem(w, hash); !errors.Is(err, users.ErrDeviceExpired) {
				t.Errorf("redeemed after the approver's session expired: %v", err)
			}
		})
	}
}

func TestDeviceLoginIgnoresNewerSessions(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	first, err := w.SignIn(withRoles(entity.Admin))
	if err != nil {
		t.Fatal(err)
	}
	w.SkipAhead(time.Hour)
	if _, err := w.SignIn(nil); err != nil {
		t.Fatal(err)
	}
	if info, err := redeem(w, approveDevice(w, first.Record)); err != nil || info.Record.ExpiresAt != first.Record.ExpiresAt {
		t.Errorf("session %+v, want expiry %d: %v", info.Record, first.Record.ExpiresAt, err)
	}
}
