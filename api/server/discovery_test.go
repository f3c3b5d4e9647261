package server_test

import (
	"net/http"
	"sync/atomic"
	"testing"

	"cryptoserve/api/server"
	"cryptoserve/api/wire"
)

// TestDiscovery checks that a node, standby or not, reports the cluster's addresses only to authenticated callers.
func TestDiscovery(t *testing.T) {
	t.Parallel()
	const service = "https://keys.example.org:8443"
	var standby atomic.Bool
	f := newFixture(t, func(c *server.Config) { c.Standby, c.ServiceURL = standby.Load, func() string { return service } })
	ask := withHeader(wire.DiscoveryHeader, "1")
	check := func(name string, a response, want string) {
		t.Helper()
		servers := ""
		if want != "" {
			servers = want + ",https://192.0.2.1:8443,https://192.0.2.2:8443,https://192.0.2.3:8443"
		}
		if h := a.Header; h.Get(wire.ServersHeader) != servers || h.Get(wire.ServiceHeader) != want {
			t.Errorf("%s, standby %t: %s with headers %v, want %q", name, standby.Load(), a.Status, h, want)
		}
	}
	invited := f.do(t, "POST", "/api/v1/invitations", `{"roles":["viewer"]}`)
	invitation := decodeResponse[wire.InvitationResponse](t, invited, http.StatusCreated)
	if invitation.Server != service {
		t.Errorf("the invitation names the server %q", invitation.Server)
	}
	accept := `{"code":"` + invitation.Code + `","name":"newcomer","password":"correct horse battery"}`
	check("login", f.do(t, "POST", "/api/v1/auth/invitations/accept", accept, ask), service)
	check("failed login", f.do(t, "POST", "/api/v1/auth/invitations/accept", accept, ask), "")
	for _, isStandby := range []bool{false, true} {
		standby.Store(isStandby)
		check("authenticated", f.do(t, "GET", "/api/v1/contexts", "", ask), service)
		check("not asked", f.do(t, "GET", "/api/v1/contexts", ""), "")
		check("wrong token", f.do(t, "GET", "/api/v1/contexts", "", ask, withToken("wrong")), "")
		check("public route", f.do(t, "GET", "/health/ready", "", ask), "")
	}
}
