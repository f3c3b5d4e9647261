package testbed

import (
	"context"
	"slices"
	"time"

	"cryptoserve/engine"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/nodes"
	"cryptoserve/engine/usecase"
)

const Day = 24 * time.Hour

// EditContext changes a context as an administrator's change would.
func (w *Fixture) EditContext(context string, change func(*entity.Context)) {
	w.T.Helper()
	next := *w.Store.View().Tenant(w.Tenant).Context(context)
	change(&next)
	next.Revision++
	w.Propose(command.ChangeContext{Context: next})
}

func (w *Fixture) RunTasks() error { return w.Engine.Periodic.RunTasks(w.T.Context()) }

func (w *Fixture) MustRunTasks() {
	w.T.Helper()
	if err := w.RunTasks(); err != nil {
		w.T.Fatal(err)
	}
}

// SecondEngine returns another engine on the same store, simulating a second node that considers itself the leader.
func (w *Fixture) SecondEngine() *engine.Engine {
	w.T.Helper()
	e, err := engine.New(engine.Config{
		HSM: w.HSM, Store: w.Store, AuditLog: w.Audit, DestroyMinimum: -1, MinTimeout: enginetest.Timeout, Audit: w.queries,
		Now: func() time.Time { return time.Now().Add(time.Duration(w.Clock.Load())) },
	})
	if err != nil {
		w.T.Fatal(err)
	}
	w.T.Cleanup(e.Close)
	return e
}

// FollowerStore simulates the store of a follower.
type FollowerStore struct {
	usecase.Store
	Compacted int
}

func (*FollowerStore) Leads() bool { return false }

func (f *FollowerStore) Compact(ctx context.Context) error {
	f.Compacted++
	return f.Store.Compact(ctx)
}

func (w *Fixture) WantBacklog(remain bool, want ...nodes.Backlog) {
	w.T.Helper()
	if got := w.Engine.Periodic.Backlog(); !slices.Equal(got, want) || w.Engine.Periodic.TasksRemain() != remain {
		w.T.Errorf("backlog %+v, tasks remain: %v; want %+v, %v", got, w.Engine.Periodic.TasksRemain(), want, remain)
	}
}

// FreezeClock stops the fixture's clock so that the test controls elapsed time.
func (w *Fixture) FreezeClock() { w.Frozen.Store(w.Now().UnixNano()) }

// Advance moves the frozen clock forward by d.
func (w *Fixture) Advance(d time.Duration) { w.Frozen.Add(int64(d)) }
