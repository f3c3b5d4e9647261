package server_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"cryptoserve/api/server"
	"cryptoserve/cluster/fence"
	"cryptoserve/engine/fault"
)

const encryptBody = `{"plaintext":"cA==","context":"user-pii"}`

// expectHTTP1 sends a request over HTTP/1.1, and checks its status and whether the server closes the connection.
func (f *fixture) expectHTTP1(t *testing.T, request *http.Request, status int, closes bool) response {
	t.Helper()

	got := send(t, f.newClient(t, false), request)
	if got.StatusCode != status || got.Close != closes {
		t.Errorf("%s: got %s with close %t, want %d and %t: %s", request.URL.Path, got.Status, got.Close, status, closes, got.body)
	}
	return got
}

func TestInvariant25StalledAuditDisk(t *testing.T) {
	t.Parallel()
	f := newKMIPFixture(t)
	encrypt := func(edit ...func(*http.Request)) *http.Request {
		return f.request(t, "POST", "/api/v1/crypto/encrypt", encryptBody, edit...)
	}
	array := f.dial()
	f.locate(array, "<nil>")

	f.auditStall.Store(int64(4 * time.Second))
	records := f.performed() + f.rejected()

	f.expectHTTP1(t, encrypt(), http.StatusServiceUnavailable, true)
	f.expectHTTP1(t, encrypt(withToken("unknown")), http.StatusServiceUnavailable, true)
	f.expectHTTP1(t, encrypt(withHeader("Padding", strings.Repeat("x", 17<<10))), http.StatusServiceUnavailable, true)
	f.expectHTTP1(t, f.request(t, "GET", "/health/state", ""), http.StatusOK, false)
	f.locate(array, "audit disk has stalled")

	if f.performed()+f.rejected() != records {
		t.Error("a rejection would have waited for the audit disk")
	}

	f.auditStall.Store(0)
	f.expectHTTP1(t, encrypt(), http.StatusOK, false)
	f.locate(array, "<nil>")

	f.auditStall.Store(int64(time.Minute))
	f.locate(array, "audit disk has stalled")
	f.wantClosed(array)
}

func TestInvariant25ReadyNodeWithoutQuorumReleasesItsClient(t *testing.T) {
	t.Parallel()
	const cause = "the data disk is stalled"
	f := newFixture(t, func(c *server.Config) { c.DiskProblem = func() string { return cause } })

	for kind, closes := range map[fault.Kind]bool{
		fault.StaleReplica: true, fault.NotLeader: true, fault.LedgerUnavailable: true, fault.Unavailable: false,
	} {
		f.State.FailWrites(fault.New(kind, "test", "the symptom"))

		got := f.expectHTTP1(t, f.request(t, "POST", piiPath+"/disable", ""), http.StatusServiceUnavailable, closes)
		if detail := got.problem(t).Detail; strings.HasPrefix(detail, cause) != closes {
			t.Errorf("%v: got %q; want the disk first: %t", kind, detail, closes)
		}
	}
}

// Clients wait 30 seconds by default.
func TestRevocationFitsIntoTheClientsTimeout(t *testing.T) {
	if longest := server.DefaultLimits().ChangeTimeout + fence.Lease; longest >= 29*time.Second {
		t.Errorf("a revocation can take %v", longest)
	}
}
