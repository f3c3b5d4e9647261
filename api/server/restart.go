package server

import (
	"net/http"
	"strings"

	"cryptoserve/engine/fault"
)

// maxHeldRequests limits the requests that wait for Config.Started. Further ones are served without waiting.
const maxHeldRequests = 1024

var errShuttingDown = fault.New(fault.Unavailable, "api.ready", "the node is shutting down")

// AnnounceShutdown makes the readiness probes fail and each HTTP response close its connection, so that clients move to
// other nodes. The server keeps accepting connections and serving requests until Shutdown.
func (s *Server) AnnounceShutdown() { s.leaving.Store(true) }

// readiness returns the result of the HTTP readiness probes. The KMIP port uses Config.Ready instead, because a load
// balancer sends it connections until it has noticed an announced shutdown.
func (s *Server) readiness() error {
	if err := s.config.Ready(); err != nil {
		return err
	}
	if s.leaving.Load() {
		return errShuttingDown
	}
	return nil
}

// releasesAllClients reports whether even a successful response closes its connection.
func (s *Server) releasesAllClients() bool {
	steppedBack := s.config.SteppedBack != nil && s.config.SteppedBack()
	return steppedBack || s.leaving.Load()
}

// awaitStart holds a request until Config.Started is closed.
func (s *Server) awaitStart(q *http.Request) {
	select {
	case <-s.config.Started:
		return
	default:
	}
	if s.config.Started == nil || isNeverHeld(q.URL.Path) {
		return
	}

	defer s.heldRequests.Add(-1)
	if s.heldRequests.Add(1) > maxHeldRequests {
		return
	}

	select {
	case <-s.config.Started:
	case <-q.Context().Done():
	}
}

// isNeverHeld reports whether a path is that of a health probe or of sealing.
func isNeverHeld(path string) bool {
	switch path = canonicalPath(path); path {
	case "/api/v1/sys/health", "/api/v1/sys/seal-status", clusterPath + "/seal":
		return true
	default:
		return strings.HasPrefix(path, "/health/")
	}
}
