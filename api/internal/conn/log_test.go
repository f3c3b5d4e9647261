package conn

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
)

func TestServerLogLevels(t *testing.T) {
	var log bytes.Buffer
	l := ServerLog(slog.New(slog.NewTextHandler(&log, nil)))
	l.Print("http: TLS handshake error from 192.0.2.1:5: EOF")
	if log.Len() != 0 {
		t.Errorf("a failed handshake is logged at info: %s", log.String())
	}
	l.Print("http: Accept error: too many open files; retrying in 5ms")
	if !strings.Contains(log.String(), "level=WARN") {
		t.Errorf("an accept error gives %q", log.String())
	}
}
