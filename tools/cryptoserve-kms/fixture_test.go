package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/base64"
	"encoding/pem"
	"io"
	"log"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	kmsapi "k8s.io/kms/apis/v2"

	"cryptoserve/api/client"
	"cryptoserve/api/credentials"
	"cryptoserve/api/server"
	"cryptoserve/api/server/auth"
	"cryptoserve/api/wire"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/record/entity"
)

func TestMain(m *testing.M) {
	for _, name := range []string{"CRYPTOSERVE_SERVER", "CRYPTOSERVE_CA", "CRYPTOSERVE_TOKEN_FILE"} {
		_ = os.Unsetenv(name)
	}
	_ = os.Setenv(credentials.HomeVariable, filepath.Join(os.DevNull, "home"))
	enginetest.Main(m)
}

const testContext = "kubernetes"

// interceptor handles a request instead of the appliance, or returns false.
type interceptor func(http.ResponseWriter, *http.Request) bool

// appliance is the real API and engine, with a context and an application for the plugin.
type appliance struct {
	*enginetest.Node

	t         *testing.T
	dir       string // holds credential.json, config.yaml and kms.sock
	owner     *client.Client
	appID     string
	key       *credentials.ClientKey
	intercept atomic.Pointer[interceptor]
}

// newAppliance serves one engine at the given number of addresses.
func newAppliance(t *testing.T, addresses int) *appliance {
	t.Helper()
	a := &appliance{Node: enginetest.New(t), t: t, dir: socketDir(t)}
	handler := apiHandler(a.Node, time.Now)
	file := credentials.App{}
	for range addresses {
		server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if intercept := a.intercept.Load(); intercept == nil || !(*intercept)(w, r) {
				handler.ServeHTTP(w, r)
			}
		}))
		server.Config.ErrorLog = log.New(io.Discard, "", 0)
		server.StartTLS()
		t.Cleanup(server.Close)
		file.Server, file.Servers = server.URL, append(file.Servers, server.URL)
		file.CA = string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))
	}
	a.AddUser(entity.User{ID: "user_olga", Name: "olga", Roles: []entity.Role{entity.Owner}})
	admin := httptest.NewTLSServer(apiHandler(a.Node, a.Clock.Now))
	t.Cleanup(admin.Close)
	var err error
	a.owner, err = client.New(client.Config{
		Server: admin.URL, Transport: admin.Client().Transport, Token: client.StaticToken(enginetest.SessionToken("user_olga")),
	})
	a.Check(err)
	_, err = a.owner.CreateContext(t.Context(), wire.CreateContextRequest{Name: testContext})
	a.Check(err)
	key, public, err := credentials.GenerateClientKey()
	a.Check(err)
	issued, err := a.owner.CreateApplication(t.Context(), wire.CreateApplicationRequest{
		Name: "kms", Grants: []wire.Grant{{Context: testContext, Encrypt: true, Decrypt: true}},
		ClientKey: &wire.NewClientKey{PublicKey: base64.StdEncoding.EncodeToString(public)},
	})
	a.Check(err)
	key.ID, key.Application, key.Tenant = issued.ClientKeyID, issued.Application.ID, enginetest.TenantID
	a.appID, a.key, file.ClientKey = key.Application, key, key
	a.Check(credentials.Save(a.path("credential.json"), file))
	a.configure("node_timeout: 1m\n") // a retry on a slow host would add audit records
	return a
}

// apiHandler returns a node's API, which verifies credentials against the given clock. The plugin signs its tokens with
// the real time, and users' sessions follow the engine's clock.
func apiHandler(n *enginetest.Node, now func() time.Time) http.Handler {
	verifier, err := auth.NewVerifier(auth.VerifierConfig{Directory: n.Engine.Authn, Now: now})
	n.Check(err)
	tokens, err := auth.NewIssuer(n.Engine.Authn, n.Clock.Now)
	n.Check(err)
	server, err := server.New(server.Config{
		Engine: n.Engine, Auth: verifier, Tokens: tokens, Now: n.Clock.Now, Log: slog.New(slog.DiscardHandler),
		State: func() wire.State { return wire.State{State: wire.StateOperational} }, Ready: func() error { return nil },
		TLS: &tls.Config{MinVersion: tls.VersionTLS13},
	})
	n.Check(err)
	return server.Handler()
}

// socketDir returns a temporary directory whose path, unlike that of t.TempDir, is short enough for a socket.
func socketDir(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("/tmp", "kms")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}

func (a *appliance) path(name string) string { return filepath.Join(a.dir, name) }

func (a *appliance) configure(more string) {
	text := "context: " + testContext + "\ntoken_file: credential.json\nsocket: unix://" + a.path("kms.sock") + "\n"
	a.Check(os.WriteFile(a.path("config.yaml"), []byte(text+more), 0o600))
}

func (a *appliance) interceptWith(f interceptor) { a.intercept.Store(&f) }

// seal makes the appliance respond like a sealed node whose certificate is in a file. The long Retry-After prevents
// retries.
func (a *appliance) seal() {
	a.interceptWith(func(w http.ResponseWriter, _ *http.Request) bool {
		w.Header().Set("Content-Type", client.ProblemType)
		w.Header().Set("Retry-After", "60")
		w.WriteHeader(http.StatusServiceUnavailable)
		_, _ = io.WriteString(w, `{"code":"unavailable","detail":"the node is sealed","retryable":true}`)
		return true
	})
}

func (a *appliance) rotate() (keyID string) {
	a.t.Helper()
	rotated, err := a.owner.Rotate(a.t.Context(), testContext)
	a.Check(err)
	return rotated.KeyID
}

func (a *appliance) grant(g wire.Grant) {
	a.t.Helper()
	g.Context = testContext
	_, err := a.owner.ChangeApplication(a.t.Context(), a.appID, wire.ChangeApplicationRequest{Grants: []wire.Grant{g}})
	a.Check(err)
}

type syncBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (b *syncBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.b.Write(p)
}

func (b *syncBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.b.String()
}

// running is a plugin with a manual clock, and a gRPC client for its socket.
type running struct {
	kmsapi.KeyManagementServiceClient

	t     *testing.T
	clock enginetest.Clock
	log   syncBuffer
	stop  func() error
}

func (a *appliance) startPlugin() *running {
	a.t.Helper()
	cfg, key, err := (&options{file: a.path("config.yaml")}).open(a.t.Context())
	a.Check(err)
	socket, err := listen(a.t.Context(), cfg.Socket, cfg.socketMode())
	a.Check(err)
	p := &running{t: a.t, KeyManagementServiceClient: dial(a.t, cfg.Socket)}
	logger := slog.New(slog.NewTextHandler(&p.log, nil))
	m := newMonitor(key, logger)
	m.now = p.clock.Now
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- serve(ctx, socket, &plugin{key: key, monitor: m, log: logger}) }()
	p.stop = sync.OnceValue(func() error { cancel(); return <-done })
	a.t.Cleanup(func() { a.Check(p.stop()) })
	return p
}

func dial(t *testing.T, socket string) kmsapi.KeyManagementServiceClient {
	t.Helper()
	conn, err := grpc.NewClient("unix://"+socket, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return kmsapi.NewKeyManagementServiceClient(conn)
}

// requireStatus checks that Healthz contains health, which is "ok" only for a healthy plugin, and returns the key ID.
func (p *running) requireStatus(health string) (keyID string) {
	p.t.Helper()
	s, err := p.Status(p.t.Context(), &kmsapi.StatusRequest{})
	if err != nil || s.Version != "v2" || !strings.Contains(s.Healthz, health) || (s.Healthz == "ok") != (health == "ok") {
		p.t.Fatalf("status %v, %v; want %q", s, err, health)
	}
	return s.KeyId
}

// stored is a seed and what kube-apiserver would store for it.
type stored struct {
	*kmsapi.EncryptResponse

	seed string
}

func (s stored) request() *kmsapi.DecryptRequest {
	return &kmsapi.DecryptRequest{Ciphertext: s.Ciphertext, KeyId: s.KeyId, Annotations: s.Annotations, Uid: "uid"}
}

func (p *running) encrypt() stored {
	p.t.Helper()
	seed := (rand.Text() + rand.Text())[:32]
	response, err := p.Encrypt(p.t.Context(), &kmsapi.EncryptRequest{Plaintext: []byte(seed), Uid: "uid"})
	if err != nil {
		p.t.Fatal(err)
	}
	return stored{response, seed}
}

func (p *running) requireDecrypts(all ...stored) {
	p.t.Helper()
	for _, s := range all {
		if got, err := p.Decrypt(p.t.Context(), s.request()); err != nil || string(got.Plaintext) != s.seed {
			p.t.Fatalf("the seed under %s does not decrypt: %v", s.KeyId, err)
		}
	}
}
