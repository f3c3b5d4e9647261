package server_test

import (
	"testing"
	"time"

	"cryptoserve/api/server/auth"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/service/users"
	"cryptoserve/engine/usecase"
	"cryptoserve/tools/dev/testenv"
)

// TestFailedLoginsNameTheAccount checks that the audit record of a rejected credential identifies the account without
// making it the subject.
func TestFailedLoginsNameTheAccount(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	f := newFixture(t)
	checkAccount := func(what, kind, account string) {
		t.Helper()
		r := f.Audit.Last(t)
		if r.Result != audit.Denied || r.Subject != "" || r.Kind != kind || r.Resource != account ||
			r.Tenant != enginetest.TenantID {
			t.Errorf("%s: recorded %+v", what, r)
		}
		f.Clock.Advance(time.Minute) // failures are throttled
	}
	f.run(login("alice", "not her password"))
	checkAccount("wrong password", "user", "alice")
	f.run(login(userPassword, "alice"))
	checkAccount("password as the name", "", "unknown")

	f.createAssertion()
	f.mustRun(signInWithPasskey)
	f.run(signInWithPasskey, anonymously)
	checkAccount("replayed passkey", "user", "alice")

	f.mustRun(createDevice, denyDevice)
	f.run(redeemDevice, anonymously)
	checkAccount("denied device", "user", alice)

	_, _ = f.Engine.Users.SignIn(t.Context(), &usecase.Call{}, &users.Identity{
		Provider: "corp", Tenant: "default", Issuer: "https://id.example.org", Subject: "7", Email: "eve@example.org",
	}, [32]byte{1})
	checkAccount("identity without a role", "user", "corp/eve@example.org")
	_, _ = f.Engine.Users.SignIn(t.Context(), &usecase.Call{}, &users.Identity{Provider: "corp", Tenant: "default", Subject: "7"}, [32]byte{1})
	checkAccount("identity that the tenant check denies", "user", "corp/7")

	// The operators of all tenants can read a record without a tenant.
	denial := fault.ForAccount(fault.New(fault.Unauthenticated, "test", "denied"),
		fault.Account{Tenant: "default", Kind: "user", Name: "corp/eve@example.org"})
	_ = f.Engine.Admission.Reject(t.Context(), &usecase.Call{}, rbac.FinishSignIn, "corp", denial)
	checkAccount("identity that the provider's rules deny", "user", "corp/eve@example.org")

	// withBadSignature replaces a character in the middle of a token's signature.
	withBadSignature := func(token string) string {
		b, i := []byte(token), len(token)-10
		if b[i] = 'A'; token[i] == 'A' {
			b[i] = 'B'
		}
		return string(b)
	}
	f.run(encryptHello, withToken(withBadSignature(f.token)))
	checkAccount("forged access token", "application", f.vars["app"])
	f.run("GET /api/v1/keys/payroll/public", withToken(withBadSignature(f.token)))
	checkAccount("forged access token for a key", "application", f.vars["app"]+" on payroll")
	f.run(`POST /api/v1/auth/refresh {"refresh_token":"`+withBadSignature(f.refreshToken())+`"}`, anonymously)
	checkAccount("forged refresh token", "application", f.vars["app"])
	f.mustRun(encryptHello)
	f.Clock.Advance(auth.AccessLifetime)
	for _, what := range []string{"expired token in the cache", "expired token"} {
		f.run(encryptHello)
		checkAccount(what, "application", f.vars["app"])
	}
}
