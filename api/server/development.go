package server

import (
	"net/http"

	"cryptoserve/api/server/internal/problem"
)

// developmentCAPath needs no authentication. A production node does not serve it, because a CA that was fetched over an
// unverified connection proves nothing.
const developmentCAPath = "/ca.pem"

// serveDevelopmentCA fails until the node is ready, so that a job can fetch the CA and wait with one command.
func (s *Server) serveDevelopmentCA(w http.ResponseWriter) {
	if s.config.Ready() != nil {
		w.Header()["Retry-After"] = problem.DefaultRetryAfter
		http.Error(w, "The node is not ready. Retry shortly.", http.StatusServiceUnavailable)
		return
	}

	w.Header()["Content-Type"] = textPlain
	_, _ = w.Write(s.config.DevelopmentCA()) // the client has gone
}
