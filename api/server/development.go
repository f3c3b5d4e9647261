package server

import (
	"net/http"

	"cryptoserve/api/server/internal/problem"
)

// DevelopmentConfig enables what only a development node offers: its CA at developmentCAPath, and requests to enable a
// Vault mount that exists.
type DevelopmentConfig struct {
	// CA returns the certificates that clients must trust, in PEM.
	CA func() []byte
}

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
	_, _ = w.Write(s.config.Development.CA()) // the client has gone
}
