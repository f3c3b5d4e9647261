package transport

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"

	"cryptoserve/engine/sys/httpserver"
)

// Limits for the unauthenticated join endpoint.
const (
	maxJoins           = 32
	maxJoinsPerAddress = 4
	maxJoinBytes       = 1 << 20
	joinReadTimeout    = 10 * time.Second // for a whole request
	joinWriteTimeout   = 60 * time.Second
	joinIdleTimeout    = 30 * time.Second
)

// joinServer is an HTTP/1.1 server for connections that negotiated the join protocol (protoJoin).
type joinServer struct {
	server *http.Server
	addr   net.Addr
	conns  chan net.Conn
	done   chan struct{}
	once   sync.Once

	mu   sync.Mutex
	open map[string]int // open connections per source address
	all  int
}

func newJoinServer(h http.Handler, addr net.Addr, log *slog.Logger) *joinServer {
	return &joinServer{
		addr: addr, conns: make(chan net.Conn), done: make(chan struct{}), open: map[string]int{},
		server: httpserver.Configure(&http.Server{
			Handler:           http.MaxBytesHandler(h, maxJoinBytes),
			ReadHeaderTimeout: joinReadTimeout, ReadTimeout: joinReadTimeout, WriteTimeout: joinWriteTimeout, IdleTimeout: joinIdleTimeout,
			MaxHeaderBytes: 16 << 10,
			ErrorLog:       slog.NewLogLogger(log.Handler(), slog.LevelDebug),
		}, httpserver.HTTP1Only),
	}
}

// serve runs until close.
func (s *joinServer) serve() { _ = s.server.Serve(s) }

func (s *joinServer) close() {
	s.once.Do(func() { close(s.done) })
	_ = s.server.Close()
}

// accept passes a connection to the HTTP server, or closes it if the total or per-address limit is reached.
func (s *joinServer) accept(conn net.Conn) {
	host := hostOf(conn)
	s.mu.Lock()
	if s.all >= maxJoins || s.open[host] >= maxJoinsPerAddress {
		s.mu.Unlock()
		_ = conn.Close()
		return
	}
	s.all++
	s.open[host]++
	s.mu.Unlock()
	c := &plainConn{Conn: conn, closed: func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.all--
		if s.open[host]--; s.open[host] == 0 {
			delete(s.open, host)
		}
	}}
	select {
	case s.conns <- c:
	case <-s.done:
		_ = c.Close()
	}
}

// Accept implements net.Listener.
func (s *joinServer) Accept() (net.Conn, error) {
	select {
	case c := <-s.conns:
		return c, nil
	case <-s.done:
		return nil, net.ErrClosed
	}
}

// Addr returns the address of the port.
func (s *joinServer) Addr() net.Addr { return s.addr }

// Close implements net.Listener and does nothing. The unexported close method stops the server.
func (s *joinServer) Close() error { return nil }

// plainConn hides the *tls.Conn type from net/http, which would reject the unknown ALPN protocol.
type plainConn struct {
	net.Conn
	once   sync.Once
	closed func() // may be nil
}

// Close closes the connection.
func (c *plainConn) Close() error {
	if c.closed != nil {
		c.once.Do(c.closed)
	}
	return c.Conn.Close()
}

// JoinClient returns an HTTP client with which a joining node calls a member's cluster port over HTTPS. fingerprint is
// the SHA-256 of the cluster's DER CA certificate, taken from the invitation. The server must present that CA and a
// node certificate issued by it. An empty clusterID accepts any cluster under that CA.
//
// The client cannot detect that the server was removed from the cluster, so the join protocol must further authenticate
// the server.
func JoinClient(fingerprint [32]byte, clusterID string) *http.Client {
	config := &tls.Config{
		MinVersion: tls.VersionTLS13, MaxVersion: tls.VersionTLS13, NextProtos: []string{protoJoin}, SessionTicketsDisabled: true,
		InsecureSkipVerify: true, //nolint:gosec // VerifyConnection verifies chain and name
		VerifyConnection:   func(cs tls.ConnectionState) error { return verifyJoin(cs, fingerprint, clusterID) },
	}
	dialer := &net.Dialer{Timeout: handshakeTimeout, KeepAliveConfig: keepAlive}
	return &http.Client{
		Transport: &http.Transport{
			DialTLSContext: func(ctx context.Context, network, address string) (net.Conn, error) {
				raw, err := dialer.DialContext(ctx, network, address)
				if err != nil {
					return nil, err
				}
				conn := tls.Client(raw, config)
				ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
				defer cancel()
				if err := conn.HandshakeContext(ctx); err != nil {
					_ = raw.Close()
					return nil, err
				}
				return &plainConn{Conn: conn}, nil
			},
			DialContext: func(context.Context, string, string) (net.Conn, error) {
				return nil, errors.New("joining requires an https URL")
			},
			MaxIdleConnsPerHost:   1,
			IdleConnTimeout:       joinIdleTimeout / 2,
			ResponseHeaderTimeout: joinWriteTimeout,
		},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

func verifyJoin(cs tls.ConnectionState, fingerprint [32]byte, clusterID string) error {
	if cs.NegotiatedProtocol != protoJoin {
		return fmt.Errorf("the server does not support %s; check that the address is a cluster port", protoJoin)
	}
	if len(cs.PeerCertificates) < 2 {
		return rejectCertificate("", "the server did not present its CA certificate")
	}
	ca := cs.PeerCertificates[len(cs.PeerCertificates)-1]
	if sha256.Sum256(ca.Raw) != fingerprint {
		return rejectCertificate("", "the server's CA does not match the invitation or has been renewed; check "+
			"the address and request a new invitation")
	}
	_, err := verifyIssued(cs.PeerCertificates[0], ca, x509.ExtKeyUsageServerAuth, clusterID, time.Now())
	return err
}
