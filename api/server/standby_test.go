package server_test

import (
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"cryptoserve/api/server"
	"cryptoserve/tools/dev/testenv"
)

// TestInvariant05Standby checks that a standby serves only its health probes and the OpenAPI document. The engine keeps
// its lease throughout, so only the standby check can reject the requests.
func TestInvariant05Standby(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	var standby atomic.Bool
	standby.Store(true)
	f := newFixture(t, func(c *server.Config) { c.Standby = standby.Load })
	const encrypt = postCrypto + `encrypt {"plaintext":"cA==","context":"user-pii"}`
	assertRejected := func(request string, a response) {
		t.Helper()
		if a.StatusCode != http.StatusServiceUnavailable || a.problem(t).Code != "stale-replica" ||
			a.Header.Get("Retry-After") == "" {
			t.Errorf("%s: got %s: %s, want 503 stale-replica with Retry-After", request, a.Status, a.body)
		}
	}
	performed, rejected := f.performed(), f.rejected()

	assertRejected(encrypt, f.run(encrypt))
	if n := f.rejected() - rejected; n != 1 {
		t.Errorf("the rejection has %d audit records, want 1", n)
	}
	client := f.rawClient(t, true)
	for _, r := range server.RouteTable() {
		a := send(t, client, f.request(t, r.Method, r.Path, ""))
		if !strings.HasPrefix(r.Path, "/health/") && !strings.HasPrefix(r.Path, "/openapi.") {
			assertRejected(r.Method+" "+r.Path, a)
		} else if a.StatusCode != http.StatusOK { // Config.Ready decides about readiness
			t.Errorf("%s: got %s, want status 200", r.Path, a.Status)
		}
	}
	if n := f.performed() - performed; n != 0 {
		t.Errorf("the standby performed %d operations", n)
	}

	standby.Store(false) // a switchover does not restart the server
	f.mustRun(encrypt)
}
