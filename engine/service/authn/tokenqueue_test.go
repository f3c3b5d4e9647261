package authn_test

import (
	"testing"
	"time"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/authn"
	"cryptoserve/engine/usecase"
)

func TestLoginsAboveTheRateWait(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	w.FreezeClock()
	service, secretID := w.Engine.Authn, testbed.RandomHash()

	spec := authn.OpaqueTokenSpec{Hash: secretID, SecretID: true}
	w.Check(testbed.ErrorOf(service.IssueOpaqueToken(t.Context(), w.Appliance(w.Tenant), w.App.ID, spec)))

	call := func() *usecase.Call { return testbed.CallFrom("192.0.2.1:1") }
	// The credential is revoked after the given number of checks.
	login := func(validChecks int) error {
		return testbed.ErrorOf(service.LoginForToken(t.Context(), call(), authn.TokenLogin{
			Kind: entity.TokenAppRole, Hash: testbed.RandomHash(),
			Verify: func() (*rbac.Subject, error) {
				if validChecks--; validChecks < 0 {
					return nil, usecase.ErrNotAuthenticated
				}
				return service.SecretIDSubject(secretID)
			},
		}))
	}

	service.SpendTokenWrites(call(), testbed.Subject(w.App), "logins", 0)
	w.Check(login(2))
	testbed.WantError(t, login(1), fault.Unauthenticated, "")

	service.SpendTokenWrites(call(), testbed.Subject(w.App), "logins", time.Minute)
	testbed.WantError(t, login(2), fault.RateLimited, "too many logins")
	testbed.WantError(t, login(0), fault.Unauthenticated, "")
}

func TestChildTokensAboveTheRateWait(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	w.FreezeClock()
	service, hash := w.Engine.Authn, testbed.RandomHash()

	spec := authn.OpaqueTokenSpec{Hash: hash, LifetimeSeconds: 3600}
	w.Check(testbed.ErrorOf(service.IssueOpaqueToken(t.Context(), w.Appliance(w.Tenant), w.App.ID, spec)))
	parent, err := service.OpaqueSubject(hash)
	w.Check(err)

	createAfterWait := func() error {
		call := testbed.CallOf(parent)
		service.SpendTokenWrites(call, parent, "new child tokens", 0)
		return testbed.ErrorOf(service.CreateChildToken(t.Context(), call, authn.ChildTokenSpec{Hash: testbed.RandomHash()}))
	}
	w.Check(createAfterWait())

	w.Advance(2 * time.Hour)
	testbed.WantError(t, createAfterWait(), fault.Unauthenticated, "")
}
