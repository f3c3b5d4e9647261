package api

import (
	"net/http"
	"strings"

	"cryptoserve/api/internal/conn"
	"cryptoserve/api/internal/problem"
	"cryptoserve/engine/access/quota"
)

// PagesPath is where the pages for people begin.
const PagesPath = conn.PagesPath

// serveHTTP dispatches a request to the console, the public audit log files or the route table.
func (s *Server) serveHTTP(w http.ResponseWriter, q *http.Request) {
	if s.pages != nil && conn.IsPage(q) {
		s.servePage(w, q)
		return
	}
	if s.config.LogFiles != nil && strings.HasPrefix(q.URL.Path, LogFilesPath) {
		s.serveLogFile(w, q)
		return
	}
	s.dispatch(w, q)
}

// pageBytes is what a page holds at most besides what every request does: a form that was sent, and what is made of it.
const pageBytes = 96 << 10

// servePage reserves memory for a console page and serves it. Nobody knows yet who asks, so it counts for their
// network; the calls that the page makes count for the person.
func (s *Server) servePage(w http.ResponseWriter, q *http.Request) {
	size, hold := int64(quota.RequestBytes), new(quota.Hold)
	if q.ContentLength != 0 {
		size += pageBytes
	}
	if err := s.memory.Acquire(hold, &quota.Caller{Network: quota.NetworkOf(s.clientAddress(q))}, size); err != nil {
		w.Header()["Retry-After"] = problem.DefaultRetryAfter
		http.Error(w, "The node has too much to do. Nothing was done: try again in a moment.",
			http.StatusServiceUnavailable)
		return
	}
	defer hold.Release()
	s.pages.ServeHTTP(w, q)
}
