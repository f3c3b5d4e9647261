package conn

import (
	"bytes"
	"crypto/tls"
	"log/slog"
	"net/http"
	"net/http/httptest"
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

func TestOldTLSVersionIsLogged(t *testing.T) {
	var log bytes.Buffer
	server := httptest.NewUnstartedServer(http.NotFoundHandler())
	server.TLS, server.Config.ErrorLog = TLSConfig(false, false, nil), ServerLog(slog.New(slog.NewTextHandler(&log, nil)))
	server.StartTLS()
	client := server.Client()
	client.Transport.(*http.Transport).TLSClientConfig.MaxVersion = tls.VersionTLS12
	if response, err := client.Get(server.URL); err == nil {
		t.Errorf("TLS 1.2 was accepted: %v", response.Body.Close())
	}
	server.Close() // waits for the connection's goroutine
	if !strings.Contains(log.String(), "tls.allow_tls12") {
		t.Errorf("the log does not name the setting: %q", log.String())
	}
}
