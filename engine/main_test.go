package engine_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"cryptoserve/cluster"
	"cryptoserve/engine"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/auditquery"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/password"
	"cryptoserve/engine/derive"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/iam"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/sensitive"
	"cryptoserve/engine/usecase"
	"cryptoserve/hsm"
	"cryptoserve/softhsm"
	"cryptoserve/softhsm/softhsmtest"
)

// sharedHSM is a SoftHSM2 token that the tests of this package share. A test must not call t.Parallel if it changes
// the token's objects (master key rotation, legacy import), or if it depends on elapsed time or allocation counts.
var sharedHSM *hsm.Token

func TestMain(m *testing.M) {
	code, err := runWithHSM(m)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	os.Exit(code)
}

func runWithHSM(m *testing.M) (code int, err error) {
	dir, err := os.MkdirTemp("", "engine-test")
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	library, err := softhsm.Library()
	if err != nil {
		return 0, err
	}
	store, err := softhsm.Create(dir)
	if err != nil {
		return 0, err
	}
	if err := errors.Join(store.Use(), softhsmtest.PreloadRSAKeys(dir)); err != nil {
		return 0, err
	}
	pin := sensitive.Copy([]byte("123456"))
	if err := hsm.InitToken(library, "engine", sensitive.Copy([]byte("12345678")), pin); err != nil {
		return 0, err
	}
	ctx := context.Background()
	sharedHSM, err = hsm.Open(ctx, hsm.Config{Module: library, TokenLabel: "engine", PIN: pin, Generation: func(tenant string) uint32 {
		if w := masterKeyFixture.Load(); w != nil {
			return w.store.Node.View().Generation(tenant)
		}
		return 1
	}})
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, sharedHSM.Close(ctx)) }()
	if err := sharedHSM.Provision(ctx); err != nil {
		return 0, err
	}
	code = m.Run()
	return code, enginetest.Close()
}

// masterKeyFixture is the fixture, if any, that is rotating its master keys.
var masterKeyFixture atomic.Pointer[fixture]

var errHSMDown = fault.New(fault.HSMUnavailable, "test", "the token is away")

// spyHSM wraps the real HSM to count calls and simulate outages.
type spyHSM struct {
	*hsm.Token
	calls atomic.Int64
	down  atomic.Pointer[time.Time]
	// legacyStored counts the HSM objects of imported deployments.
	legacyStored, legacyDropped atomic.Int64
	// onExpand, if set, sees each derived key.
	onExpand func(info []byte, key sensitive.Bytes)
	// importPairs counts the key pairs requested for imports into the HSM.
	importPairs atomic.Int64
}

func (v *spyHSM) ImportPair(ctx context.Context, _ string) (public, blob []byte, hash algs.Name, err error) {
	v.importPairs.Add(1)
	return v.Token.ImportPair(ctx, "")
}

func (v *spyHSM) ExpandWith(ctx context.Context, generation uint32, info []byte, n int) (sensitive.Bytes, error) {
	v.calls.Add(1)
	if v.down.Load() != nil {
		return sensitive.Bytes{}, errHSMDown
	}
	key, err := v.Token.ExpandWith(ctx, generation, info, n)
	if err == nil && v.onExpand != nil {
		v.onExpand(info, key)
	}
	return key, err
}

func (v *spyHSM) KeepLegacy(ctx context.Context, number uint32, kcv, pair, wrapped []byte) error {
	v.legacyStored.Add(1)
	return v.Token.KeepLegacy(ctx, number, kcv, pair, wrapped)
}

func (v *spyHSM) DropLegacy(ctx context.Context, number uint32, kcv []byte) error {
	v.legacyDropped.Add(1)
	return v.Token.DropLegacy(ctx, number, kcv)
}

func (v *spyHSM) Random(ctx context.Context, n int) ([]byte, error) {
	v.calls.Add(1)
	if v.down.Load() != nil {
		return nil, errHSMDown
	}
	return v.Token.Random(ctx, n)
}

func (v *spyHSM) DownSince() (time.Time, bool) {
	if t := v.down.Load(); t != nil {
		return *t, true
	}
	return time.Time{}, false
}

// spyStore wraps a real Raft node to count writes.
type spyStore struct {
	*cluster.Node
	writes atomic.Int64
	// onPropose, if set, runs before each write and can reject it.
	onPropose func(command.Command) error
	// afterPropose, if set, runs after each write that was applied, with the context it was proposed under.
	afterPropose func(context.Context, command.Command)
}

func (l *spyStore) Propose(ctx context.Context, c command.Command) (command.Outcome, error) {
	l.writes.Add(1)
	if l.onPropose != nil {
		if err := l.onPropose(c); err != nil {
			return command.Outcome{}, err
		}
	}
	out, err := l.Node.Propose(ctx, c)
	if err == nil && l.afterPropose != nil {
		l.afterPropose(ctx, c)
	}
	return out, err
}

func (l *spyStore) View() usecase.View { return view{l.Node.View()} }

type view struct{ *cluster.View }

func (v view) Tenant(id string) usecase.TenantView { return v.View.Tenant(id) }

// spyAuditLog wraps a real audit log to inject failures and capture the last record.
type spyAuditLog struct {
	*audit.Log
	fail atomic.Bool
	last atomic.Pointer[audit.Record]
	all  atomic.Int64
	// onAppend, if set, sees a copy of each record.
	onAppend func(*audit.Record)
}

func (a *spyAuditLog) Append(r *audit.Record) (audit.Receipt, error) {
	if a.fail.Load() {
		return audit.Receipt{}, errors.New("disk full")
	}
	copied := *r
	a.last.Store(&copied)
	noteValues(r)
	if a.onAppend != nil {
		a.onAppend(&copied)
	}
	a.all.Add(1)
	return a.Log.Append(r)
}

// fixture is an engine with its dependencies, one tenant with several contexts, and an application with grants for some
// of them.
type fixture struct {
	t      testing.TB
	engine *engine.Engine
	hsm    *spyHSM
	store  *spyStore
	audit  *spyAuditLog
	dir    string
	tenant string
	app    *entity.Application
	clock  atomic.Int64 // offset in nanoseconds
	frozen atomic.Int64 // frozen time in Unix nanoseconds; 0 if the clock is running
	// passwords counts password comparisons. onPassword, if set, runs before each one.
	passwords  atomic.Int64
	onPassword func()
	issuedAt   int64 // when the applications' access tokens were issued, in Unix seconds
}

func (w *fixture) verifyPassword(ctx context.Context, encoded string, pass []byte) (password.Result, error) {
	w.passwords.Add(1)
	if w.onPassword != nil {
		w.onPassword()
	}
	return comparePasswords(ctx, encoded, pass)
}

// passwordResults caches the results of password.Verify by input. One comparison takes a third of a second under the
// race detector, and most tests repeat the same ones.
var passwordResults sync.Map

func comparePasswords(ctx context.Context, encoded string, pass []byte) (password.Result, error) {
	question := [2]string{encoded, string(pass)}
	if known, ok := passwordResults.Load(question); ok {
		return known.(password.Result), nil
	}
	result, err := password.Verify(ctx, encoded, pass)
	if err == nil {
		passwordResults.Store(question, result)
	}
	return result, err
}

// countPasswords returns a counter of subsequent password comparisons.
func (w *fixture) countPasswords() *atomic.Int64 {
	w.passwords.Store(0)
	return &w.passwords
}

type option func(*engine.Config)

func newFixture(t testing.TB, options ...option) *fixture {
	t.Helper()
	w := &fixture{t: t, dir: t.TempDir(), hsm: &spyHSM{Token: sharedHSM}, store: &spyStore{}, audit: &spyAuditLog{}}
	ctx := t.Context()
	key, err := derive.Key(ctx, sharedHSM, 1, derive.Storage, t.Name())
	if err != nil {
		t.Fatal(err)
	}
	w.store.Node, err = cluster.Open(ctx, cluster.Config{Dir: filepath.Join(w.dir, "raft"), NodeID: "node_1", ClusterID: "cluster_1", StorageKey: key,
		ElectionTimeout: 5 * time.Millisecond, // the least that Raft accepts
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := w.store.Close(); err != nil {
			t.Error(err)
		}
	})
	log := audit.Config{Dir: filepath.Join(w.dir, "audit"), Node: "node_1", SegmentBytes: 4 << 20}
	if _, measured := t.(*testing.B); !measured {
		log.SegmentBytes = 640 << 10   // preallocating segments is most of the cost of a fixture
		log.Durability = audit.Relaxed // syncing would dominate the run time, and no test simulates power loss
	}
	w.audit.Log, err = audit.Open(log)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := w.audit.Close(); err != nil {
			t.Error(err)
		}
	})
	config := engine.Config{
		KeyStores: &enginetest.Stores{Tenant: "first"},
		Trails:    func(context.Context, *audit.Query, string, map[string]uint64) []auditquery.NodeResult { return nil },
		Work:      func(context.Context, *audit.UsageQuery) []auditquery.NodeUsage { return nil },
		Extents:   func(context.Context, time.Time, time.Time) []auditquery.NodeExtent { return nil },
		Lines: func(_ context.Context, _ string, q audit.LinesQuery) ([]byte, bool, error) {
			if q.Tenant == "" { // AttestAudit reads its own record
				return []byte("{}\n"), true, nil
			}
			return nil, true, nil
		},
		Signed: signedLogs{},
		HSM:    w.hsm, Store: w.store, Audit: w.audit, Grace: time.Minute,
		Now: w.now, VerifyPassword: w.verifyPassword,
	}
	for _, o := range options {
		o(&config)
	}
	w.engine, err = engine.New(config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(w.engine.Close)
	if err := w.engine.CreateCluster(ctx, w.appliance(""), entity.Cluster{ID: "cluster_1", MasterKCV: sharedHSM.MasterKCV()}); err != nil {
		t.Fatal(err)
	}
	w.tenant = w.newTenant("first")
	pii := engine.ContextSpec{Name: "user-pii"}
	if w.store.View().Cluster().Since3() {
		pii.ClientKeySeconds = 300
	}
	w.newContext(w.tenant, pii)
	w.newContext(w.tenant, engine.ContextSpec{Name: "payment-data"})
	w.newContext(w.tenant, engine.ContextSpec{Name: "legacy", Format: 3})
	w.newContext(w.tenant, engine.ContextSpec{Name: "closed"})
	w.app = w.newApplication(w.tenant, "demo", "user-pii", "payment-data", "legacy")
	return w
}

func (w *fixture) appliance(tenant string) *usecase.Call {
	return w.engine.ApplianceCall("test", tenant)
}

func (w *fixture) newTenant(name string) string {
	w.t.Helper()
	tenant, err := w.engine.CreateInitialTenant(w.t.Context(), w.appliance(""), name)
	if err != nil {
		w.t.Fatal(err)
	}
	return tenant.ID
}

func (w *fixture) newContext(tenant string, spec engine.ContextSpec) {
	w.t.Helper()
	if _, err := w.engine.CreateContext(w.t.Context(), w.appliance(tenant), spec); err != nil {
		w.t.Fatal(err)
	}
}

func (w *fixture) newApplication(tenant, name string, contexts ...string) *entity.Application {
	w.t.Helper()
	var grants []entity.Grant
	for _, c := range contexts {
		grants = append(grants, entity.Grant{Context: c, Encrypt: true, Decrypt: true})
	}
	app, err := w.engine.CreateApplication(w.t.Context(), w.appliance(tenant), iam.ApplicationSpec{Name: name, Grants: grants})
	if err != nil {
		w.t.Fatal(err)
	}
	return app
}

func subject(app *entity.Application) *rbac.Subject {
	return &rbac.Subject{Kind: rbac.KindApplication, ID: app.ID, Tenant: app.Tenant, Credential: app.KeyID}
}

// call returns a call by the fixture's application.
func (w *fixture) call() *usecase.Call { return w.applicationCall(w.app) }

func (w *fixture) applicationCall(app *entity.Application) *usecase.Call {
	s := subject(app)
	s.IssuedAt = w.issuedAt
	return callOf(s)
}

func callOf(s *rbac.Subject) *usecase.Call {
	return &usecase.Call{Subject: s, RequestID: "r1", Source: "127.0.0.1:1", Start: time.Now()}
}

func (w *fixture) encrypt(context, plaintext, aad string) (engine.EncryptResult, error) {
	return w.engine.Encrypt(w.t.Context(), w.call(), &engine.EncryptRequest{Context: context, Plaintext: []byte(plaintext), AssociatedData: []byte(aad)})
}

func (w *fixture) decrypt(context string, frame []byte, aad string) (engine.DecryptResult, error) {
	return w.engine.Decrypt(w.t.Context(), w.call(), &engine.DecryptRequest{Context: context, Ciphertext: frame, AssociatedData: []byte(aad)})
}

func (w *fixture) mustEncrypt(context, plaintext, aad string) engine.EncryptResult {
	w.t.Helper()
	out, err := w.encrypt(context, plaintext, aad)
	if err != nil {
		w.t.Fatal(err)
	}
	return out
}

func (w *fixture) rotate(context string) engine.RotateResult {
	w.t.Helper()
	out, err := w.engine.RotateContext(w.t.Context(), w.appliance(w.tenant), context)
	if err != nil {
		w.t.Fatal(err)
	}
	return out
}
