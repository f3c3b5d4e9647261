package hsm

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/sensitive"
	"cryptoserve/hsm/internal/p11"
	"cryptoserve/hsm/internal/p11/p11test"
	"cryptoserve/hsm/internal/subprocess"
	"cryptoserve/softhsm"
	"cryptoserve/softhsm/softhsmtest"
)

const (
	testLabel = "cryptoserve-test"
	testSOPIN = "87654321"
	testPIN   = "31415926"
)

func pin(s string) sensitive.Bytes { return sensitive.New([]byte(s)) }

// fixture is a private SoftHSM2 token behind a fault injector.
type fixture struct {
	*Token
	faults *p11test.Injector
	client *subprocess.Client // nil if the module is loaded in process
	store  *softhsm.Store
	cfg    Config
	log    *lockedBuffer
	taken  map[algs.Name]int // RSA key pairs used by newKey; nil unless the token is a copy of ready
}

// lockedBuffer is a log buffer that is safe for concurrent use.
type lockedBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *lockedBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *lockedBuffer) count(s string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Count(l.b.String(), s)
}

// newFixture creates a PKCS#11 token and its configuration, without opening it.
func newFixture(tb testing.TB) *fixture {
	tb.Helper()
	module, store := softhsmtest.New(tb)
	r := fixtureFor(tb, module, store, testLabel)
	if err := r.initToken(testLabel, testSOPIN, testPIN); err != nil {
		tb.Fatal(err)
	}
	return r
}

// initToken creates a PKCS#11 token in the fixture's store.
func (r *fixture) initToken(label, soPIN, userPIN string) error {
	return InitTokenWith(Config{Module: r.cfg.Module, Env: r.cfg.Env, TokenLabel: label, PIN: pin(userPIN)}, pin(soPIN))
}

// loadInProcess makes the fixture load the module into the test process. The test cannot be parallel.
func (r *fixture) loadInProcess(tb testing.TB) {
	tb.Helper()
	softhsmtest.Setenv(tb, r.cfg.Env)
	r.cfg.InProcess = true
}

// fixtureFor returns an unopened fixture for an existing PKCS#11 token.
func fixtureFor(tb testing.TB, module string, store *softhsm.Store, label string) *fixture {
	tb.Helper()
	r := &fixture{store: store, log: &lockedBuffer{}}
	r.cfg = Config{
		Module: module, Env: store.Env(), TokenLabel: label, PIN: pin(testPIN), Sessions: 4,
		ProbeInterval: 10 * time.Millisecond, noKeyCheck: true,
		Wait:    time.Minute, // also the health check timeout, which a busy host must not reach
		Cluster: func() Cluster { return Cluster{ID: "cluster_1"} },
		Log:     slog.New(slog.NewTextHandler(r.log, nil)),
		wrapModule: func(m p11.Module) p11.Module {
			r.client, _ = m.(*subprocess.Client)
			r.faults = p11test.NewInjector(m)
			return r.faults
		},
	}
	tb.Cleanup(func() {
		if tb.Failed() {
			tb.Log(r.log.b.String())
		}
	})
	return r
}

// open opens the token, and closes it when the test ends.
func (r *fixture) open(tb testing.TB) *fixture {
	tb.Helper()
	token, err := Open(tb.Context(), r.cfg)
	if err != nil {
		tb.Fatal(err)
	}
	r.Token = token
	tb.Cleanup(func() {
		if err := token.Close(context.Background()); err != nil {
			tb.Errorf("close: %v", err)
		}
	})
	return r
}

// run calls Run in the background until the test ends.
func (r *fixture) run(tb testing.TB) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		if err := r.Run(ctx); err != nil {
			tb.Errorf("run: %v", err)
		}
	}()
	tb.Cleanup(func() {
		cancel()
		<-done
	})
}

// waitFor blocks until the health state satisfies want, rechecking on every change.
func (r *fixture) waitFor(tb testing.TB, what string, want func(h *health) bool) {
	tb.Helper()
	limit := time.NewTimer(2 * time.Minute)
	defer limit.Stop()
	for {
		h := r.health.Load()
		if want(h) {
			return
		}
		select {
		case <-h.changed:
		case <-limit.C:
			tb.Fatalf("the token did not get %s", what)
		}
	}
}

func (r *fixture) waitUp(tb testing.TB) {
	tb.Helper()
	r.waitFor(tb, "up", func(h *health) bool { return !h.down() })
}

func (r *fixture) waitDown(tb testing.TB) {
	tb.Helper()
	r.waitFor(tb, "down", (*health).down)
}

// waitServes blocks until a key derivation succeeds. It retries because, with the short timeouts that some tests use, a
// busy host can make the HSM appear unresponsive again.
func (r *fixture) waitServes(tb testing.TB) {
	tb.Helper()
	for {
		r.waitUp(tb)
		_, err := r.Expand(tb.Context(), []byte("info"), 32)
		if err == nil {
			return
		}
		if !errors.Is(err, fault.HSMUnavailable) {
			tb.Fatalf("got %v, want HSMUnavailable", err)
		}
	}
}

// mustExpand returns 32 bytes derived with a fixed info.
func (r *fixture) mustExpand(tb testing.TB) []byte {
	tb.Helper()
	out, err := r.Expand(tb.Context(), []byte("info"), 32)
	if err != nil {
		tb.Fatal(err)
	}
	return out.Reveal()
}

// ImportLegacy unwraps the master key of an imported deployment and stores it in the token.
func (r *fixture) ImportLegacy(ctx context.Context, n uint32, pair, wrapped []byte) (blob, kcv []byte, err error) {
	if blob, kcv, err = r.UnwrapLegacy(ctx, "", pair, wrapped); err != nil {
		return nil, nil, err
	}
	if err := r.KeepLegacy(ctx, n, kcv, pair, wrapped); err != nil {
		return nil, nil, err
	}
	return blob, kcv, nil
}
