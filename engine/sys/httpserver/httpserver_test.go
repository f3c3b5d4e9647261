package httpserver

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"

	"cryptoserve/tools/dev/http2test"
)

// testTLS returns matching TLS settings. Like the appliance's, those of the server offer HTTP/2.
func testTLS() (server, client *tls.Config) {
	s := httptest.NewTLSServer(nil)
	defer s.Close()

	server = &tls.Config{Certificates: s.TLS.Certificates, NextProtos: []string{"h2", "http/1.1"}}
	return server, s.Client().Transport.(*http.Transport).TLSClientConfig
}

// serve runs s until the test ends, and returns its address.
func serve(t *testing.T, s *http.Server) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}

	var serving sync.WaitGroup
	serving.Go(func() { _ = s.ServeTLS(l, "", "") })
	t.Cleanup(func() {
		s.Close()
		serving.Wait()
	})
	return l.Addr().String()
}

// get sends a request from a client that prefers HTTP/2.
func get(address string, settings *tls.Config) (proto, body string, err error) {
	transport := &http.Transport{TLSClientConfig: settings.Clone(), ForceAttemptHTTP2: true}
	defer transport.CloseIdleConnections()

	response, err := (&http.Client{Transport: transport}).Get("https://" + address)
	if err != nil {
		return "", "", err
	}
	defer response.Body.Close()

	text, err := io.ReadAll(response.Body)
	return response.Proto, string(text), err
}

func TestNegotiatedProtocol(t *testing.T) {
	for name, c := range map[string]struct {
		protocols     Protocols
		godebug, want string
	}{
		"both":          {HTTP1AndHTTP2, "", "HTTP/2.0"},
		"HTTP/1 only":   {HTTP1Only, "", "HTTP/1.1"},
		"disabled":      {HTTP1AndHTTP2, "http2server=0,http2debug=0", "HTTP/1.1"},
		"enabled again": {HTTP1AndHTTP2, "http2server=0,http2server=1", "HTTP/2.0"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv("GODEBUG", c.godebug)
			static, client := testTLS()
			perClient := &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return static, nil }}

			for kind, settings := range map[string]*tls.Config{"static": static, "per-client": perClient} {
				s := Configure(&http.Server{Handler: http.NotFoundHandler(), TLSConfig: settings}, c.protocols)
				if got, _, err := get(serve(t, s), client); got != c.want || err != nil {
					t.Errorf("with %s TLS settings: got %q, %v; want %s", kind, got, err, c.want)
				}
			}
		})
	}
}

func TestHTTP2UsesTheServersLimits(t *testing.T) {
	settings, client := testTLS()
	s := Configure(&http.Server{
		Handler: http.NotFoundHandler(), TLSConfig: settings, MaxHeaderBytes: 5000,
		HTTP2: &http.HTTP2Config{
			MaxConcurrentStreams: 7, MaxReadFrameSize: 20_000, MaxReceiveBufferPerStream: 30_000, MaxReceiveBufferPerConnection: 100_000,
		},
	}, HTTP1AndHTTP2)

	conn := http2test.Dial(t, serve(t, s), client)

	want := http2test.Limits{Streams: 7, FrameBytes: 20_000, HeaderBytes: 5320, StreamWindow: 30_000, ConnWindow: 100_000}
	if conn.Limits != want {
		t.Errorf("got %+v, want %+v", conn.Limits, want)
	}
}

func TestHTTP2ClosesIdleConnections(t *testing.T) {
	settings, client := testTLS()
	s := Configure(&http.Server{Handler: http.NotFoundHandler(), TLSConfig: settings, IdleTimeout: 1}, HTTP1AndHTTP2)

	conn, err := net.Dial("tcp", serve(t, s))
	if err != nil {
		t.Fatal(err)
	}
	http2test.Start(t, conn, client).AwaitGoAway()
}

func TestHTTP2RequestsHaveTheConnectionContext(t *testing.T) {
	type key struct{}
	settings, client := testTLS()
	s := Configure(&http.Server{
		TLSConfig:   settings,
		ConnContext: func(ctx context.Context, _ net.Conn) context.Context { return context.WithValue(ctx, key{}, "found") },
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			value, _ := r.Context().Value(key{}).(string)
			_, _ = io.WriteString(w, value)
		}),
	}, HTTP1AndHTTP2)

	if proto, body, err := get(serve(t, s), client); proto != "HTTP/2.0" || body != "found" || err != nil {
		t.Errorf("got %s %q, %v; want the connection's value over HTTP/2", proto, body, err)
	}
}

func TestShutdownFinishesHTTP2Requests(t *testing.T) {
	entered, release := make(chan struct{}), make(chan struct{})
	hold := func(http.ResponseWriter, *http.Request) {
		close(entered)
		<-release
	}
	settings, client := testTLS()
	s := Configure(&http.Server{Handler: http.HandlerFunc(hold), TLSConfig: settings}, HTTP1AndHTTP2)

	conn := http2test.Dial(t, serve(t, s), client)
	conn.Get("/")
	<-entered

	stopped := make(chan error, 1)
	go func() { stopped <- s.Shutdown(t.Context()) }()
	conn.AwaitGoAway()

	close(release)
	if status := conn.AwaitStatus(); status != "200" {
		t.Errorf("the running request returned %s, want 200", status)
	}

	conn.Close()
	if err := <-stopped; err != nil {
		t.Errorf("Shutdown: %v", err)
	}
}

func TestShutdownClosesAConnectionThatWasInItsHandshake(t *testing.T) {
	accepted, shuttingDown := make(chan struct{}), make(chan struct{})
	settings, client := testTLS()
	s := Configure(&http.Server{
		Handler: http.NotFoundHandler(), TLSConfig: settings,
		ConnState: func(_ net.Conn, state http.ConnState) {
			if state == http.StateNew {
				close(accepted)
			}
		},
	}, HTTP1AndHTTP2)
	s.RegisterOnShutdown(func() { close(shuttingDown) })

	raw, err := net.Dial("tcp", serve(t, s))
	if err != nil {
		t.Fatal(err)
	}
	<-accepted

	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	_ = s.Shutdown(canceled) // starts the shutdown without waiting for the connection
	<-shuttingDown

	conn := http2test.Start(t, raw, client)
	conn.Get("/")
	conn.AwaitGoAway()
}
