package engine_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"cryptoserve/engine"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/fleet"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/usecase"
	"cryptoserve/tools/dev/testenv"
)

// newDailyKeys creates contexts that are rotated daily, named daily-000 and so on.
func (w *fixture) newDailyKeys(tenant string, n int) {
	w.t.Helper()
	for i := range n {
		w.newContext(tenant, engine.ContextSpec{Name: fmt.Sprintf("daily-%03d", i), RotationDays: new(uint16(1))})
	}
}

func (w *fixture) wantBacklog(remain bool, want ...fleet.Backlog) {
	w.t.Helper()
	if got := w.engine.Backlog(); !slices.Equal(got, want) || w.engine.TasksRemain() != remain {
		w.t.Errorf("backlog %+v, tasks remain: %v; want %+v, %v", got, w.engine.TasksRemain(), want, remain)
	}
}

// Tenants and task types take turns, even if each round has time for only one task.
func TestTasksTakeTurns(t *testing.T) {
	t.Parallel()
	w := newFixture(t, noWait)
	tenants := []string{w.tenant, w.newTenant("other")}
	for _, tenant := range tenants {
		w.newDailyKeys(tenant, 3)
	}
	for range 3 {
		w.check(second(w.engine.DestroyVersion(t.Context(), w.owner(), w.rotate("user-pii").Previous, "r", new(0))))
	}
	w.clock.Store(int64(2 * day))
	for range 4 {
		w.engine.LimitTasks(1)
		w.mustRunTasks()
	}
	for _, tenant := range tenants {
		if n := w.store.View().Tenant(tenant).Context("daily-000").Versions; n != 2 {
			t.Errorf("the first key of %s has %d versions, want 2", tenant, n)
		}
	}
	w.wantBacklog(true, fleet.Backlog{Type: "destruction", Pending: 1, Done: 2}, fleet.Backlog{Type: "rotation", Pending: 4, Done: 2})
	w.engine.LimitTasks(5)
	w.mustRunTasks()
	w.wantBacklog(false)
}

func TestQueuedRotationRespectsSuspension(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	w.newDailyKeys(w.tenant, 2)
	w.clock.Store(int64(2 * day))
	suspend := command.SetVersionState{Tenant: w.tenant, Key: w.activeKey("daily-001"), State: keys.Suspended, At: 1}
	w.store.onPropose = func(command.Command) error {
		w.store.onPropose = nil
		return second(w.store.Propose(t.Context(), suspend))
	}
	w.mustRunTasks()
	if w.activeKey("daily-001") != suspend.Key {
		t.Error("a suspended key was rotated")
	}
}

// A rotation that is always rejected, as at the limit of resident keys, is a failure and stays in the backlog.
func TestRepeatedRotationConflictIsReported(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	w.newDailyKeys(w.tenant, 1)
	w.clock.Store(int64(2 * day))
	full := fault.New(fault.Conflict, "test", "limit reached")
	w.store.onPropose = func(command.Command) error { return full }
	for round, want := range []error{nil, full, nil} {
		if err := w.runTasks(); !errors.Is(err, want) {
			t.Errorf("round %d: got %v, want %v", round+1, err, want)
		}
	}
	w.wantBacklog(false, fleet.Backlog{Type: "rotation", Pending: 1, Delayed: 1})
	w.store.onPropose = nil
	w.clock.Add(int64(11 * time.Minute))
	w.mustRunTasks()
	w.wantBacklog(false)
}

type deposableStore struct {
	usecase.Store
	deposed atomic.Bool
}

func (d *deposableStore) Leads() bool { return !d.deposed.Load() }

func TestFormerLeaderHasNoBacklog(t *testing.T) {
	t.Parallel()
	store := &deposableStore{}
	w := newFixture(t, func(c *engine.Config) { store.Store, c.Store = c.Store, store })
	w.newDailyKeys(w.tenant, 1)
	w.clock.Store(int64(2 * day))
	w.engine.LimitTasks(0)
	w.mustRunTasks()
	w.wantBacklog(true, fleet.Backlog{Type: "rotation", Pending: 1})
	store.deposed.Store(true)
	if got := w.engine.Backlog(); got != nil {
		t.Errorf("backlog %+v", got)
	}
}

// Failures end a round early, but keys that always fail do not keep the others from their turn.
func TestFailingTasksAreBounded(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	w := newFixture(t)
	w.newDailyKeys(w.tenant, 120)
	broken := fault.New(fault.LedgerUnavailable, "test", "broken")
	w.store.onPropose = func(c command.Command) error {
		if r, ok := c.(command.RotateContext); ok && r.Version.Context != "daily-119" {
			return broken
		}
		return nil
	}
	for done := range 2 {
		w.clock.Add(int64(2 * day))
		w.engine.LimitTasks(1000)
		if err := w.runTasks(); !errors.Is(err, broken) {
			t.Fatalf("got %v", err)
		}
		b := w.engine.Backlog()
		if len(b) != 1 || b[0].Done != done || b[0].Pending != 120-done || b[0].Delayed < 100 || b[0].Delayed > 110 || w.engine.TasksRemain() {
			t.Errorf("round %d: backlog %+v, tasks remain: %v", done+1, b, w.engine.TasksRemain())
		}
	}
}

func TestResealingContinuesInTheNextRound(t *testing.T) {
	testenv.Slow(t)
	c := newClusterFixture(t, func(cfg *engine.Config) { cfg.Masters = &hsmMasterKeys{} })
	c.rotatesMasterKeys()
	c.newKey(algs.Ed25519, keys.Host)
	c.newKey(algs.HMACSHA256, keys.Host)
	c.check(second(c.engine.RotateMasterKey(t.Context(), c.operator, fleet.RotationSpec{})))
	for range 2 { // generate, then activate
		c.skipAhead(time.Minute)
		c.engine.ReconcileMasterKeys(t.Context())
	}
	left := func() (n int) {
		for range c.store.View().SealedKeys(c.tenant, func(generation uint32) bool { return generation == 1 }) {
			n++
		}
		return n
	}
	c.engine.LimitTasks(2) // the batch and its first key
	c.mustRunTasks()
	c.wantBacklog(true, fleet.Backlog{Type: "re-encryption", Pending: left(), Done: 1})
	c.engine.LimitTasks(100)
	c.mustRunTasks()
	if c.wantBacklog(false); left() != 0 {
		t.Errorf("%d keys are left", left())
	}
}

// A round reads no keys if only usage counts have changed since the last one.
func TestIdleRoundsScanNoKeys(t *testing.T) {
	t.Parallel()
	const count = 60
	w := newFixture(t)
	w.newDailyKeys(w.tenant, count)
	w.mustRunTasks()
	w.propose(command.MergeUsage{Usage: []keys.Usage{{Key: w.activeKey("daily-000"), Tenant: w.tenant, Protected: 1}}})
	w.clock.Add(int64(time.Hour))
	var visits atomic.Int64
	w.store.Node.View().CountVisits(&visits)
	w.store.View().DueBy(w.tenant, 1)
	visits.Store(-visits.Load()) // the cost of that query is the store's concern
	w.mustRunTasks()
	if n := visits.Load(); n >= count {
		t.Errorf("an idle round visited %d records", n)
	}
}

// largeStore claims to have ten million records, and counts compactions.
type largeStore struct {
	*spyStore
	compacted int
}

type largeView struct{ view }

func (largeView) Size() int { return 10_000_000 }

func (l *largeStore) View() usecase.View { return largeView{view{l.Node.View()}} }

func (l *largeStore) Compact(context.Context) error {
	l.compacted++
	return nil
}

func TestLargeStatesArePurgedLessOften(t *testing.T) {
	t.Parallel()
	l := &largeStore{}
	w := newFixture(t, func(c *engine.Config) { l.spyStore, c.Store = c.Store.(*spyStore), l })
	for _, step := range []struct {
		at   time.Duration
		want int
	}{{0, 1}, {5 * time.Minute, 1}, {15*time.Minute + time.Second, 2}, {0, 3}} {
		w.clock.Store(int64(step.at))
		if w.mustRunTasks(); l.compacted != step.want {
			t.Errorf("at %v: %d compactions, want %d", step.at, l.compacted, step.want)
		}
	}
}
