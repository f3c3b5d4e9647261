package api

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net"
	"net/http"
	"runtime"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/julienschmidt/httprouter"
	"github.com/realclientip/realclientip-go"
	"golang.org/x/time/rate"

	"cryptoserve/api/auth"
	"cryptoserve/api/internal/conn"
	"cryptoserve/api/passkey"
	"cryptoserve/api/spool"
	"cryptoserve/api/wire"
	"cryptoserve/engine"
	"cryptoserve/engine/access/quota"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/iam"
	"cryptoserve/engine/record/directory"
	"cryptoserve/engine/usecase"
)

// Authenticator returns the subject that a credential proves; errors are fault.Unauthenticated. It is auth.Verifier.
type Authenticator interface {
	// Authenticate takes the value of an Authorization header, Verify an access token alone.
	Authenticate(authorization string) (*rbac.Subject, error)
	Verify(token string) (*rbac.Subject, error)
	// Certificate takes a client certificate whose private key the TLS handshake has proved.
	Certificate(certificate *x509.Certificate) (*rbac.Subject, error)
}

// TokenIssuer makes the tokens of applications. It is auth.Issuer.
type TokenIssuer interface {
	// Refresh trades a refresh token for new tokens.
	Refresh(ctx context.Context, call *usecase.Call, presented string) (auth.Tokens, error)
	// Issue gives an application first tokens.
	Issue(ctx context.Context, call *usecase.Call, app *directory.Application) (auth.Tokens, error)
	// Revoke ends what a refresh token or a session token stands for.
	Revoke(ctx context.Context, call *usecase.Call, token string) error
}

// Limits bounds what a client may take of the node. A zero field means its default.
type Limits struct {
	CryptoBodyBytes   int64         // body that brings data to work on; 16 MiB. Streams have no limit
	ImportBodyBytes   int64         // body that imports keys; 1 MiB
	BodyBytes         int64         // any other body; 64 KiB
	RequestMemory     int64         // what all requests hold at once; 192 MiB. While one is worked on it may hold three times its body more
	HeaderBytes       int           // request line and headers; 16 KiB
	ReadHeaderTimeout time.Duration // also bounds the TLS handshake; 15 s, since virtual machines of programs begin slowly
	ReadTimeout       time.Duration // from the first byte of a request to the last of its body; 30 s
	WriteTimeout      time.Duration // from the end of the headers to the end of the answer; 60 s
	IdleTimeout       time.Duration // between two requests of a connection; 2 min
	ChangeTimeout     time.Duration // work that waits for the cluster; 10 s
	KeyTimeout        time.Duration // work that makes a key, which takes a while for RSA; 25 s
	Streams           int           // streams that run at once; 256. Each holds about 200 KiB
	StreamIdle        time.Duration // a stream that does not move for so long breaks off. It stands for both timeouts above; 60 s
	ShutdownGrace     time.Duration // how long idle connections may bring a last request at shutdown; 500 ms
	SlowRequest       time.Duration // requests that take as long are logged; 1 s
	Connections       int           // open connections; 4096. For a further one the longest idle one of the greediest ends
	HTTP2Streams      int           // concurrent requests of one HTTP/2 connection; 128

	linger time.Duration // over HTTP/1.1; longer for tests
}

// DefaultLimits returns the defaults.
func DefaultLimits() Limits {
	return Limits{
		CryptoBodyBytes:   16 << 20,
		ImportBodyBytes:   1 << 20,
		BodyBytes:         64 << 10,
		RequestMemory:     quota.RequestMemory().Capacity,
		HeaderBytes:       conn.DefaultHeaderBytes,
		ReadHeaderTimeout: 15 * time.Second,
		ReadTimeout:       30 * time.Second,
		WriteTimeout:      time.Minute,
		IdleTimeout:       2 * time.Minute,
		ChangeTimeout:     10 * time.Second,
		KeyTimeout:        25 * time.Second,
		Streams:           int(quota.Streams().Capacity),
		StreamIdle:        time.Minute,
		ShutdownGrace:     500 * time.Millisecond,
		SlowRequest:       time.Second,
		Connections:       int(quota.Connections().Capacity),
		HTTP2Streams:      128,
		linger:            defaultLinger,
	}
}

// Config says what a Server works with. Every field down to TLS is required.
type Config struct {
	Engine *engine.Engine
	Auth   Authenticator
	Tokens TokenIssuer
	// State is the node's state; it is read for each problem. It must be quick and call nothing remote.
	State func() wire.State
	// Health is the state with everything that needs a person, for /health/state and the overview; nil is State.
	Health func() wire.State
	// Ready says why requests should not be sent here; nil when they should. It must be quick and call nothing remote.
	Ready  func() error
	Log    *slog.Logger
	TLS    *tls.Config // as TLSConfig makes it
	Limits Limits
	// SignIn are the identity providers; nil means that there are none. Rules says, by a provider's name, what it may
	// decide.
	SignIn SignIn
	Rules  map[string]iam.ProviderRules
	// Passkeys speaks WebAuthn; nil means that there are no passkeys.
	Passkeys *passkey.RelyingParty
	// SpoolDir is a folder for what clients send of streams while they do not take the answer. Empty means that they
	// must take it.
	SpoolDir string
	// Proxies are the networks whose word counts about the address that a request comes from.
	Proxies []net.IPNet
	// BaseURL is what people reach this node under, without a slash at the end. Empty means the host of each request.
	BaseURL string
	// Pages makes what browsers are shown, below PagesPath and at the address for user codes. It gets the API, to ask
	// it without a connection. Nil is none.
	Pages func(api http.Handler) (http.Handler, error)
	// LogFiles reads files of the signed audit logs, which everybody may read below LogFilesPath. Nil is nobody.
	LogFiles func(ctx context.Context, node, path string) ([]byte, error)
	// Now is the engine's clock, which decides whether a record is shown as expired. If nil, time.Now is used.
	Now func() time.Time
}

// spoolMinFreeBytes is the disk space that the spool leaves free, because the audit log may share the disk.
const spoolMinFreeBytes = 2 << 30

// streamWindow is how much a client may send of one HTTP/2 request before its window is renewed. Package http does that
// behind the answer's data, which waits while the client takes none, so a client that writes all before it reads would
// never learn it. What is in memory is bounded by the window of the connection, 1 MiB. TestWriteAllThenRead shows that
// the package takes a value above those that it documents.
const streamWindow = math.MaxInt32

// Server is the API's HTTPS server. Goroutines share it.
type Server struct {
	config      Config
	routes      []route
	methods     []string // of the routes
	router      *httprouter.Router
	exactRoutes map[string][]*route // of the rows that the router has no place for, by path
	unmatched   *routeStats         // of requests that no row takes
	http        *http.Server
	exchanges   sync.Pool
	requestIDs  conn.RequestIDs
	origins     *http.CrossOriginProtection
	forwarded   realclientip.RightmostTrustedRangeStrategy
	pages       http.Handler // nil for none

	// What callers hold.
	connections, memory, streams, spoolQuota *quota.Pool

	errorResponses *quota.Pool        // answers to those who got no memory
	spool          *spool.Store       // nil for none
	fullListLocks  *usecase.KeyedLock // one for each subject at a time
	logFileLocks   *usecase.KeyedLock // one for each network at a time
	logFileSlots   chan struct{}      // a token for each file of an audit log that a stranger reads
	listSlots      chan struct{}      // a token for each long list that is being written
	anonymousSlots chan struct{}      // a token for each request without a credential that takes a processor

	rejectionLog rate.Sometimes // lines about refusals that pass
	slowLog      rate.Sometimes // lines about slow requests

	draining  atomic.Bool
	openConns atomic.Int64  // connections
	drained   chan struct{} // gets a token when the last connection closes while draining
	stopped   chan struct{} // closed when Shutdown is done

	mu        sync.Mutex
	listeners []net.Listener
}

// New returns a Server that does not listen yet.
func New(c Config) (*Server, error) {
	if c.Engine == nil || c.Auth == nil || c.Tokens == nil || c.State == nil || c.Ready == nil || c.Log == nil {
		return nil, errors.New("api: Config lacks Engine, Auth, Tokens, State, Ready or Log")
	}
	if c.TLS == nil || c.TLS.MinVersion < tls.VersionTLS12 {
		return nil, errors.New("api: Config.TLS must be set and begin at TLS 1.2; TLSConfig makes one")
	}
	if c.Now == nil {
		c.Now = time.Now
	}
	c.Limits = c.Limits.withDefaults()
	if l := c.Limits; min(l.CryptoBodyBytes, l.ImportBodyBytes, l.BodyBytes) < 0 ||
		min(l.HeaderBytes, l.HTTP2Streams, l.Connections, l.Streams) < 0 {
		return nil, errors.New("api: Config.Limits has a negative size")
	}
	if l := c.Limits; l.RequestMemory < max(l.CryptoBodyBytes, l.ImportBodyBytes, l.BodyBytes)+quota.RequestBytes {
		return nil, errors.New("api: Config.Limits.RequestMemory is below the largest body, which would never be read")
	}
	table := routes(c.Limits)
	for i := range table {
		table[i].stats = newRouteStats()
		if table[i].stream != nil {
			table[i].stream.stats = newRouteStats()
		}
	}
	s := &Server{
		config:         c,
		routes:         table,
		methods:        routeMethods(table),
		unmatched:      newRouteStats(),
		origins:        http.NewCrossOriginProtection(),
		connections:    quota.NewPool(quota.Connections().WithCapacity(int64(c.Limits.Connections))),
		memory:         quota.NewPool(quota.RequestMemory().WithCapacity(c.Limits.RequestMemory)),
		streams:        quota.NewPool(quota.Streams().WithCapacity(int64(c.Limits.Streams))),
		spoolQuota:     quota.NewPool(quota.Spool()),
		errorResponses: quota.NewPool(quota.Rejections()),
		drained:        make(chan struct{}, 1),
		stopped:        make(chan struct{}),
		requestIDs:     conn.NewRequestIDs(),
		rejectionLog:   rate.Sometimes{First: conn.LogBurst, Interval: time.Second},
		slowLog:        rate.Sometimes{First: conn.LogBurst, Interval: time.Second},
	}
	var err error
	if s.forwarded, err = realclientip.NewRightmostTrustedRangeStrategy(forwardedFor, c.Proxies); err != nil {
		return nil, fmt.Errorf("api: %w", err)
	}
	half := max(1, runtime.GOMAXPROCS(0)/2)
	s.fullListLocks, s.listSlots = usecase.NewKeyedLock(), make(chan struct{}, half)
	s.anonymousSlots = make(chan struct{}, half)
	s.logFileLocks, s.logFileSlots = usecase.NewKeyedLock(), make(chan struct{}, half)
	if c.SpoolDir != "" {
		if s.spool, err = spool.New(c.SpoolDir, spoolMinFreeBytes); err != nil {
			return nil, fmt.Errorf("api: %w", err)
		}
	}
	s.exchanges.New = func() any { return new(exchange) }
	s.router = s.newRouter()
	if c.Pages != nil {
		if s.pages, err = c.Pages(http.HandlerFunc(s.dispatch)); err != nil {
			return nil, fmt.Errorf("api: %w", err)
		}
	}
	s.http = &http.Server{
		Handler:           http.HandlerFunc(s.serveHTTP),
		TLSConfig:         c.TLS,
		ReadHeaderTimeout: c.Limits.ReadHeaderTimeout,
		ReadTimeout:       c.Limits.ReadTimeout,
		WriteTimeout:      c.Limits.WriteTimeout,
		IdleTimeout:       c.Limits.IdleTimeout,
		// Up to there an answer can say why: net/http has no words of ours.
		MaxHeaderBytes: 2 * c.Limits.HeaderBytes,
		ErrorLog:       ServerLog(c.Log),
		ConnState:      s.connState,
		ConnContext:    conn.NewContext,
		HTTP2: &http.HTTP2Config{
			MaxConcurrentStreams: c.Limits.HTTP2Streams, MaxReceiveBufferPerStream: streamWindow,
			// A connection holds a buffer of the largest frame that it was ever told of.
			MaxReadFrameSize: 16 << 10,
		},
		// "OPTIONS *" is a request like any other: refused and recorded.
		DisableGeneralOptionsHandler: true,
	}
	return s, nil
}

func (l Limits) withDefaults() Limits {
	d := DefaultLimits()
	orDefault(&l.CryptoBodyBytes, d.CryptoBodyBytes)
	orDefault(&l.ImportBodyBytes, d.ImportBodyBytes)
	orDefault(&l.BodyBytes, d.BodyBytes)
	orDefault(&l.RequestMemory, d.RequestMemory)
	orDefault(&l.HeaderBytes, d.HeaderBytes)
	orDefault(&l.ReadHeaderTimeout, d.ReadHeaderTimeout)
	orDefault(&l.ReadTimeout, d.ReadTimeout)
	orDefault(&l.WriteTimeout, d.WriteTimeout)
	orDefault(&l.IdleTimeout, d.IdleTimeout)
	orDefault(&l.ChangeTimeout, d.ChangeTimeout)
	orDefault(&l.KeyTimeout, d.KeyTimeout)
	orDefault(&l.Streams, d.Streams)
	orDefault(&l.StreamIdle, d.StreamIdle)
	orDefault(&l.ShutdownGrace, d.ShutdownGrace)
	orDefault(&l.SlowRequest, d.SlowRequest)
	orDefault(&l.Connections, d.Connections)
	orDefault(&l.HTTP2Streams, d.HTTP2Streams)
	orDefault(&l.linger, d.linger)
	return l
}

func orDefault[T comparable](field *T, value T) {
	var zero T
	if *field == zero {
		*field = value
	}
}

// Handler returns the API without its listener, for tests and for other servers of the node.
func (s *Server) Handler() http.Handler { return s.http.Handler }

// Serve answers connections of a listener until Shutdown, which it then waits for, and returns nil. Any other end is an
// error. It closes the listener.
func (s *Server) Serve(l net.Listener) error {
	l = conn.NewListener(l, s.connections, s.logRejectedConn)
	s.mu.Lock()
	if s.draining.Load() {
		s.mu.Unlock()
		_ = l.Close()
		return http.ErrServerClosed
	}
	s.listeners = append(s.listeners, l)
	s.mu.Unlock()

	err := s.http.ServeTLS(l, "", "")
	if s.draining.Load() {
		<-s.stopped
		return nil
	}
	return fmt.Errorf("serve %s: %w", l.Addr(), err)
}

// Shutdown ends the server and loses no request that reached it. It returns when the last answer is written, or with
// the context's error when that takes too long; then what still ran was cut off. A second call is an error.
func (s *Server) Shutdown(ctx context.Context) error {
	if !s.stopAccepting() {
		return http.ErrServerClosed
	}
	defer close(s.stopped)
	s.waitForIdle(ctx)
	if err := s.http.Shutdown(ctx); err != nil {
		err = errors.Join(fmt.Errorf("requests were still running: %w", err), s.http.Close())
		s.waitForStreams()
		return err
	}
	return nil
}

// waitForStreams gives streams whose connection was cut a moment to notice it and to have their end recorded.
func (s *Server) waitForStreams() {
	const step = 5 * time.Millisecond
	for end := time.Now().Add(s.config.Limits.ShutdownGrace); s.streams.Held() > 0 && time.Now().Before(end); {
		time.Sleep(step)
	}
}

// stopAccepting tells clients that the server is going and closes the listeners. It reports false the second time.
func (s *Server) stopAccepting() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.draining.Swap(true) {
		return false
	}
	for _, l := range s.listeners {
		if err := l.Close(); err != nil {
			s.config.Log.Warn("close listener", "error", err)
		}
	}
	return true
}

// waitForIdle gives idle connections the grace to bring a last request, whose answer closes them. http.Server.Shutdown
// closes them at once, and a request may be on its way.
func (s *Server) waitForIdle(ctx context.Context) {
	timer := time.NewTimer(s.config.Limits.ShutdownGrace)
	defer timer.Stop()
	for s.openConns.Load() > 0 {
		select {
		case <-s.drained:
		case <-timer.C:
			return
		case <-ctx.Done():
			return
		}
	}
}

func (s *Server) logRejectedConn(err error) {
	s.rejectionLog.Do(func() { s.config.Log.Warn("connection refused", "error", err) })
}

func (s *Server) connState(c net.Conn, state http.ConnState) {
	switch state {
	case http.StateNew:
		s.openConns.Add(1)
	case http.StateClosed, http.StateHijacked:
		if s.openConns.Add(-1) == 0 && s.draining.Load() {
			select {
			case s.drained <- struct{}{}:
			default:
			}
		}
	case http.StateActive:
		conn.From(c).Hold.Waiting()
	case http.StateIdle:
		conn.From(c).Hold.Idle()
	}
}

// handlePanic logs a panic of a handler and returns the error to respond with. Its value is logged only when the
// runtime made it: any other may hold anything.
func (s *Server) handlePanic(x *exchange, v any) error {
	what := fmt.Sprintf("%T", v)
	if e, ok := v.(runtime.Error); ok {
		what = e.Error()
	}
	s.config.Log.Error("panic in a request",
		"request_id", x.call.RequestID, "route", x.route.path, "panic", what, "stack", string(debug.Stack()))
	return fault.New(fault.Internal, "api.serve", "")
}
