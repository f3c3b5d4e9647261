package engine_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"reflect"
	"sync"
	"testing"
	"time"

	"cryptoserve/engine"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/usecase"
	"cryptoserve/tools/dev/testenv"
)

// committedUsage returns a version's usage from the replicated state, with the identifying fields cleared.
func (w *fixture) committedUsage(id string) keys.Usage {
	u := w.store.View().Tenant(w.tenant).Usage(id)
	if u == nil {
		return keys.Usage{}
	}
	return *u
}

func (w *fixture) flush() {
	w.t.Helper()
	if err := w.engine.FlushUsage(w.t.Context()); err != nil {
		w.t.Fatal(err)
	}
}

// TestUsageCounts checks that each kind of key use is counted once, and failures are not counted.
func TestUsageCounts(t *testing.T) {
	w := newFixture(t)
	ctx := t.Context()
	batch := func(data ...string) *engine.BatchRequest {
		return &engine.BatchRequest{Context: "user-pii", Items: items(data...)}
	}
	frame := string(w.mustEncrypt("user-pii", "secret", "").Ciphertext) // protects
	old := w.activeKey("user-pii")
	steps := []func() error{
		func() error { _, err := w.decrypt("user-pii", []byte(frame), ""); return err },                        // processes
		func() error { _, err := w.engine.EncryptBatch(ctx, w.call(), batch("a", "b", "c")); return err },      // protects 3
		func() error { _, err := w.engine.DecryptBatch(ctx, w.call(), batch(frame, "no", frame)); return err }, // processes 2
		func() error { _, err := w.engine.RewrapBatch(ctx, w.call(), batch(frame)); return err },               // both
		func() error {
			_, err := w.engine.DataKey(ctx, w.call(), &engine.DataKeyRequest{Context: "user-pii"}, true) // protects
			return err
		},
		func() error {
			var out bytes.Buffer
			begin := func(engine.StreamInfo) (io.Writer, error) { return &out, nil }
			in := &engine.StreamRequest{Context: "user-pii", Length: -1}
			if err := w.engine.EncryptStream(ctx, w.call(), in, bytes.NewReader([]byte("x")), begin); err != nil { // protects
				return err
			}
			return w.engine.DecryptStream(ctx, w.call(), in, bytes.NewReader(bytes.Clone(out.Bytes())), begin) // processes
		},
	}
	for i, step := range steps {
		if err := step(); err != nil {
			t.Fatalf("step %d: %v", i, err)
		}
	}
	if _, err := w.decrypt("user-pii", []byte(frame), "other"); err == nil {
		t.Fatal("another associated data opens the frame")
	}
	w.flush()
	u := w.committedUsage(old)
	if u.Protected != 1+3+1+1+1 || u.Processed != 1+2+1+1 || u.Tenant != w.tenant {
		t.Errorf("told %+v", u)
	}
	for name, at := range map[string]int64{"protected": u.LastProtect, "processed": u.LastProcess} {
		if age := time.Since(time.UnixMilli(at)); age < 0 || age > time.Minute {
			t.Errorf("last %s %v ago", name, age)
		}
	}
	if r := w.audit.last.Load(); r.Action != string(rbac.MergeUsage) || r.Kind != "appliance" || r.Administrative {
		t.Errorf("recorded %+v", r)
	}
	// For a named key, usage is counted on the version that signs and the version that verifies.
	name := w.newKey(algs.Ed25519, keys.Host)
	sign := engine.SignRequest{Key: name, Message: []byte("m")}
	signed, err := w.engine.Sign(ctx, w.call(), &sign)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := w.engine.RotateKey(ctx, w.owner(), name); err != nil {
		t.Fatal(err)
	}
	for _, message := range []string{"m", "other"} {
		sign.Message = []byte(message)
		if _, err := w.engine.Verify(ctx, w.call(), &engine.VerifyRequest{SignRequest: sign, Signature: signed.Signature}); err != nil {
			t.Fatal(err)
		}
	}
	list, err := listAllOf(w.engine.KeyVersions)(ctx, w.owner(), name) // before the counts are flushed
	if err != nil || list[1].Usage.Protected != 1 || list[1].Usage.Processed != 1 || list[0].Usage.Processed != 0 {
		t.Errorf("got %+v, %v", list, err)
	}
}

// Usage is flushed once, only when there is any, and is kept if the write fails.
func TestUsageIsFlushedOnce(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	id := w.activeKey("user-pii")
	before, records := w.store.writes.Load(), w.audit.all.Load()
	w.flush()
	if w.store.writes.Load() != before || w.audit.all.Load() != records {
		t.Error("proposed or recorded when nothing was used")
	}
	w.mustEncrypt("user-pii", "x", "")
	down := fault.New(fault.LedgerUnavailable, "test", "no leader")
	w.store.onPropose = func(command.Command) error { return down }
	if err := w.engine.FlushUsage(t.Context()); !errors.Is(err, down) {
		t.Errorf("without a leader: %v", err)
	}
	w.store.onPropose = nil
	w.audit.fail.Store(true)
	if err := w.engine.FlushUsage(t.Context()); !errors.Is(err, fault.AuditUnavailable) {
		t.Errorf("without an audit log: %v", err)
	}
	w.audit.fail.Store(false)
	for range 2 {
		w.flush()
		if u := w.committedUsage(id); u.Protected != 1 {
			t.Errorf("told %+v", u)
		}
	}
}

// Usage commands are bounded in size, and counters of deleted versions are dropped.
func TestUsageOfManyVersions(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	w := newFixture(t, noWait)
	const versions = 501
	for range versions {
		w.mustEncrypt("user-pii", "x", "")
		w.rotate("user-pii")
	}
	var sizes []int
	w.store.onPropose = func(c command.Command) error {
		if m, ok := c.(command.MergeUsage); ok {
			sizes = append(sizes, len(m.Usage))
		}
		return nil
	}
	w.flush()
	if len(sizes) != 2 || sizes[0] != 500 || sizes[1] != 1 {
		t.Errorf("told in commands of %v", sizes)
	}
	first := w.store.View().Tenant(w.tenant).ContextVersions("user-pii")[0].ID
	now := 0
	if first == w.activeKey("user-pii") {
		first = w.store.View().Tenant(w.tenant).ContextVersions("user-pii")[1].ID
	}
	if _, err := w.engine.DestroyVersion(t.Context(), w.owner(), first, "r", &now); err != nil {
		t.Fatal(err)
	}
	if err := w.engine.RunTasks(t.Context()); err != nil {
		t.Fatal(err)
	}
	counted := w.engine.UsageCounters()
	w.flush()
	if n := w.engine.UsageCounters(); n != counted-1 {
		t.Errorf("%d versions are counted, %d before one was destroyed", n, counted)
	}
}

// TestConcurrentUsageCounts checks that usage is neither lost nor double-counted when flushes run concurrently with
// requests.
func TestConcurrentUsageCounts(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	v := w.version(w.activeKey("user-pii"))
	count := w.engine.CountUse(v)
	const workers, each = 8, 2000
	var all sync.WaitGroup
	for range workers {
		all.Go(func() {
			for range each {
				count()
			}
		})
	}
	for range 5 {
		w.flush()
	}
	all.Wait()
	w.flush()
	if u := w.committedUsage(v.ID); u.Processed != workers*each {
		t.Errorf("told %d uses of %d", u.Processed, workers*each)
	}
}

// TestUseJustAfterRotation checks a use that happens before the next MaintainCaches, whose coarse timestamp precedes the rotation.
func TestUseJustAfterRotation(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	frame, old := w.mustEncrypt("user-pii", "x", "").Ciphertext, w.activeKey("user-pii")
	w.engine.MaintainCaches()
	w.clock.Store(int64(100 * time.Millisecond))
	w.rotate("user-pii")
	if _, err := w.decrypt("user-pii", frame, ""); err != nil {
		t.Fatal(err)
	}
	list, err := listAllOf(w.engine.KeyUsage)(t.Context(), w.owner(), "")
	if err != nil || len(list) != 1 || list[0].Record.ID != old {
		t.Errorf("KeyUsage = %+v, %v; want version %s", list, err, old)
	}
}

// TestOldVersionsInUse checks that the report lists only versions that were used after being replaced.
func TestOldVersionsInUse(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	frames := map[string][]byte{}
	for _, c := range []string{"user-pii", "payment-data", "legacy"} {
		frames[c] = w.mustEncrypt(c, "x", "").Ciphertext
		if _, err := w.decrypt(c, frames[c], ""); err != nil { // before the rotation: does not count
			t.Fatal(err)
		}
	}
	report := func(context string) (ids []string) {
		t.Helper()
		list, err := listAllOf(w.engine.KeyUsage)(t.Context(), w.owner(), context)
		if one := followCursors(t, func(p usecase.Range) (usecase.List[engine.VersionInfo], error) {
			return w.engine.KeyUsage(t.Context(), w.owner(), context, p)
		}); !reflect.DeepEqual(one, list) {
			t.Errorf("%s: the cursors lead to %+v, and the list is %+v", context, one, list)
		}
		if err != nil {
			t.Fatal(err)
		}
		for _, v := range list {
			ids = append(ids, v.Record.ID)
		}
		return ids
	}
	w.clock.Store(int64(time.Second))
	first, second := w.activeKey("user-pii"), w.activeKey("payment-data")
	w.rotate("user-pii")
	if _, err := w.engine.SuspendVersion(t.Context(), w.owner(), second, ""); err != nil {
		t.Fatal(err)
	}
	w.rotate("payment-data")
	if got := report(""); len(got) != 0 {
		t.Errorf("nothing old was used, and the report has %v", got)
	}
	w.clock.Store(int64(2 * time.Second))
	w.engine.MaintainCaches()
	if _, err := w.engine.ResumeVersion(t.Context(), w.owner(), second, ""); err != nil {
		t.Fatal(err)
	}
	w.clock.Store(int64(3 * time.Second))
	w.engine.MaintainCaches()
	for c, frame := range frames {
		if _, err := w.decrypt(c, frame, ""); err != nil {
			t.Fatalf("%s: %v", c, err)
		}
	}
	if got := report(""); fmt.Sprint(got) != fmt.Sprint([]string{second, first}) {
		t.Errorf("the report has %v", got)
	}
	w.flush()
	if got := report("user-pii"); fmt.Sprint(got) != fmt.Sprint([]string{first}) {
		t.Errorf("the report on one context has %v", got)
	}
	if got := report("closed"); got != nil {
		t.Errorf("the report on an unused context has %v", got)
	}
}

// BenchmarkCountUse measures the per-request cost of usage counting. The target is at most 50 ns.
func BenchmarkCountUse(b *testing.B) {
	e, err := engine.New(engine.Config{HSM: &spyHSM{Token: sharedHSM}, Store: benchStore{}, Audit: &spyAuditLog{}})
	if err != nil {
		b.Fatal(err)
	}
	defer e.Close()
	count := e.CountUse(&keys.Version{ID: "key_user-pii_0123456789abcdef", Tenant: "tenant-1"})
	b.Run("alone", func(b *testing.B) {
		for b.Loop() {
			count()
		}
	})
	b.Run("all at once", func(b *testing.B) {
		b.RunParallel(func(pb *testing.PB) {
			for pb.Next() {
				count()
			}
		})
	})
}

// benchStore is a stub store that is never read.
type benchStore struct{ usecase.Store }

func (benchStore) Epoch() uint64                 { return 0 }
func (benchStore) Compact(context.Context) error { return nil }
