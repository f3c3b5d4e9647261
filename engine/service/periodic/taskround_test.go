package periodic_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"cryptoserve/engine"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/contexts"
	"cryptoserve/engine/service/masterkeys"
	"cryptoserve/engine/service/nodes"
	"cryptoserve/engine/usecase"
	"cryptoserve/tools/dev/testenv"
)

// newDailyKeys creates contexts that are rotated daily, named daily-000 and so on.
func newDailyKeys(w *testbed.Fixture, tenant string, n int) {
	w.T.Helper()
	for i := range n {
		w.NewContext(tenant, contexts.ContextSpec{Name: fmt.Sprintf("daily-%03d", i), RotationDays: new(uint16(1))})
	}
}

// Tenants and task types take turns, even if each round has time for only one task.
func TestTasksTakeTurns(t *testing.T) {
	t.Parallel()
	w := testbed.New(t, testbed.NoWait)
	tenants := []string{w.Tenant, w.NewTenant("other")}
	for _, tenant := range tenants {
		newDailyKeys(w, tenant, 3)
	}
	for range 3 {
		w.Check(testbed.Second(w.Engine.KeyVersions.DestroyVersion(t.Context(), w.Owner(), w.Rotate("payment-data").Previous, "r", new(0))))
	}
	w.Clock.Store(int64(2 * testbed.Day))
	for range 4 {
		w.Engine.Periodic.LimitTasks(1)
		w.MustRunTasks()
	}
	for _, tenant := range tenants {
		if n := w.Store.View().Tenant(tenant).Context("daily-000").Versions; n != 2 {
			t.Errorf("the first key of %s has %d versions, want 2", tenant, n)
		}
	}
	w.WantBacklog(true, nodes.Backlog{Type: "destruction", Pending: 1, Done: 2}, nodes.Backlog{Type: "rotation", Pending: 4, Done: 2})
	w.Engine.Periodic.LimitTasks(5)
	w.MustRunTasks()
	w.WantBacklog(false)
}

func TestQueuedRotationRespectsSuspension(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	newDailyKeys(w, w.Tenant, 2)
	w.Clock.Store(int64(2 * testbed.Day))
	suspend := command.SetVersionState{Tenant: w.Tenant, Key: w.ActiveKey("daily-001"), State: keys.Suspended, At: 1}
	w.Store.OnPropose = func(command.Command) error {
		w.Store.OnPropose = nil
		return testbed.Second(w.Store.Propose(t.Context(), suspend))
	}
	w.MustRunTasks()
	if w.ActiveKey("daily-001") != suspend.Key {
		t.Error("a suspended key was rotated")
	}
}

// A rotation that is always rejected, as at the limit of resident keys, is a failure and stays in the backlog.
func TestRepeatedRotationConflictIsReported(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	newDailyKeys(w, w.Tenant, 1)
	w.Clock.Store(int64(2 * testbed.Day))
	full := fault.New(fault.Conflict, "test", "limit reached")
	w.Store.OnPropose = func(command.Command) error { return full }
	for round, want := range []error{nil, full, nil} {
		if err := w.RunTasks(); !errors.Is(err, want) {
			t.Errorf("round %d: got %v, want %v", round+1, err, want)
		}
	}
	w.WantBacklog(false, nodes.Backlog{Type: "rotation", Pending: 1, Delayed: 1})
	w.Store.OnPropose = nil
	w.Clock.Add(int64(11 * time.Minute))
	w.MustRunTasks()
	w.WantBacklog(false)
}

type deposableStore struct {
	usecase.Store
	deposed atomic.Bool
}

func (d *deposableStore) Leads() bool { return !d.deposed.Load() }

func TestFormerLeaderHasNoBacklog(t *testing.T) {
	t.Parallel()
	store := &deposableStore{}
	w := testbed.New(t, func(c *engine.Config) { store.Store, c.Store = c.Store, store })
	newDailyKeys(w, w.Tenant, 1)
	w.Clock.Store(int64(2 * testbed.Day))
	w.Engine.Periodic.LimitTasks(0)
	w.MustRunTasks()
	w.WantBacklog(true, nodes.Backlog{Type: "rotation", Pending: 1})
	store.deposed.Store(true)
	if got := w.Engine.Periodic.Backlog(); got != nil {
		t.Errorf("backlog %+v", got)
	}
}

// Failures end a round early, but keys that always fail do not keep the others from their turn.
func TestFailingTasksAreBounded(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	w := testbed.New(t)
	newDailyKeys(w, w.Tenant, 120)
	broken := fault.New(fault.LedgerUnavailable, "test", "broken")
	w.Store.OnPropose = func(c command.Command) error {
		if r, ok := c.(command.RotateContext); ok && r.Version.Context != "daily-119" {
			return broken
		}
		return nil
	}
	for done := range 2 {
		w.Clock.Add(int64(2 * testbed.Day))
		w.Engine.Periodic.LimitTasks(1000)
		if err := w.RunTasks(); !errors.Is(err, broken) {
			t.Fatalf("got %v, want broken", err)
		}
		b := w.Engine.Periodic.Backlog()
		if len(b) != 1 || b[0].Done != done || b[0].Pending != 120-done || b[0].Delayed < 100 || b[0].Delayed > 110 || w.Engine.Periodic.TasksRemain() {
			t.Errorf("round %d: backlog %+v, tasks remain: %v", done+1, b, w.Engine.Periodic.TasksRemain())
		}
	}
}

func TestResealingContinuesInTheNextRound(t *testing.T) {
	testenv.Slow(t)
	c := testbed.NewClusterFixture(t, func(cfg *engine.Config) { cfg.Nodes.MasterKeys = &testbed.HSMMasterKeys{} })
	c.RotatesMasterKeys()
	c.NewKey(algs.Ed25519, keys.Host)
	c.NewKey(algs.HMACSHA256, keys.Host)
	c.Check(testbed.Second(c.Engine.MasterKeys.RotateMasterKey(t.Context(), testbed.Forced(c.Operator), masterkeys.RotationSpec{})))
	for range 2 { // generate, then activate
		c.SkipAhead(time.Minute)
		c.Engine.MasterKeys.ReconcileMasterKeys(t.Context())
	}
	left := func() (n int) {
		for range c.Store.View().SealedKeys(c.Tenant, func(generation uint32) bool { return generation == 1 }) {
			n++
		}
		return n
	}
	c.Engine.Periodic.LimitTasks(2) // the batch and its first key
	c.MustRunTasks()
	c.WantBacklog(true, nodes.Backlog{Type: "re-encryption", Pending: left(), Done: 1})
	c.Engine.Periodic.LimitTasks(100)
	c.MustRunTasks()
	if c.WantBacklog(false); left() != 0 {
		t.Errorf("%d keys are left", left())
	}
}

// A round reads no keys if only usage counts have changed since the last one.
func TestIdleRoundsScanNoKeys(t *testing.T) {
	t.Parallel()
	const count = 60
	w := testbed.New(t)
	newDailyKeys(w, w.Tenant, count)
	w.MustRunTasks()
	w.Propose(command.MergeUsage{Usage: []keys.Usage{{Key: w.ActiveKey("daily-000"), Tenant: w.Tenant, Protected: 1}}})
	w.Clock.Add(int64(time.Hour))
	var visits atomic.Int64
	w.Store.Node.View().CountVisits(&visits)
	w.Store.View().DueBy(w.Tenant, 1)
	visits.Store(-visits.Load()) // the cost of that query is the store's concern
	w.MustRunTasks()
	if n := visits.Load(); n >= count {
		t.Errorf("an idle round visited %d records", n)
	}
}

// largeStore claims to have ten million records, and counts compactions.
type largeStore struct {
	*testbed.SpyStore
	compacted int
}

type largeView struct{ testbed.View }

func (largeView) Size() int { return 10_000_000 }

func (l *largeStore) View() usecase.View { return largeView{testbed.View{View: l.Node.View()}} }

func (l *largeStore) Compact(context.Context) error {
	l.compacted++
	return nil
}

func TestLargeStatesArePurgedLessOften(t *testing.T) {
	t.Parallel()
	l := &largeStore{}
	w := testbed.New(t, func(c *engine.Config) { l.SpyStore, c.Store = c.Store.(*testbed.SpyStore), l })
	for _, step := range []struct {
		at   time.Duration
		want int
	}{{0, 1}, {5 * time.Minute, 1}, {15*time.Minute + time.Second, 2}, {0, 3}} {
		w.Clock.Store(int64(step.at))
		if w.MustRunTasks(); l.compacted != step.want {
			t.Errorf("at %v: %d compactions, want %d", step.at, l.compacted, step.want)
		}
	}
}
