package engine_test

import (
	"context"
	"errors"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"cryptoserve/engine"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/backup"
	"cryptoserve/engine/clock"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/fleet"
	"cryptoserve/engine/iam"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/usecase"
	"cryptoserve/tools/dev/testenv"
)

const year = 365 * day

// clockFixture is a fixture with a clock guard. Changing fixture.clock is a jump; pass lets time go by.
type clockFixture struct {
	*fixture

	guard  *clock.Guard
	passed atomic.Int64
	peers  []fleet.NodeInfo
}

func newClockFixture(t *testing.T, options ...option) *clockFixture {
	t.Helper()
	g, start := &clockFixture{}, time.Now()
	g.fixture = newFixture(t, append(options, noWait, func(c *engine.Config) {
		var err error
		g.guard, err = clock.Open(clock.Config{
			Wall: c.Now, Monotonic: func() time.Duration { return time.Since(start) + time.Duration(g.passed.Load()) },
		})
		if err != nil {
			t.Fatal(err)
		}
		c.Clock, c.NodeID = g.guard, "node_1"
		c.Facts = func(context.Context) []fleet.NodeInfo { return g.peers }
	})...)
	return g
}

func (g *clockFixture) jump(by time.Duration) { g.clock.Add(int64(by)) }

func (g *clockFixture) pass(d time.Duration) {
	g.jump(d)
	g.passed.Add(int64(d))
}

func (g *clockFixture) operator() *usecase.Call { return g.userCall(g.tenant, entity.Operator) }

func (g *clockFixture) confirm() error { return g.engine.ConfirmClock(g.t.Context(), g.operator()) }

// schedule schedules the deletion of a key version and a tenant. It returns a function that checks whether they were
// deleted.
func (g *clockFixture) schedule(days int) func(gone bool) {
	g.t.Helper()
	id, other := g.activeKey("user-pii"), g.newTenant("other")
	g.rotate("user-pii")
	if _, err := g.engine.DestroyVersion(g.t.Context(), g.owner(), id, "test", &days); err != nil {
		g.t.Fatal(err)
	}
	deletion := iam.TenantDeletion{WaitDays: new(uint32(days))}
	if _, _, err := g.engine.DeleteTenant(g.t.Context(), g.operator(), other, deletion); err != nil {
		g.t.Fatal(err)
	}
	return func(gone bool) {
		g.t.Helper()
		g.mustRunTasks()
		destroyed, deleted := g.version(id).State == keys.Destroyed, g.store.View().Tenant(other).Record() == nil
		if destroyed != gone || deleted != gone {
			g.t.Fatalf("version destroyed: %v, tenant deleted: %v, want %v", destroyed, deleted, gone)
		}
	}
}

// unfinalizedStore creates the cluster at protocol version 3.
type unfinalizedStore struct{ usecase.Store }

func (l unfinalizedStore) Propose(ctx context.Context, c command.Command) (command.Outcome, error) {
	if create, ok := c.(command.CreateCluster); ok {
		create.Cluster.CommandVersion = 3
		c = create
	}
	return l.Store.Propose(ctx, c)
}

func unfinalized(c *engine.Config) { c.Store = unfinalizedStore{c.Store} }

// Whatever the clock does, a 30-day waiting period lasts 30 days.
func TestWaitingPeriodsSurviveClockErrors(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		before, after time.Duration // jumps before and after the deletions are scheduled
		confirm       bool
	}{
		"jump ahead":                      {after: year},
		"jump ahead, confirmed":           {after: year, confirm: true},
		"short jump ahead, confirmed":     {after: 20 * day, confirm: true},
		"scheduled behind, then restored": {before: -year, after: year},
	} {
		t.Run(name, func(t *testing.T) {
			g := newClockFixture(t)
			g.jump(c.before)
			expect := g.schedule(30)
			g.jump(c.after)
			expect(false)
			for i := 0; c.confirm && i < 2; i++ { // repeating it changes nothing
				if err := g.confirm(); err != nil || !g.guard.Read().Trusted() {
					t.Fatalf("confirm: %v, %+v", err, g.guard.Read())
				}
			}
			g.pass(30*day - time.Hour)
			expect(false)
			g.pass(2 * time.Hour)
			expect(true)
		})
	}
}

func TestZeroWaitWorksWithAnUntrustedClock(t *testing.T) {
	t.Parallel()
	for _, jump := range []time.Duration{year, -year} {
		g := newClockFixture(t)
		g.jump(jump)
		g.schedule(0)(true)
	}
}

func TestConfirmClock(t *testing.T) {
	t.Parallel()
	defer expectValues(t, "cluster.confirm-clock")
	g := newClockFixture(t)
	g.jump(year)
	if err := g.engine.ConfirmClock(t.Context(), g.owner()); !errors.Is(err, fault.Forbidden) {
		t.Errorf("as an owner: %v", err)
	}
	g.peers = []fleet.NodeInfo{{ID: "node_2", Clock: new(clock.Exact(time.Now()))}}
	if err := g.confirm(); !errors.Is(err, fault.Conflict) || g.guard.Read().Trusted() {
		t.Errorf("against another node's clock: %v", err)
	}
	g.peers = []fleet.NodeInfo{{ID: "node_2"}} // an older version
	if err := g.confirm(); err != nil || !g.guard.Read().Trusted() {
		t.Fatal(err)
	}
	if r := g.audit.last.Load(); r.Action != string(rbac.ConfirmClock) || r.Result != audit.Success {
		t.Errorf("recorded %+v", r)
	}
	g.jump(year)
	g.peers = []fleet.NodeInfo{{ID: "node_2", Clock: new(clock.Exact(g.now()))}}
	if g.engine.SyncClock(t.Context()); !g.guard.Read().Trusted() {
		t.Error("a confirmation on another node was not adopted")
	}
}

func TestClockGuardBeforeFinalization(t *testing.T) {
	t.Parallel()
	g := newClockFixture(t, unfinalized)
	expect := g.schedule(30)
	g.jump(year)
	if err := g.confirm(); !errors.Is(err, fault.Conflict) {
		t.Errorf("confirm with scheduled deletions: %v", err)
	}
	expect(false)
	g.pass(31 * day)
	expect(true)
	if err := g.confirm(); err != nil {
		t.Error(err)
	}
}

func TestFutureVersionDoesNotStopRotation(t *testing.T) {
	t.Parallel()
	g := newClockFixture(t)
	g.editContext("user-pii", func(c *entity.Context) { c.RotationDays = 30 })
	for i, step := range []struct {
		jump     time.Duration
		versions uint32
	}{{year, 2}, {-year, 3}, {0, 3}, {-year, 3}} {
		g.jump(step.jump)
		g.mustRunTasks()
		if n := g.store.View().Tenant(g.tenant).Context("user-pii").Versions; n != step.versions {
			t.Errorf("step %d: %d versions, want %d", i, n, step.versions)
		}
	}
}

func TestUntrustedClockPrunesNoBackups(t *testing.T) {
	t.Parallel()
	targets, path := newTargets(t)
	g := newClockFixture(t, func(c *engine.Config) {
		c.Archive, c.Targets, c.Program = &archive{ledger: c.Store.(*spyStore)}, targets, "1.0"
	})
	schedule := entity.BackupSchedule{EveryMinutes: 60, Target: "local", Keep: 1}
	if _, err := g.engine.SetBackupSchedule(t.Context(), g.operator(), schedule); err != nil {
		t.Fatal(err)
	}
	expect := func(want int) {
		t.Helper()
		g.mustRunTasks()
		g.engine.WaitBackground()
		if names, err := filepath.Glob(filepath.Join(path, "*"+backup.Extension)); err != nil || len(names) != want {
			t.Fatalf("backups %v, want %d: %v", names, want, err)
		}
	}
	expect(1)
	g.jump(year)
	expect(2)
	if err := g.confirm(); err != nil {
		t.Fatal(err)
	}
	g.pass(2 * time.Hour)
	expect(1)
}

func TestTenantDeletionHonorsTheTenantsWaitingPeriod(t *testing.T) {
	t.Parallel()
	g := newClockFixture(t)
	other := g.newTenant("other")
	settings := entity.Settings{DestroyWait: (90 * day).Milliseconds(), Revision: 1}
	g.propose(command.ChangeSettings{Tenant: other, Settings: settings})
	for _, days := range []uint32{89, 213_600} { // the second overflows to 96 days
		_, _, err := g.engine.DeleteTenant(t.Context(), g.operator(), other, iam.TenantDeletion{WaitDays: &days})
		if !errors.Is(err, fault.Malformed) {
			t.Errorf("%d days: %v", days, err)
		}
	}
	tenant, _, err := g.engine.DeleteTenant(t.Context(), g.operator(), other, iam.TenantDeletion{})
	if err != nil || tenant.DeleteAt < g.now().Add(89*day).UnixMilli() {
		t.Errorf("by default: %+v, %v", tenant, err)
	}
}

// importDeployment imports the upstream test deployment and returns its number and a check that decrypts with it.
func (w *fixture) importDeployment(t *testing.T) (master uint32, decrypt func() error) {
	t.Helper()
	o := readUpstreamSample(t)
	w.newContext(w.tenant, engine.ContextSpec{Name: "general"})
	w.app = w.newApplication(w.tenant, "all", "general", "user-pii", "payment-data")
	pair, err := w.engine.CreateImport(t.Context(), w.owner(), keys.HSM)
	if err != nil {
		t.Fatal(err)
	}
	in := o.request()
	in.Pairs, in.Import, in.Wrapped = nil, pair.ID, wrapFor(t, pair, o.prk())
	out, err := w.engine.ImportLegacy(t.Context(), w.owner(), &in)
	if err != nil {
		t.Fatal(err)
	}
	first := o.Ciphertexts[0]
	return out.Master, func() error { return errorOf(w.decrypt(first.Context, first.Packed, string(first.AAD))) }
}

func TestLegacyDestructionWaits(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	g, ctx := newClockFixture(t), t.Context()
	master, decrypt := g.importDeployment(t)
	destroy := func() error { return errorOf(g.engine.DestroyLegacy(ctx, g.owner(), master, "test")) }
	exists := func() bool {
		g.mustRunTasks()
		return g.store.View().Tenant(g.tenant).LegacyMaster(master) != nil
	}
	if err := destroy(); err != nil || !exists() || !errors.Is(decrypt(), fault.DecryptFailed) {
		t.Fatalf("scheduled: %v, exists: %v", err, exists())
	}
	if err := g.engine.CancelLegacyDestruction(ctx, g.owner(), master); err != nil || decrypt() != nil {
		t.Fatalf("canceled: %v, %v", err, decrypt())
	}
	if g.pass(8 * day); !exists() {
		t.Fatal("destroyed although that was canceled")
	}
	if err := destroy(); err != nil {
		t.Fatal(err)
	}
	if g.jump(year); !exists() {
		t.Fatal("destroyed by a clock jump")
	}
	if err := g.confirm(); err != nil {
		t.Fatal(err)
	}
	if g.pass(6 * day); !exists() {
		t.Fatal("destroyed within the waiting period")
	}
	if g.pass(2 * day); exists() {
		t.Fatal("not destroyed after the waiting period")
	}
}

func TestLegacyDestructionNeedsFinalization(t *testing.T) {
	w := newFixture(t, unfinalized)
	master, decrypt := w.importDeployment(t)
	_, err := w.engine.DestroyLegacy(t.Context(), w.owner(), master, "test")
	if !errors.Is(err, fault.Conflict) || decrypt() != nil {
		t.Errorf("destroy: %v, decrypt: %v", err, decrypt())
	}
}

// TestSlowClockDoesNotUseUpRefreshToken: the replacement would be expired once the clock is corrected.
func TestSlowClockDoesNotUseUpRefreshToken(t *testing.T) {
	t.Parallel()
	g := newClockFixture(t)
	if err := g.engine.StartRefresh(t.Context(), g.appliance(g.tenant), g.family(g.app, "fam_1", [32]byte{1})); err != nil {
		t.Fatal(err)
	}
	refresh := func() error {
		return g.engine.RotateRefresh(t.Context(), callOf(nil), iam.RefreshRotation{
			Family: "fam_1", Presented: [32]byte{1}, Next: [32]byte{2}, ExpiresAt: g.guard.Read().Wall.Add(day),
		})
	}
	g.jump(-year)
	if err := refresh(); fault.Of(err) != fault.Unavailable {
		t.Errorf("with a slow clock: %v", err)
	}
	g.jump(year)
	if err := refresh(); err != nil {
		t.Errorf("after the correction: %v", err)
	}
}
