package transport

import (
	"io"
	"strings"
	"testing"

	"cryptoserve/engine/fault"
)

func TestCRL(t *testing.T) {
	errs := map[string]error{"/": fault.New(fault.NotFound, "test", "no"), "/old": fault.New(fault.Unavailable, "test", "old")}
	withCRL := func(c *Config) { c.CRL = func(path string) ([]byte, error) { return []byte("list"), errs[path] } }
	run(t, withCRL, func(f *fixture) {
		for _, c := range []struct{ request, start, end string }{
			{"GET /crl HTTP/1.0\r\n\r\n", "HTTP/1.1 200", "\r\n\r\nlist"},
			{"HEAD /crl HTTP/1.1\r\nHost: a\r\n\r\n", "HTTP/1.1 200", "\r\n\r\n"},
			{"GET / HTTP/1.0\r\n\r\n", "HTTP/1.1 404", "no\n"},
			{"GET /old HTTP/1.0\r\n\r\n", "HTTP/1.1 503", "old\n"},
			{request: "GO /crl HTTP/1.0\r\n\r\n"},
			{request: "POST /kmip HTTP/1.0\r\n\r\n"},
			{request: "GET /crl HTTP/1.0\r\nA: " + strings.Repeat("a", 2*handshakeBytes) + "\r\n\r\n"},
			{request: "GET /unfinished"},
		} {
			raw := f.dial(1)
			go func() { _, _ = io.WriteString(raw, c.request) }()
			response, _ := io.ReadAll(raw)
			if got := string(response); !strings.HasPrefix(got, c.start) || !strings.HasSuffix(got, c.end) || c.start == "" && got != "" {
				f.t.Errorf("%.30q: got %q, want prefix %q and suffix %q (no response if the prefix is empty)",
					c.request, got, c.start, c.end)
			}
		}
		wantElapsed(f.t, handshakeTimeout, func() { _, _ = io.ReadAll(f.dial(1)) })
		f.connect("db").wantServed()
	})
}
