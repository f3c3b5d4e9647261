package server_test

import (
	"net/http"
	"strings"
	"testing"

	"cryptoserve/api/server"
	"cryptoserve/engine/fault"
)

// TestStoppedNodeServesNothing checks that Config.Stopped rejects every route except the health probes and the OpenAPI
// document. The engine keeps its lease, so nothing else can reject the requests.
func TestStoppedNodeServesNothing(t *testing.T) {
	t.Parallel()
	f := newFixture(t, func(c *server.Config) {
		c.Stopped = func() error { return fault.New(fault.StaleReplica, "test", "the state has diverged") }
	})
	client := f.rawClient(t, true)
	for _, r := range server.RouteTable() {
		if strings.HasPrefix(r.Path, "/health/") || strings.HasPrefix(r.Path, "/openapi.") {
			continue
		}
		a := send(t, client, f.request(t, r.Method, r.Path, ""))
		if a.StatusCode != http.StatusServiceUnavailable || a.problem(t).Code != "stale-replica" {
			t.Errorf("%s %s: got %s: %s, want 503 stale-replica", r.Method, r.Path, a.Status, a.body)
		}
	}
}
