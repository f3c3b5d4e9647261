package transport

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"cryptoserve/api/server/internal/conn"
	"cryptoserve/engine/access/quota"
)

// Client is the peer of a connection. The TLS handshake has verified only that it holds the certificate's private key.
type Client struct {
	Address     string // without the port
	Certificate *x509.Certificate
	LegacyTLS   bool // the connection uses a cipher suite that Config.LegacyTLS allowed
}

// Handler authenticates clients and executes their messages. It is called concurrently, but not for the same client,
// and must not keep a request or a response, because both are zeroized.
type Handler interface {
	// Ready returns the reason why the node cannot serve clients, or nil. The kind fault.StaleReplica means that the
	// node may be ready again in a moment.
	Ready() error
	// Authenticate returns the caller whose quotas are charged for a new connection. An error is passed to Reject.
	Authenticate(ctx context.Context, c *Client) (quota.Caller, error)
	// Serve appends the response to a well-formed request to out, and reports whether the connection may stay open.
	Serve(ctx context.Context, c *Client, request, out []byte) (response []byte, keepOpen bool)
	// Reject is like Serve, for a request that must not be decoded. The request may be incomplete or empty.
	Reject(ctx context.Context, c *Client, request, out []byte, cause error) (response []byte, keepOpen bool)
}

// Config configures a Server. Only LegacyTLS, CRL and ProxyProtocol may be nil.
type Config struct {
	Handler Handler
	TLS     *tls.Config // see TLSConfig
	// LegacyTLS reports whether TLS 1.2 cipher suites with CBC or RSA key exchange are allowed.
	LegacyTLS func(context.Context) bool
	// CRL returns the DER-encoded CRL at a URL path. Its errors are shown to unauthenticated clients.
	CRL func(path string) ([]byte, error)
	// A connection counts against Handshakes until its client is authenticated, and then against Connections, so that
	// strangers cannot evict clients. Messages count against Memory.
	Handshakes, Connections, Memory *quota.Pool
	ProxyProtocol                   *conn.ProxyProtocol
	Log                             *slog.Logger
}

// TLSConfig returns the TLS settings of the KMIP port: those of the API with TLS 1.2, a mandatory client certificate,
// and no session resumption, which some clients mishandle.
func TLSConfig(getCertificate func(*tls.ClientHelloInfo) (*tls.Certificate, error)) *tls.Config {
	c := conn.TLSConfig(true, true, getCertificate)
	c.ClientAuth, c.NextProtos, c.SessionTicketsDisabled = tls.RequireAnyClientCert, nil, true
	// Some clients expect a response to arrive in a single read, so do not split it into small records.
	c.DynamicRecordSizingDisabled = true
	return c
}

// outcome is the result of a connection attempt.
type outcome int

const (
	accepted outcome = iota
	notReady
	overLimit
	handshakeFailed
	unauthenticated
	outcomes
)

var outcomeNames = [outcomes]string{"ok", "not-ready", "limit", "handshake", "certificate"}

// Server accepts KMIP connections. It is safe for concurrent use.
type Server struct {
	config   Config
	attempts [outcomes]atomic.Uint64
	logs     [outcomes]rate.Sometimes

	draining, aborted context.Context // canceled when Shutdown starts, and when it stops waiting
	drain, abort      context.CancelFunc

	mu      sync.Mutex // orders additions to running before drain
	running sync.WaitGroup
}

// New returns a Server that does not listen yet.
func New(c Config) *Server {
	if c.LegacyTLS != nil {
		c.TLS = withLegacySuites(c.TLS, c.LegacyTLS)
	}
	s := &Server{config: c}
	s.draining, s.drain = context.WithCancel(context.Background())
	s.aborted, s.abort = context.WithCancel(context.Background())
	for i := range s.logs {
		s.logs[i].First, s.logs[i].Interval = conn.LogBurst, time.Minute
	}
	return s
}

// acceptRetry is the pause after a failed accept, such as when the process is out of file descriptors.
const acceptRetry = 100 * time.Millisecond

// Serve accepts connections on l, and closes l before returning. It returns nil after Shutdown is called.
func (s *Server) Serve(l net.Listener) error {
	l = conn.NewListener(l, s.config.Handshakes, s.config.ProxyProtocol, func(err error) { s.rejected(overLimit, "", err) })
	closeListener := func() { _ = l.Close() } // there is nothing to flush
	defer closeListener()
	defer context.AfterFunc(s.draining, closeListener)()
	for {
		raw, err := l.Accept()
		switch {
		case err == nil:
			s.start(conn.From(raw))
		case s.draining.Err() != nil:
			return nil
		case errors.Is(err, net.ErrClosed):
			return fmt.Errorf("serve KMIP on %s: %w", l.Addr(), err)
		default:
			s.rejected(overLimit, "", err)
			time.Sleep(acceptRetry)
		}
	}
}

func (s *Server) start(raw *conn.Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.draining.Err() != nil {
		_ = raw.Close()
		return
	}
	s.running.Go((&session{server: s, raw: raw}).run)
}

// Shutdown closes the listeners and waits for the responses to all messages that have been received. If ctx is done
// first, it closes the remaining connections and returns ctx's error.
func (s *Server) Shutdown(ctx context.Context) error {
	defer s.abort()
	s.mu.Lock()
	s.drain()
	s.mu.Unlock()
	drained := make(chan struct{})
	go func() {
		defer close(drained)
		s.running.Wait()
	}()
	select {
	case <-drained:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("KMIP requests were still running: %w", ctx.Err())
	}
}

// Attempts returns the number of connection attempts by outcome. The keys are fixed.
func (s *Server) Attempts() map[string]uint64 {
	counts := make(map[string]uint64, outcomes)
	for i, name := range outcomeNames {
		counts[name] = s.attempts[i].Load()
	}
	return counts
}

// rejected counts and logs a failed connection attempt. Clients rarely display the cause, so it is a warning.
func (s *Server) rejected(o outcome, source string, err error) {
	s.attempts[o].Add(1)
	s.logs[o].Do(func() {
		s.config.Log.Warn("KMIP connection rejected", "reason", outcomeNames[o], "source", source, "error", err)
	})
}
