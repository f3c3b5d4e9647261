package server

import (
	"errors"
	"strings"

	"cryptoserve/api/wire"
)

// serviceURL returns the base URL of the cluster's service name, or "" if it has none.
func (s *Server) serviceURL() string {
	if s.config.ServiceURL == nil {
		return ""
	}
	return s.config.ServiceURL()
}

// serverURLs returns the base URLs at which clients can find the cluster, now or after a switchover.
func (s *Server) serverURLs() []string {
	return s.config.Engine.Applications.ServerURLs(s.serviceURL())
}

// discoverAfterAdmission responds to a discovery request if the caller is authenticated. A standby rejects a request
// before it authenticates the caller, but after a switchover it may be the only node that the caller knows.
func (x *exchange) discoverAfterAdmission(admission error) {
	if len(x.r.Header[wire.DiscoveryHeader]) == 0 {
		return
	}
	authenticated := admission == nil
	if errors.Is(admission, errStandby) {
		_, err := x.verifyCredential()
		authenticated = err == nil
	}
	if authenticated {
		x.setDiscoveryHeaders()
	}
}

// setDiscoveryHeaders sends the cluster's addresses if the request asks for them. The caller must be authenticated.
func (x *exchange) setDiscoveryHeaders() {
	if len(x.r.Header[wire.DiscoveryHeader]) == 0 {
		return
	}
	h := x.w.Header()
	h.Set(wire.ServersHeader, strings.Join(x.server.serverURLs(), ","))
	if service := x.server.serviceURL(); service != "" {
		h.Set(wire.ServiceHeader, service)
	}
}
