// Package httpserver selects the protocols of every HTTP server in the shipped programs.
package httpserver

import (
	"crypto/tls"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync/atomic"
)

// Protocols selects the HTTP versions of a server.
type Protocols int

// The protocols that a server can offer. HTTP/2 is available only over TLS.
const (
	HTTP1Only Protocols = iota
	HTTP1AndHTTP2
)

// Configure makes s serve the given protocols, and returns it. The other fields of s must be final. Its timeouts,
// MaxHeaderBytes, HTTP2 and connection hooks apply as net/http documents, and so does GODEBUG=http2server=0.
func Configure(s *http.Server, protocols Protocols) *http.Server {
	s.Protocols = new(http.Protocols)
	s.Protocols.SetHTTP1(true)

	if protocols == HTTP1Only || http2Disabled() {
		s.TLSConfig = withoutHTTP2(s.TLSConfig)
		return s
	}

	s.Protocols.SetHTTP2(true)
	closeLateConnections(s)
	return s
}

// http2Disabled reports whether the last http2server setting in GODEBUG is 0; see withoutHTTP2.
func http2Disabled() (disabled bool) {
	for setting := range strings.SplitSeq(os.Getenv("GODEBUG"), ",") {
		if value, ok := strings.CutPrefix(setting, "http2server="); ok {
			disabled = value == "0"
		}
	}
	return disabled
}

// withoutHTTP2 returns a copy of c that does not negotiate HTTP/2, or nil if c is nil. net/http does not adjust the result
// of GetConfigForClient, so it would negotiate HTTP/2 and then close the connection.
func withoutHTTP2(c *tls.Config) *tls.Config {
	if c == nil {
		return nil
	}

	c = c.Clone()
	c.NextProtos = slices.DeleteFunc(slices.Clone(c.NextProtos), func(p string) bool { return p == "h2" })

	if forClient := c.GetConfigForClient; forClient != nil {
		c.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			selected, err := forClient(hello)
			return withoutHTTP2(selected), err
		}
	}
	return c
}

// closeLateConnections makes every response during a shutdown close its connection. net/http sends GOAWAY only once, when
// Shutdown is called, so a connection that is still in its TLS handshake would otherwise hold up the shutdown.
func closeLateConnections(s *http.Server) {
	var shuttingDown atomic.Bool
	s.RegisterOnShutdown(func() { shuttingDown.Store(true) })

	next := s.Handler
	s.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if shuttingDown.Load() {
			w.Header().Set("Connection", "close")
		}
		next.ServeHTTP(w, r)
	})
}
