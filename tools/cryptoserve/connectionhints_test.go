package main

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// serve replaces the bench's node with a handler.
func (b *outputBench) serve(handler http.HandlerFunc) {
	server := httptest.NewTLSServer(handler)
	b.Cleanup(server.Close)
	b.node = &outputNode{fakeNode: fakeNode{server: server}}
}

func TestProxyFaultsHaveTheirOwnHint(t *testing.T) {
	b := newGuardBench(t)
	for _, coding := range []string{"gzip", "identity"} { // neither response has a trailer
		b.serve(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/octet-stream")
			w.Header().Set("Content-Encoding", coding)
			_, _ = io.WriteString(w, "backup")
		})

		_, hint, _ := strings.Cut(b.expectKept("DATA", "backup download backup_1 -o DATA"), "next:")
		if !strings.Contains(hint, "proxy") {
			t.Errorf("%s: got the hint %q, want one about the proxy", coding, hint)
		}
	}
}

func TestTimeoutNamesTheServerAndTheDuration(t *testing.T) {
	b := newGuardBench(t)
	b.serve(func(http.ResponseWriter, *http.Request) { <-t.Context().Done() })

	for _, command := range []string{"status", "context list", "random 3"} {
		code, stderr := b.run(command + " --timeout 50ms")
		if code != exitNotReady || !strings.Contains(stderr, b.node.server.URL) || !strings.Contains(stderr, "50ms") {
			t.Errorf("%s: exit code %d: %s", command, code, stderr)
		}
		if strings.Contains(stderr, "cryptoserve "+command) {
			t.Errorf("%s suggests itself: %s", command, stderr)
		}
	}
}
