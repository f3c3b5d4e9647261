package server_test

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"maps"
	"math/big"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"cryptoserve/api/apitest"
	"cryptoserve/api/server"
	"cryptoserve/api/server/auth"
	"cryptoserve/api/server/passkey"
	"cryptoserve/api/wire"
	"cryptoserve/engine"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/sensitive"
	"cryptoserve/engine/service/users"
	"cryptoserve/engine/usecase"
)

func TestMain(m *testing.M) { enginetest.Main(m) }

// logBuffer captures the log of the server under test.
type logBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *logBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *logBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

// fixture is a TLS server backed by a real engine, and a client that validates each response against the OpenAPI
// document.
type fixture struct {
	*enginetest.Node
	*seed

	tb      testing.TB
	issuer  *auth.Issuer
	config  server.Config
	server  *server.Server
	log     *logBuffer
	client  *http.Client
	roots   *x509.CertPool
	address string
	url     string
	served  chan error
	connect connector
	vars    map[string]string // see expand
}

// connector connects to the server under test. It is a http.Transport's DialContext.
type connector = func(ctx context.Context, network, address string) (net.Conn, error)

// newFixture applies the edits to the server configuration and starts the server.
func newFixture(tb testing.TB, edit ...func(*server.Config)) *fixture {
	tb.Helper()
	f := newUnstartedFixture(tb)
	f.listen(edit...)
	return f
}

// listen starts the server on a loopback port.
func (f *fixture) listen(edit ...func(*server.Config)) {
	f.tb.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	f.Check(err)
	f.start(f.tb, l, new(net.Dialer).DialContext, edit...)
}

// newUnstartedFixture opens an engine on the seed state and prepares the configuration of a server.
func newUnstartedFixture(tb testing.TB, options ...func(*engine.Config)) *fixture {
	tb.Helper()
	f := &fixture{seed: sharedSeed(tb), tb: tb, log: new(logBuffer)}
	options = append(options, func(c *engine.Config) { c.Audit.Signed, c.HSMKeys.Peers = signedLogs{}, keyPeers{f} })
	f.Node = enginetest.Open(tb, f.snapshot, options...)
	f.vars = maps.Clone(f.ids)
	certificate, roots := selfSigned(tb)
	f.roots = roots
	verifier, err := auth.NewVerifier(auth.VerifierConfig{
		Directory: f.Engine.Authn, Now: f.Clock.Now,
		Workloads: &auth.WorkloadConfig{
			Directory: f.Engine.Authn, Log: slog.New(slog.DiscardHandler), Discovery: map[string]auth.FetchKeys{
				unreachableIssuer: func(context.Context) ([]byte, error) { return nil, io.ErrUnexpectedEOF },
			},
		},
	})
	f.Check(err)
	f.issuer, err = auth.NewIssuer(f.Engine.Authn, f.Clock.Now)
	f.Check(err)
	passkeys, err := passkey.New(passkeyOrigin, sensitive.New(make([]byte, 32)), algs.Disabled, f.Clock.Now)
	f.Check(err)
	f.config = server.Config{
		Engine: f.Engine, Auth: verifier, Tokens: f.issuer, Now: f.Clock.Now,
		State: func() wire.State { return wire.State{State: "operational", Node: "node-1"} },
		Ready: func() error { return nil },
		Log:   slog.New(slog.NewJSONHandler(f.log, nil)),
		TLS: server.TLSConfig(false, false, func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
			return certificate, nil
		}),
		SignIn: stubProvider{}, Rules: map[string]users.ProviderRules{"corp": {ManagesRoles: true}}, Passkeys: passkeys,
	}
	return f
}

func (f *fixture) start(tb testing.TB, l net.Listener, connect connector, edit ...func(*server.Config)) {
	tb.Helper()
	for _, e := range edit {
		e(&f.config)
	}
	var err error
	if f.server, err = server.New(f.config); err != nil {
		tb.Fatal(err)
	}
	f.address, f.connect, f.served = l.Addr().String(), connect, make(chan error, 1)
	f.url = "https://" + f.address
	go func() { f.served <- f.server.Serve(l) }()
	f.client = f.newClient(tb, true)
	tb.Cleanup(func() {
		f.client.CloseIdleConnections()
		// A test may have shut the server down already.
		_ = f.server.Shutdown(context.Background())
	})
}

// tenant returns the stored records of the default tenant.
func (f *fixture) tenant() usecase.TenantView { return f.State.View().Tenant(enginetest.TenantID) }

// refreshToken starts a token family for the application.
func (f *fixture) refreshToken() string {
	f.tb.Helper()
	token, _, err := f.issuer.StartRefresh(f.tb.Context(), f.Call(), f.app)
	f.Check(err)
	return token
}

// performed counts the audit records of operations that the engine started or completed.
func (f *fixture) performed() int { return f.Audit.Count(audit.Started, audit.Success) }

// rejected counts the audit records of operations that were denied or failed.
func (f *fixture) rejected() int { return f.Audit.Count(audit.Denied, audit.Failed) }

// onRequest runs a function inside the engine, before the final audit record of each request with this ID.
func (f *fixture) onRequest(id string, run func()) {
	f.Audit.OnAppend(func(r *audit.Record) error {
		if r.RequestID == id && r.Result == audit.Success {
			run()
		}
		return nil
	})
}

// panicOnce makes the next operation panic inside the engine.
func (f *fixture) panicOnce(raise func()) {
	f.Audit.OnAppend(func(*audit.Record) error {
		f.Audit.OnAppend(nil)
		raise()
		return nil
	})
}

// failAudit makes the audit log reject every record.
func (f *fixture) failAudit() {
	f.Audit.OnAppend(func(*audit.Record) error { return errors.New("disk full") })
}

// newClient returns a client with its own connection pool.
func (f *fixture) newClient(tb testing.TB, http2 bool) *http.Client {
	tb.Helper()
	return &http.Client{
		Transport:     apitest.NewTransport(tb, f.transport(tb, http2)),
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

// rawClient returns a client that skips OpenAPI validation, for responses that may be truncated.
func (f *fixture) rawClient(tb testing.TB, http2 bool) *http.Client {
	tb.Helper()
	return &http.Client{Transport: f.transport(tb, http2)}
}

func (f *fixture) transport(tb testing.TB, http2 bool) *http.Transport {
	tb.Helper()
	transport := &http.Transport{
		TLSClientConfig: &tls.Config{RootCAs: f.roots, MinVersion: tls.VersionTLS12}, ForceAttemptHTTP2: http2, DialContext: f.connect,
	}
	tb.Cleanup(transport.CloseIdleConnections)
	return transport
}

func selfSigned(tb testing.TB) (*tls.Certificate, *x509.CertPool) {
	tb.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		tb.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "test"}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		NotBefore: time.Unix(0, 0), NotAfter: time.Now().Add(time.Hour), // the time in a synctest bubble starts in 2000
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		tb.Fatal(err)
	}
	parsed, err := x509.ParseCertificate(der)
	if err != nil {
		tb.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AddCert(parsed)
	return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, roots
}

// response is an HTTP response with its body fully read.
type response struct {
	*http.Response
	body []byte
}

// decodeResponse checks the status of a response and returns its decoded JSON body.
func decodeResponse[T any](tb testing.TB, a response, status int) T {
	tb.Helper()
	var v T
	if err := json.Unmarshal(a.body, &v); err != nil || a.StatusCode != status {
		tb.Fatalf("%s, want %d: %.500s: %v", a.Status, status, a.body, err)
	}
	return v
}

func (a response) problem(tb testing.TB) wire.Problem {
	tb.Helper()
	var p wire.Problem
	if err := json.Unmarshal(a.body, &p); err != nil {
		tb.Fatalf("%s: %v", a.body, err)
	}
	return p
}

// credential returns the token of a subject who may use a route: the application for cryptographic operations, and
// alice for all others.
func (f *fixture) credential(path string) string {
	if strings.Contains(path, "/crypto/") || strings.Contains(path, "/signatures/") || path == currentApplicationPath ||
		strings.Contains(path, "/signing-") {
		return f.token
	}
	return sessionToken(alice)
}

func withHeader(name, value string) func(*http.Request) {
	return func(r *http.Request) { r.Header.Set(name, value) }
}

func withToken(token string) func(*http.Request) { return withHeader("Authorization", "Bearer "+token) }

func withRequestID(id string) func(*http.Request) { return withHeader("X-Request-ID", id) }

// request creates an authenticated request with a JSON body, which edit may change.
func (f *fixture) request(tb testing.TB, method, path, body string, edit ...func(*http.Request)) *http.Request {
	tb.Helper()
	var reader io.Reader
	if body != "" {
		reader = bytes.NewReader([]byte(body))
	}
	r, err := http.NewRequestWithContext(tb.Context(), method, f.url+path, reader)
	if err != nil {
		tb.Fatal(err)
	}
	r.Header.Set("Authorization", "Bearer "+f.credential(path))
	if body != "" {
		r.Header.Set("Content-Type", "application/json")
	}
	for _, e := range edit {
		e(r)
	}
	return r
}

func (f *fixture) do(tb testing.TB, method, path, body string, edit ...func(*http.Request)) response {
	tb.Helper()
	return send(tb, f.client, f.request(tb, method, path, body, edit...))
}

func send(tb testing.TB, c *http.Client, r *http.Request) response {
	tb.Helper()
	resp, err := c.Do(r)
	if err != nil {
		tb.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		tb.Fatal(err)
	}
	return response{resp, body}
}

func b64(s string) string { return base64.StdEncoding.EncodeToString([]byte(s)) }
