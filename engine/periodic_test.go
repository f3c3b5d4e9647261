package engine_test

import (
	"context"
	"errors"
	"reflect"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"cryptoserve/engine"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/usecase"
)

const day = 24 * time.Hour

// editContext changes a context as an administrator's change would.
func (w *fixture) editContext(context string, change func(*entity.Context)) {
	w.t.Helper()
	next := *w.store.View().Tenant(w.tenant).Context(context)
	change(&next)
	next.Revision++
	w.propose(command.ChangeContext{Context: next})
}

func (w *fixture) runTasks() error { return w.engine.RunTasks(w.t.Context()) }

func (w *fixture) mustRunTasks() {
	w.t.Helper()
	if err := w.runTasks(); err != nil {
		w.t.Fatal(err)
	}
}

// TestRotationByAge rotates what is old enough and nothing else.
func TestRotationByAge(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	w.newContext(w.tenant, engine.ContextSpec{Name: "disabled"})
	w.newContext(w.tenant, engine.ContextSpec{Name: "suspended"})
	for _, c := range []string{"user-pii", "disabled", "suspended"} {
		w.editContext(c, func(r *entity.Context) { r.RotationDays = 30 })
	}
	w.propose(command.SetContextStatus{Tenant: w.tenant, Name: "disabled", Status: entity.Disabled})
	if _, err := w.engine.SuspendVersion(t.Context(), w.owner(), w.activeKey("suspended"), "stop"); err != nil {
		t.Fatal(err)
	}
	rotated, never := w.newKey(algs.Ed25519, keys.Host), w.newKey(algs.HMACSHA256, keys.Host)
	off := w.newKey(algs.X25519, keys.Host)
	for _, name := range []string{rotated, off} {
		if err := w.engine.SetKeyRotation(t.Context(), w.owner(), name, 30); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := w.engine.SetKeyDisabled(t.Context(), w.owner(), off, true); err != nil {
		t.Fatal(err)
	}
	versions := func() (list []uint32) {
		tenant := w.store.View().Tenant(w.tenant)
		for _, c := range []string{"user-pii", "payment-data", "disabled", "suspended"} {
			list = append(list, tenant.Context(c).Versions)
		}
		for _, o := range []string{rotated, never, off} {
			list = append(list, tenant.NamedKey(o).Versions)
		}
		return list
	}
	for _, c := range []struct {
		at   time.Duration
		want [7]uint32
	}{
		{30*day - time.Minute, [7]uint32{1, 1, 1, 1, 1, 1, 1}},
		{30*day + time.Minute, [7]uint32{2, 1, 1, 1, 2, 1, 1}},
		{60 * day, [7]uint32{2, 1, 1, 1, 2, 1, 1}},
		{60*day + 2*time.Minute, [7]uint32{3, 1, 1, 1, 3, 1, 1}},
	} {
		w.clock.Store(int64(c.at))
		for range 2 {
			w.mustRunTasks()
			if got := [7]uint32(versions()); got != c.want {
				t.Errorf("after %v: versions %v, want %v", c.at, got, c.want)
			}
		}
	}
	r := w.audit.last.Load()
	if r.Action != string(rbac.RotateKey) || r.Kind != "appliance" || r.Administrative || r.Result != audit.Success || r.Tenant != w.tenant {
		t.Errorf("recorded %+v", r)
	}
}

// TestRotationByCount checks that rotation by count includes this node's unflushed usage and the usage of other nodes.
func TestRotationByCount(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	w.editContext("user-pii", func(r *entity.Context) { r.RotateAfter = 10 })
	w.propose(command.MergeUsage{Usage: []keys.Usage{{Key: w.activeKey("user-pii"), Tenant: w.tenant, Protected: 6, Processed: 100}}})
	for range 3 {
		w.mustEncrypt("user-pii", "x", "")
	}
	w.mustRunTasks()
	if n := w.store.View().Tenant(w.tenant).Context("user-pii").Versions; n != 1 {
		t.Errorf("%d versions after 9 messages", n)
	}
	w.mustEncrypt("user-pii", "x", "")
	for range 2 {
		w.mustRunTasks()
		if n := w.store.View().Tenant(w.tenant).Context("user-pii").Versions; n != 2 {
			t.Errorf("%d versions after 10 messages", n)
		}
	}
}

// secondEngine returns another engine on the same store, simulating a second node that considers itself the leader.
func (w *fixture) secondEngine() *engine.Engine {
	w.t.Helper()
	e, err := engine.New(engine.Config{
		HSM: w.hsm, Store: w.store, Audit: w.audit, DestroyMinimum: -1,
		Now: func() time.Time { return time.Now().Add(time.Duration(w.clock.Load())) },
	})
	if err != nil {
		w.t.Fatal(err)
	}
	w.t.Cleanup(e.Close)
	return e
}

// TestTwoLeaders checks that each task runs once even if two leaders propose it concurrently.
func TestTwoLeaders(t *testing.T) {
	t.Parallel()
	w := newFixture(t, noWait)
	other := w.secondEngine()
	w.editContext("user-pii", func(r *entity.Context) { r.RotationDays = 1 })
	key := w.newKey(algs.Ed25519, keys.Host)
	if err := w.engine.SetKeyRotation(t.Context(), w.owner(), key, 1); err != nil {
		t.Fatal(err)
	}
	old := w.activeKey("payment-data")
	w.rotate("payment-data")
	now := 0
	if _, err := w.engine.DestroyVersion(t.Context(), w.owner(), old, "r", &now); err != nil {
		t.Fatal(err)
	}
	w.clock.Store(int64(day + time.Hour))
	// Block each proposal until the other engine makes it too.
	var mu sync.Mutex
	waiting := map[reflect.Type]chan struct{}{}
	var done, refused atomic.Int64
	w.store.onPropose = func(c command.Command) error {
		mu.Lock()
		partner, here := waiting[reflect.TypeOf(c)]
		if here {
			close(partner)
		} else {
			partner = make(chan struct{})
			waiting[reflect.TypeOf(c)] = partner
		}
		mu.Unlock()
		<-partner
		return nil
	}
	w.audit.onAppend = func(r *audit.Record) {
		switch {
		case r.Result == audit.Success:
			done.Add(1)
		case r.Result == audit.Denied && r.Code == fault.Conflict.Code():
			refused.Add(1)
		}
	}
	var both sync.WaitGroup
	for _, e := range []*engine.Engine{w.engine, other} {
		both.Go(func() {
			if err := e.RunTasks(t.Context()); err != nil {
				t.Error(err)
			}
		})
	}
	both.Wait()
	w.store.onPropose, w.audit.onAppend = nil, nil
	tenant := w.store.View().Tenant(w.tenant)
	if tenant.Context("user-pii").Versions != 2 || tenant.NamedKey(key).Versions != 2 || w.version(old).State != keys.Destroyed {
		t.Errorf("versions %d and %d, state %s", tenant.Context("user-pii").Versions, tenant.NamedKey(key).Versions, w.version(old).State)
	}
	if done.Load() != 3 || refused.Load() != 3 {
		t.Errorf("%d acts done, %d refused", done.Load(), refused.Load())
	}
}

// A key that is rotated after a round has inspected it is not rotated again.
func TestRotationOfAnotherVersion(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	for _, c := range []string{"payment-data", "user-pii"} {
		w.editContext(c, func(r *entity.Context) { r.RotationDays = 1 })
	}
	w.clock.Store(int64(2 * day))
	var done atomic.Bool
	w.store.onPropose = func(command.Command) error { // of the first of the two
		if !done.Swap(true) {
			w.rotate("user-pii")
		}
		return nil
	}
	w.mustRunTasks()
	for _, c := range []string{"payment-data", "user-pii"} {
		if n := w.store.View().Tenant(w.tenant).Context(c).Versions; n != 2 {
			t.Errorf("%s has %d versions", c, n)
		}
	}
}

// TestOnlyLeaderRunsTasks: no other node does them.
func TestOnlyLeaderRunsTasks(t *testing.T) {
	t.Parallel()
	follower := &followerStore{}
	w := newFixture(t, func(c *engine.Config) {
		follower.Store = c.Store
		c.Store = follower
	})
	w.editContext("user-pii", func(r *entity.Context) { r.RotationDays = 1 })
	w.clock.Store(int64(2 * day))
	before := w.store.writes.Load()
	w.mustRunTasks()
	if w.store.writes.Load() != before || follower.compacted != 1 {
		t.Errorf("a follower made %d changes and looked %d times for what to remove", w.store.writes.Load()-before, follower.compacted)
	}
}

// followerStore simulates the store of a follower.
type followerStore struct {
	usecase.Store
	compacted int
}

func (*followerStore) Leads() bool { return false }

func (f *followerStore) Compact(ctx context.Context) error {
	f.compacted++
	return f.Store.Compact(ctx)
}

// TestFailedTaskBacksOff checks that a failed task is retried later and does not block other tasks.
func TestFailedTaskBacksOff(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	for _, c := range []string{"user-pii", "payment-data"} {
		w.editContext(c, func(r *entity.Context) { r.RotationDays = 1 })
	}
	w.clock.Store(int64(2 * day))
	tries := 0
	broken := fault.New(fault.LedgerUnavailable, "test", "broken")
	w.store.onPropose = func(c command.Command) error {
		if r, ok := c.(command.RotateContext); ok && r.Version.Context == "payment-data" {
			tries++
			return broken
		}
		return nil
	}
	if err := w.runTasks(); !errors.Is(err, broken) {
		t.Errorf("got %v", err)
	}
	if n := w.store.View().Tenant(w.tenant).Context("user-pii").Versions; n != 2 {
		t.Error("one failure stopped the others")
	}
	w.mustRunTasks()
	if tries != 1 {
		t.Errorf("tried %d times at once", tries)
	}
	w.clock.Add(int64(11 * time.Minute))
	if err := w.runTasks(); !errors.Is(err, broken) || tries != 2 {
		t.Errorf("later: %v, %d tries", err, tries)
	}
}

// A round is limited only by its budget, and the next one continues the work.
func TestRoundsAreBounded(t *testing.T) {
	t.Parallel()
	w := newFixture(t, noWait)
	const versions = 120
	now := 0
	for range versions {
		id := w.activeKey("user-pii")
		w.rotate("user-pii")
		if _, err := w.engine.DestroyVersion(t.Context(), w.owner(), id, "r", &now); err != nil {
			t.Fatal(err)
		}
	}
	left := func() (n int) {
		for _, v := range w.store.View().Tenant(w.tenant).Versions() {
			if v.DestroyAt != 0 {
				n++
			}
		}
		return n
	}
	for _, want := range []int{10, 0} {
		w.engine.LimitTasks(110)
		w.mustRunTasks()
		if n := left(); n != want {
			t.Errorf("%d are left, want %d", n, want)
		}
	}
}

// TestDestructionIsRecordedAndTakesTheSalt checks that destruction is audited and removes the salt from the state and
// the disk, but not before it is due.
func TestDestructionIsRecordedAndTakesTheSalt(t *testing.T) {
	t.Parallel()
	defer expectValues(t, "key.shred")
	w := newFixture(t)
	frame := w.mustEncrypt("user-pii", "secret", "").Ciphertext
	id := w.activeKey("user-pii")
	w.rotate("user-pii")
	if _, err := w.engine.DestroyVersion(t.Context(), w.owner(), id, "r", nil); err != nil {
		t.Fatal(err)
	}
	w.clock.Store(int64(7*day - time.Minute))
	w.mustRunTasks()
	if w.version(id).State != keys.Deactivated {
		t.Fatal("destroyed before its time")
	}
	w.clock.Store(int64(7*day + time.Minute))
	w.mustRunTasks()
	if v := w.version(id); v.State != keys.Destroyed || v.DestroyedAt == 0 || len(v.Salt) != 0 {
		t.Errorf("the version is %+v", v)
	}
	r := w.audit.last.Load()
	if r.Action != string(rbac.ShredVersion) || r.KeyID != id || r.Kind != "appliance" || r.Tenant != w.tenant || r.Result != audit.Success {
		t.Errorf("recorded %+v", r)
	}
	if _, err := w.decrypt("user-pii", frame, ""); !errors.Is(err, fault.DecryptFailed) {
		t.Errorf("its frame: %v", err)
	}
}

// TestPurge checks that tenants due for deletion are purged even if their key versions are still in a waiting period.
func TestPurge(t *testing.T) {
	t.Parallel()
	defer expectValues(t, "tenant.purge")
	w := newFixture(t)
	other := w.newTenant("other")
	w.newContext(other, engine.ContextSpec{Name: "theirs"})
	wait := int64(30 * day / time.Millisecond)
	w.propose(command.ScheduleTenantDeletion{Tenant: other, At: time.Now().UnixMilli(), Wait: wait})
	w.clock.Store(int64(29 * day))
	w.mustRunTasks()
	if w.store.View().Tenant(other).Record() == nil {
		t.Fatal("deleted before its time")
	}
	w.clock.Store(int64(31 * day))
	w.mustRunTasks()
	if v := w.store.View(); v.Tenant(other).Record() != nil || len(v.Tenant(other).Versions()) != 0 || v.Tenant(w.tenant).Record() == nil {
		t.Error("the wrong tenants are there")
	}
	if r := w.audit.last.Load(); r.Action != string(rbac.PurgeTenant) || r.Resource != other || r.Result != audit.Success {
		t.Errorf("recorded %+v", r)
	}
}
