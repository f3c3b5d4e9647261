package server

import (
	"context"
	"net/http"
	"strings"
	"time"

	"cryptoserve/api/server/internal/problem"
	"cryptoserve/engine/access/quota"
	"cryptoserve/engine/fault"
)

// LogFilesPath is the path prefix under which the audit log's checkpoints and Merkle tree tiles are served without
// authentication (/tlog/NODE/FILE), if Config.LogFiles is set.
const LogFilesPath = "/tlog/"

// serveLogFile serves a checkpoint or tile of a node's audit log. These files contain only hashes, and tiles are
// immutable.
func (s *Server) serveLogFile(w http.ResponseWriter, q *http.Request) {
	if q.Method != http.MethodGet && q.Method != http.MethodHead {
		w.Header().Set("Allow", "GET, HEAD")
		http.Error(w, "Audit log files are read-only. Use GET or HEAD.", http.StatusMethodNotAllowed)
		return
	}
	node, path, _ := strings.Cut(strings.TrimPrefix(q.URL.Path, LogFilesPath), "/")
	file, err := s.readLogFile(q, node, path)
	switch {
	case fault.Of(err) == fault.NotFound:
		http.Error(w, "Audit log file not found.", http.StatusNotFound)
		return
	case err != nil:
		w.Header()["Retry-After"] = problem.DefaultRetryAfter
		http.Error(w, "The audit log file is temporarily unavailable. Retry shortly.", http.StatusServiceUnavailable)
		return
	}
	h := w.Header()
	h["Content-Type"], h["Cache-Control"] = applicationOctetStream, []string{"public, max-age=31536000, immutable"}
	if path == "checkpoint" {
		h["Content-Type"], h["Cache-Control"] = textPlain, []string{"no-cache"}
	}
	h["X-Content-Type-Options"] = []string{"nosniff"}
	_, _ = w.Write(file) // #nosec G705 -- the file contains only hashes and is served with nosniff
}

// logFileTimeout limits the total time spent queuing for and reading a file.
const logFileTimeout = 5 * time.Second

// readLogFile reads a checkpoint or Merkle tree tile of an audit log. This can be expensive, because a tile may have to
// be computed from the log or fetched from another node. Each client network therefore gets one read at a time, and the
// total number of concurrent reads is limited.
func (s *Server) readLogFile(q *http.Request, node, path string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(q.Context(), logFileTimeout)
	defer cancel()
	leave, ok := s.logFileLocks.Lock(ctx, quota.NetworkOf(s.clientAddress(q)), logFileTimeout)
	if !ok {
		return nil, errLogBusy
	}
	defer leave()
	select {
	case s.logFileSlots <- struct{}{}:
		defer func() { <-s.logFileSlots }()
	case <-ctx.Done():
		return nil, errLogBusy
	}
	return s.config.LogFiles(ctx, node, path)
}

var errLogBusy = fault.New(fault.Unavailable, "api.tlog", "too many concurrent reads of audit log files; retry later")
