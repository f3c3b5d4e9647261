package conn

import (
	"bytes"
	"context"
	"log"
	"log/slog"
)

// ServerLog returns an error log for an http.Server. Failed TLS handshakes are logged at debug level, because port
// scans and load balancers cause many of them.
func ServerLog(l *slog.Logger) *log.Logger {
	return log.New(logWriter{l}, "", 0)
}

type logWriter struct{ log *slog.Logger }

// Write logs one line.
func (s logWriter) Write(line []byte) (int, error) {
	level := slog.LevelWarn
	if bytes.Contains(line, []byte("TLS handshake error")) {
		level = slog.LevelDebug
	}
	s.log.Log(context.Background(), level, "http server", "message", string(bytes.TrimSpace(line)))
	return len(line), nil
}

// LogBurst is the number of log lines of one kind that may be written in a burst. Further lines are limited to one per
// second.
const LogBurst = 10
