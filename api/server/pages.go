package server

import (
	"net/http"
	"strings"

	"cryptoserve/api/server/internal/conn"
	"cryptoserve/api/server/internal/problem"
	"cryptoserve/engine/access/quota"
)

// PagesPath is the path prefix of the web console.
const PagesPath = conn.PagesPath

// serveHTTP dispatches a request to the console, the public audit log files, the Vault-compatible API or the route
// table.
func (s *Server) serveHTTP(w http.ResponseWriter, q *http.Request) {
	s.awaitStart(q)
	q = s.withCurrentSettings(q)
	if s.pages != nil && conn.IsPage(q) {
		s.servePage(w, q)
		return
	}
	if s.config.LogFiles != nil && strings.HasPrefix(q.URL.Path, LogFilesPath) {
		s.serveLogFile(w, q)
		return
	}
	if s.config.DevelopmentCA != nil && q.URL.Path == developmentCAPath {
		s.serveDevelopmentCA(w)
		return
	}
	if !s.dispatchVault(w, q) {
		s.dispatch(w, q)
	}
}

// pageBytes is the extra memory reserved for a console form submission and its processing.
const pageBytes = 96 << 10

// servePage reserves memory for a console page and serves it. The user is not authenticated yet, so the memory is
// charged to the client's network. The API calls that the page makes are charged to the user.
func (s *Server) servePage(w http.ResponseWriter, q *http.Request) {
	size, hold := int64(quota.RequestBytes), new(quota.Hold)
	if q.ContentLength != 0 {
		size += pageBytes
	}
	if err := s.memory.Acquire(hold, &quota.Caller{Network: quota.NetworkOf(s.clientAddress(q))}, size); err != nil {
		w.Header()["Retry-After"] = problem.DefaultRetryAfter
		http.Error(w, "The node is overloaded and did not process the request. Retry shortly.",
			http.StatusServiceUnavailable)
		return
	}
	defer hold.Release()
	if host := s.publicHost(q); host != q.Host {
		q = q.WithContext(q.Context()) // a shallow copy, because a handler must not modify its request
		q.Host = host
	}

	if s.readiness() != nil { // see releasesClient
		w.Header()["Connection"] = connectionClose
	}
	s.pages.ServeHTTP(w, q)
}
