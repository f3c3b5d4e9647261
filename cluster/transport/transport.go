package transport

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// recheckInterval is how often open connections are checked for expired certificates.
const recheckInterval = time.Minute

// closeTimeout bounds how long Close waits for handlers that ignore their context.
const closeTimeout = 5 * time.Second

// Config configures a Transport. Its functions are called concurrently on every handshake and call, and must be fast.
type Config struct {
	// AddressMap gives the address to dial in place of an outdated peer address. It does not affect authentication.
	AddressMap map[string]string
	// Substitute, if not nil, returns the address to dial in place of one whose hostname may not resolve.
	Substitute func(ctx context.Context, address string) string

	ClusterID, NodeID string // letters, digits, and "_-."
	// Listen is the host:port to listen on; port 0 picks a free port. Advertise is the address that peers dial, and
	// defaults to the listener's address.
	Listen, Advertise string
	// Certificate returns this node's current certificate (see NodeCertificate), the CA certificate and the private
	// key. The key may be stored in an HSM, which can be unavailable. If this function or signing returns an error, the
	// handshake fails and the error is logged.
	Certificate func() (*tls.Certificate, error)
	// Grace, if not nil, supplies the keys that stand in for Certificate during an HSM outage.
	Grace Grace
	// Authority returns the cluster CA certificate. If it returns nil, every peer is rejected.
	Authority func() *x509.Certificate
	// Member returns the SHA-256 of a current member's SubjectPublicKeyInfo. ok is false for unknown and removed nodes.
	Member func(nodeID string) (key [32]byte, ok bool)
	// Unknown, if not nil, is called when a peer has a valid cluster certificate but is not a known member, so that a
	// stale node can refresh its member list. It is called at most once per second and never concurrently.
	Unknown func(ctx context.Context, nodeID string)
	// Join is the only handler for requests without a client certificate. If it is nil, they are rejected.
	Join http.Handler
	// Dial opens TCP connections; the default is a net.Dialer. Tests use it to inject delays and partitions.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// Listener, if not nil, is served in place of the Listen address. It is for tests.
	Listener net.Listener
	// Now is this node's wall clock; the default is time.Now.
	Now func() time.Time
	Log *slog.Logger // nil discards
}

func (c Config) validate() error {
	switch {
	case !validID(c.ClusterID) || !validID(c.NodeID):
		return fmt.Errorf("cluster ID %q and node ID %q must contain only letters, digits, underscores, hyphens "+
			"and dots", c.ClusterID, c.NodeID)
	case c.Certificate == nil || c.Authority == nil || c.Member == nil:
		return errors.New("the Certificate, Authority and Member functions are required")
	}
	return nil
}

func (c Config) now() time.Time {
	if c.Now != nil {
		return c.Now()
	}
	return time.Now()
}

func (c Config) listen() (net.Listener, error) {
	if c.Listener != nil {
		return c.Listener, nil
	}

	lc := net.ListenConfig{KeepAliveConfig: keepAlive}
	return lc.Listen(context.Background(), "tcp", c.Listen)
}

// Peer is a node ID and its address. Its text form is ID@host:port.
type Peer struct {
	ID      string
	Address string
}

func (p Peer) String() string { return p.ID + "@" + p.Address }

// ParsePeer parses the output of Peer.String.
func ParsePeer(s string) (Peer, error) {
	id, address, ok := strings.Cut(s, "@")
	if !ok || !validID(id) || address == "" {
		return Peer{}, fmt.Errorf("invalid peer address %q; use NODE@HOST:PORT", s)
	}
	return Peer{ID: id, Address: address}, nil
}

// Handler handles peer RPCs and is called concurrently. from is the caller's authenticated node ID. ctx is canceled
// when the caller gives up, disconnects or is removed. Errors other than *RemoteError reach the caller as CodeInternal,
// without their text.
type Handler func(ctx context.Context, from, method string, request []byte) ([]byte, error)

// Transport is a node's cluster port and its connections to peers. It is safe for concurrent use.
type Transport struct {
	cfg        Config
	listener   net.Listener
	address    string // advertised
	warnings   *throttledLog
	tls        serverTLS
	handshakes handshakeSet
	conns      connRegistry
	join       *joinServer
	handler    atomic.Pointer[Handler]
	streams    atomic.Pointer[streamQueue]
	skews      sync.Map // node ID -> time.Duration
	rejectedBy sync.Map // IDs of peers that rejected this node's last dial
	slots      sync.Map // node ID -> semaphore that limits calls from that node

	endorsed       endorsedKeys
	graceKeys      atomic.Pointer[graceKeys] // nil before the first endorsement, and after a withdrawal
	closing        atomic.Bool               // the node endorses no more keys
	hungSignatures atomic.Int32              // see nodeSigner

	linksMu sync.Mutex
	links   map[string]*peerLink // by node ID

	unknownMu   sync.Mutex
	unknownAt   time.Time
	unknownBusy bool

	ctx    context.Context
	cancel context.CancelFunc
	mu     sync.Mutex // guards closed, so that no goroutine starts after wg.Wait
	closed bool
	wg     sync.WaitGroup
}

// Listen opens the cluster port and serves it until Close.
func Listen(cfg Config) (*Transport, error) {
	if err := cfg.validate(); err != nil {
		return nil, fmt.Errorf("cluster port: %w", err)
	}
	listener, err := cfg.listen()
	if err != nil {
		return nil, fmt.Errorf("cluster port: %w", err)
	}
	if cfg.Dial == nil {
		cfg.Dial = (&net.Dialer{KeepAliveConfig: keepAlive}).DialContext
	}
	t := &Transport{
		cfg: cfg, listener: listener, address: cfg.Advertise, warnings: newThrottledLog(cfg.Log),
		links: map[string]*peerLink{},
	}
	if t.address == "" {
		t.address = listener.Addr().String()
	}
	t.ctx, t.cancel = context.WithCancel(context.Background())
	t.tls = t.newServerTLS()
	t.handshakes.init()
	t.conns.init()
	if cfg.Join != nil {
		t.join = newJoinServer(cfg.Join, listener.Addr(), t.warnings.log)
		t.spawn(t.join.serve)
	}
	t.spawn(t.accept)
	t.spawn(t.recheckLoop)
	return t, nil
}

// keepAlive configures TCP keepalive to detect a dead peer after 25 s.
var keepAlive = net.KeepAliveConfig{Enable: true, Idle: 10 * time.Second, Interval: 5 * time.Second, Count: 3}

// Addr returns the address that other nodes dial.
func (t *Transport) Addr() string { return t.address }

// Handle sets the handler for peer RPCs. Without one, calls fail with CodeNotReady.
func (t *Transport) Handle(h Handler) {
	if h == nil {
		t.handler.Store(nil)
		return
	}
	t.handler.Store(&h)
}

// handlerFor returns nil if nothing serves the method yet.
func (t *Transport) handlerFor(method string) Handler {
	switch method {
	case methodEndorse:
		return t.serveEndorse
	case methodWithdraw:
		return t.serveWithdraw
	}

	if h := t.handler.Load(); h != nil {
		return *h
	}
	return nil
}

// Drop closes all inbound and outbound connections with a node and cancels its calls. It does not prevent reconnection;
// Config.Member must already reject the node.
func (t *Transport) Drop(nodeID string) {
	if n := t.conns.closeIf(func(c *memberConn) bool { return c.node == nodeID }); n > 0 {
		t.warnings.warn(msgConnectionsClosed, slog.String("node", nodeID), slog.Int("connections", n))
	}
}

// Recheck closes connections whose peer is no longer a member, has a different key or has an expired certificate. It
// also runs automatically once a minute.
func (t *Transport) Recheck() {
	t.conns.closeIf(func(c *memberConn) bool {
		node, err := t.verifyMember(c.leaf, c.usage)
		if err == nil && node == c.node {
			return false
		}
		t.warnings.warn(msgConnectionsClosed, slog.String("node", c.node), slog.Any("error", err))
		return true
	})
}

func (t *Transport) recheckLoop() {
	tick := time.NewTicker(recheckInterval)
	defer tick.Stop()
	for {
		select {
		case <-t.ctx.Done():
			return
		case <-tick.C:
			t.Recheck()
		}
	}
}

// Skew returns how far a peer's clock is ahead of this node's, as measured by its latest message, or 0 if unknown.
// Network delay can add an error of up to half a second.
func (t *Transport) Skew(nodeID string) time.Duration {
	if d, ok := t.skews.Load(nodeID); ok {
		return d.(time.Duration)
	}
	return 0
}

// recordSkew records a peer's clock skew, computed from the peer's reported time and the round-trip time. It discards
// samples with a round trip over one second, such as those that span a process pause.
func (t *Transport) recordSkew(nodeID string, peer time.Time, waited time.Duration) {
	if waited < 0 || waited > time.Second {
		return
	}
	t.skews.Store(nodeID, peer.Add(waited/2).Sub(t.cfg.now()))
}

// reportUnknownNode calls Config.Unknown, subject to its rate limit.
func (t *Transport) reportUnknownNode(nodeID string) {
	if t.cfg.Unknown == nil {
		return
	}
	t.unknownMu.Lock()
	defer t.unknownMu.Unlock()
	if t.unknownBusy || !t.unknownAt.IsZero() && time.Since(t.unknownAt) < logInterval {
		return
	}
	t.unknownAt = time.Now()
	t.unknownBusy = t.spawn(func() {
		ctx, cancel := context.WithTimeout(t.ctx, 10*time.Second)
		defer cancel()
		defer func() {
			t.unknownMu.Lock()
			defer t.unknownMu.Unlock()
			t.unknownBusy = false
		}()
		t.cfg.Unknown(ctx, nodeID)
	})
}

// spawn runs f in a goroutine that Close waits for. It returns false after Close.
func (t *Transport) spawn(f func()) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed {
		return false
	}
	t.wg.Go(f)
	return true
}

// Close closes the port and all connections, and waits up to five seconds for running goroutines.
func (t *Transport) Close() error {
	t.closing.Store(true)
	t.WithdrawEndorsement(t.ctx)

	t.mu.Lock()
	if t.closed {
		t.mu.Unlock()
		return nil
	}
	t.closed = true
	t.mu.Unlock()
	t.cancel()
	err := t.listener.Close()
	t.handshakes.closeAll()
	if q := t.streams.Swap(nil); q != nil {
		q.close()
	}
	t.conns.stop()
	t.conns.closeIf(func(*memberConn) bool { return true })
	if t.join != nil {
		t.join.close()
	}
	ended := make(chan struct{})
	go func() {
		t.wg.Wait()
		close(ended)
	}()
	limit := time.NewTimer(closeTimeout)
	defer limit.Stop()
	select {
	case <-ended:
		return err
	case <-limit.C:
		return errors.Join(err, errors.New("cluster port: timed out waiting for RPC handlers to finish"))
	}
}
