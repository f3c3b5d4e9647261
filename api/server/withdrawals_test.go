package server_test

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/ovh/kmip-go/payloads"

	"cryptoserve/api/wire"
	"cryptoserve/engine/fault"
	"cryptoserve/tools/dev/testenv"
)

const unconfirmedDetail = "a node has not confirmed the revocation"

// interruptRevocationWaits makes every request fail that waits for outstanding revocations.
func (f *fixture) interruptRevocationWaits() {
	f.State.OnAwaitRevocations(func(context.Context) error { return fault.New(fault.LedgerUnavailable, "test", unconfirmedDetail) })
}

func waitedForRevocations(a response) bool {
	return strings.Contains(string(a.body), unconfirmedDetail)
}

// incidentalRevocations commit a command that counts as a revocation, but their repeats do not report withdrawn access.
var incidentalRevocations = []string{
	"createApplication",     // a repeat reports that the name is taken
	"rejectClusterSettings", // shares its command with the approval
}

// Every operation that commits a revocation must wait when it is repeated, whatever the outcome of the repeat.
func TestInvariant04RepeatedOperationsWait(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	for id, op := range operations() {
		if op.slow || slices.Contains(incidentalRevocations, id) || strings.HasPrefix(op.request, "GET ") {
			continue
		}

		t.Run(id, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			authenticate := op.setUp(f)
			method, path, body := f.parse(op.request)

			before := f.State.Revocations()
			op.mustSend(f, authenticate)
			if f.State.Revocations() == before {
				return
			}

			f.interruptRevocationWaits()
			if a := f.do(t, method, path, body, authenticate); !waitedForRevocations(a) {
				t.Errorf("the repeat did not wait; give its action the trait withdraws: %s: %.200s", a.Status, a.body)
			}
		})
	}
}

func TestWhichRequestsWaitForRevocations(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.interruptRevocationWaits()

	owner, application, invalid := s.owner.session, s.owner.token, sessionToken("nobody")
	for _, test := range []struct {
		token, request, body string
		waits                bool
	}{
		{owner, "DELETE /api/v1/policies/missing", "", true},
		{application, "POST /v1/transit/keys/transit/config", `{"min_decryption_version":1}`, true},
		{application, "DELETE /v1/transit/keys/missing", "", true},
		{invalid, "POST /api/v1/auth/logout", "", true},
		{"invalid", "POST /v1/auth/token/revoke-self", "", true},

		{invalid, "DELETE /api/v1/policies/missing", "", false},
		{"", "POST /api/v1/auth/revoke", "x", false},
		{owner, "GET /api/v1/session", "", false},
		{owner, "GET /api/v1/policies/missing", "", false},
		{application, "POST /v1/transit/encrypt/transit", `{"plaintext":"aGk="}`, false},
		{application, "POST /v1/transit/keys/transit/rotate", "", false},
	} {
		method, path, _ := strings.Cut(test.request, " ")
		if a := s.do(t, method, path, test.body, withToken(test.token)); waitedForRevocations(a) != test.waits {
			t.Errorf("%s: got %s: %.200s, want waits = %t", test.request, a.Status, a.body, test.waits)
		}
	}

	for _, token := range []string{owner, application} {
		a := s.do(t, http.MethodGet, "/api/v1/session", "", withToken(token), withHeader(wire.AwaitRevocationsHeader, "1"))
		if !waitedForRevocations(a) {
			t.Errorf("with %s: got %s: %.200s", wire.AwaitRevocationsHeader, a.Status, a.body)
		}
	}

	err := s.sendKMIP(s.owner, &payloads.DestroyRequestPayload{UniqueIdentifier: "missing"})
	if err == nil || !strings.Contains(err.Error(), unconfirmedDetail) {
		t.Errorf("KMIP Destroy: got %v", err)
	}
}

func TestInvariant04RefreshTokenReuseWaits(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.interruptRevocationWaits()

	refresh := func(token string) response {
		return f.do(t, http.MethodPost, refreshPath, `{"refresh_token":"`+token+`"}`, func(r *http.Request) { r.Header.Del("Authorization") })
	}
	first := f.refreshToken()
	second := decodeResponse[wire.RefreshResponse](t, refresh(first), http.StatusOK).RefreshToken
	decodeResponse[wire.RefreshResponse](t, refresh(second), http.StatusOK)

	for _, attempt := range []string{"the reuse", "its repeat"} {
		if a := refresh(first); !waitedForRevocations(a) {
			t.Errorf("%s did not wait: %s: %.200s", attempt, a.Status, a.body)
		}
	}
}
