package api_test

import (
	"slices"
	"testing"
	"time"

	"cryptoserve/api"
	"cryptoserve/engine/fault"
)

// TestSignIns checks that sign-ins are counted by method and result, and that device login polling is not counted.
func TestSignIns(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.run(login("alice", userPassword))
	f.run("POST /api/v1/auth/login {")
	attempts := f.exhaustLogins("bob")
	f.mustRun(createDevice)
	for range 3 { // pending, pending, slow-down
		f.run(redeemDevice)
	}
	f.mustRun(createDevice, denyDevice)
	f.run(redeemDevice)
	f.Clock.Advance(time.Minute) // logins are throttled
	f.State.FailWrites(fault.New(fault.LedgerUnavailable, "test", ""))
	f.run(login("alice", userPassword))
	want := []api.SignIns{
		{Way: "password", Good: 1, Denied: 1 + attempts, Failed: 1}, {Way: "invitation"}, {Way: "provider"},
		{Way: "device", Denied: 1}, {Way: "passkey"},
	}
	waitFor(t, "all are counted", func() bool { return slices.Equal(f.server.SignIns(), want) })
}
