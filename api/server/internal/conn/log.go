package conn

import (
	"bytes"
	"context"
	"log"
	"log/slog"
	"time"

	"golang.org/x/time/rate"
)

// ServerLog returns an error log for an http.Server. Failed TLS handshakes are logged at debug level, because port
// scans and load balancers cause many of them. A protocol version mismatch is logged as a warning, because proxies
// report it only as a bad gateway.
func ServerLog(l *slog.Logger) *log.Logger {
	return log.New(logWriter{l, &rate.Sometimes{First: LogBurst, Interval: diagnosticInterval}}, "", 0)
}

type logWriter struct {
	log        *slog.Logger
	versionLog *rate.Sometimes
}

// Write logs one line.
func (s logWriter) Write(line []byte) (int, error) {
	// net/http reports handshake errors only as text. TestOldTLSVersionIsLogged checks that this one still matches.
	if bytes.Contains(line, []byte("client offered only unsupported versions")) {
		s.versionLog.Do(func() {
			s.log.Warn("TLS handshake rejected; client does not offer TLS 1.3", "error", string(bytes.TrimSpace(line)),
				"next_step", "Enable TLS 1.3 in the client or proxy (nginx: proxy_ssl_protocols TLSv1.3). To accept "+
					"TLS 1.2, set tls.allow_tls12. Older versions are never accepted.")
		})
		return len(line), nil
	}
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

// diagnosticInterval is the minimum time between warnings about a misconfigured peer, after the first LogBurst. Health
// checks would otherwise repeat the warning every few seconds.
const diagnosticInterval = time.Minute
