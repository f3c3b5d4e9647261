package keyversions_test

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
	"cryptoserve/engine/audit"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/encryption"
	"cryptoserve/engine/service/keyops"
	"cryptoserve/engine/service/keyversions"
	"cryptoserve/engine/usecase"
	"cryptoserve/tools/dev/testenv"
)

// TestUsageCounts checks that each kind of key use is counted once, and failures are not counted.
func TestUsageCounts(t *testing.T) {
	w := testbed.New(t)
	ctx := t.Context()
	batch := func(data ...string) *encryption.BatchRequest {
		return &encryption.BatchRequest{Context: "user-pii", Items: testbed.Items(data...)}
	}
	frame := string(w.MustEncrypt("user-pii", "secret", "").Ciphertext) // protects
	old := w.ActiveKey("user-pii")
	steps := []func() error{
		func() error { _, err := w.Decrypt("user-pii", []byte(frame), ""); return err }, // processes
		func() error {
			_, err := w.Engine.Encryption.EncryptBatch(ctx, w.Call(), batch("a", "b", "c"))
			return err
		}, // protects 3
		func() error {
			_, err := w.Engine.Encryption.DecryptBatch(ctx, w.Call(), batch(frame, "no", frame))
			return err
		}, // processes 2
		func() error { _, err := w.Engine.Encryption.RewrapBatch(ctx, w.Call(), batch(frame)); return err }, // both
		func() error {
			_, err := w.Engine.Encryption.DataKey(ctx, w.Call(), &encryption.DataKeyRequest{Context: "user-pii"}, true) // protects
			return err
		},
		func() error {
			var out bytes.Buffer
			begin := func(encryption.StreamInfo) (io.Writer, error) { return &out, nil }
			in := &encryption.StreamRequest{Context: "user-pii", Length: -1}
			if err := w.Engine.Encryption.EncryptStream(ctx, w.Call(), in, bytes.NewReader([]byte("x")), begin); err != nil { // protects
				return err
			}
			return w.Engine.Encryption.DecryptStream(ctx, w.Call(), in, bytes.NewReader(bytes.Clone(out.Bytes())), begin) // processes
		},
	}
	for i, step := range steps {
		if err := step(); err != nil {
			t.Fatalf("step %d: %v", i, err)
		}
	}
	if _, err := w.Decrypt("user-pii", []byte(frame), "other"); err == nil {
		t.Fatal("another associated data opens the frame")
	}
	w.Flush()
	u := w.CommittedUsage(old)
	if u.Protected != 1+3+1+1+1 || u.Processed != 1+2+1+1 || u.Tenant != w.Tenant {
		t.Errorf("told %+v", u)
	}
	for name, at := range map[string]int64{"protected": u.LastProtect, "processed": u.LastProcess} {
		if age := time.Since(time.UnixMilli(at)); age < 0 || age > time.Minute {
			t.Errorf("last %s %v ago", name, age)
		}
	}
	if r := w.Audit.Last.Load(); r.Action != string(rbac.MergeUsage) || r.Kind != "appliance" || r.Reserve != audit.ReserveNone {
		t.Errorf("recorded %+v", r)
	}
	// For a named key, usage is counted on the version that signs and the version that verifies.
	name := w.NewKey(algs.Ed25519, keys.Host)
	sign := keyops.SignRequest{Key: name, Message: []byte("m")}
	signed, err := w.Engine.KeyOps.Sign(ctx, w.Call(), &sign)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := w.Engine.NamedKeys.RotateKey(ctx, w.Owner(), name); err != nil {
		t.Fatal(err)
	}
	for _, message := range []string{"m", "other"} {
		sign.Message = []byte(message)
		if _, err := w.Engine.KeyOps.Verify(ctx, w.Call(), &keyops.VerifyRequest{SignRequest: sign, Signature: signed.Signature}); err != nil {
			t.Fatal(err)
		}
	}
	list, err := testbed.ListAllOf(w.Engine.KeyVersions.KeyVersions)(ctx, w.Owner(), name) // before the counts are flushed
	if err != nil || list[1].Usage.Protected != 1 || list[1].Usage.Processed != 1 || list[0].Usage.Processed != 0 {
		t.Errorf("got %+v, %v, want 1 encryption and 1 decryption in entry 1, and no decryption in entry 0", list, err)
	}
}

// Usage is flushed once, only when there is any, and is kept if the write fails.
func TestUsageIsFlushedOnce(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	id := w.ActiveKey("user-pii")
	before, records := w.Store.Writes.Load(), w.Audit.All.Load()
	w.Flush()
	if w.Store.Writes.Load() != before || w.Audit.All.Load() != records {
		t.Error("proposed or recorded when nothing was used")
	}
	w.MustEncrypt("user-pii", "x", "")
	down := fault.New(fault.LedgerUnavailable, "test", "no leader")
	w.Store.OnPropose = func(command.Command) error { return down }
	if err := w.Engine.FlushUsage(t.Context()); !errors.Is(err, down) {
		t.Errorf("without a leader: %v", err)
	}
	w.Store.OnPropose = nil
	w.Audit.Fail.Store(true)
	if err := w.Engine.FlushUsage(t.Context()); !errors.Is(err, fault.AuditUnavailable) {
		t.Errorf("without an audit log: %v", err)
	}
	w.Audit.Fail.Store(false)
	for range 2 {
		w.Flush()
		if u := w.CommittedUsage(id); u.Protected != 1 {
			t.Errorf("told %+v", u)
		}
	}
}

// Usage commands are bounded in size, and counters of deleted versions are dropped.
func TestUsageOfManyVersions(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	w := testbed.New(t, testbed.NoWait)
	const versions = 501
	for range versions {
		w.MustEncrypt("user-pii", "x", "")
		w.Rotate("user-pii")
	}
	var sizes []int
	w.Store.OnPropose = func(c command.Command) error {
		if m, ok := c.(command.MergeUsage); ok {
			sizes = append(sizes, len(m.Usage))
		}
		return nil
	}
	w.Flush()
	if len(sizes) != 2 || sizes[0] != 500 || sizes[1] != 1 {
		t.Errorf("told in commands of %v", sizes)
	}
	first := w.Store.View().Tenant(w.Tenant).ContextVersions("user-pii")[0].ID
	now := 0
	if first == w.ActiveKey("user-pii") {
		first = w.Store.View().Tenant(w.Tenant).ContextVersions("user-pii")[1].ID
	}
	if _, err := w.Engine.KeyVersions.DestroyVersion(t.Context(), testbed.Forced(w.Owner()), first, "r", &now); err != nil {
		t.Fatal(err)
	}
	if err := w.Engine.Periodic.RunTasks(t.Context()); err != nil {
		t.Fatal(err)
	}
	destroyed := &keys.Version{ID: first, Tenant: w.Tenant}
	active := w.Version(w.ActiveKey("user-pii"))
	dropped := testbed.Keyring(w.Engine).CounterOf(destroyed)
	kept := testbed.Keyring(w.Engine).CounterOf(active)
	w.Flush()
	if testbed.Keyring(w.Engine).CounterOf(destroyed) == dropped {
		t.Error("the flush kept the counter of a destroyed version")
	}
	if testbed.Keyring(w.Engine).CounterOf(active) != kept {
		t.Error("the flush dropped the counter of the active version")
	}
}

// TestConcurrentUsageCounts checks that usage is neither lost nor double-counted when flushes run concurrently with
// requests.
func TestConcurrentUsageCounts(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	v := w.Version(w.ActiveKey("user-pii"))
	const workers, each = 8, 2000
	var all sync.WaitGroup
	for range workers {
		all.Go(func() {
			for range each {
				testbed.Keyring(w.Engine).CountProcess(v)
			}
		})
	}
	for range 5 {
		w.Flush()
	}
	all.Wait()
	w.Flush()
	if u := w.CommittedUsage(v.ID); u.Processed != workers*each {
		t.Errorf("told %d uses of %d", u.Processed, workers*each)
	}
}

// TestUseJustAfterRotation checks a use that happens before the next MaintainCaches, whose coarse timestamp precedes
// the rotation.
func TestUseJustAfterRotation(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	frame, old := w.MustEncrypt("user-pii", "x", "").Ciphertext, w.ActiveKey("user-pii")
	w.Engine.Periodic.MaintainCaches()
	w.Clock.Store(int64(100 * time.Millisecond))
	w.Rotate("user-pii")
	if _, err := w.Decrypt("user-pii", frame, ""); err != nil {
		t.Fatal(err)
	}
	list, err := testbed.ListAllOf(w.Engine.KeyVersions.KeyUsage)(t.Context(), w.Owner(), "")
	if err != nil || len(list) != 1 || list[0].Record.ID != old {
		t.Errorf("KeyUsage = %+v, %v; want version %s", list, err, old)
	}
}

// TestOldVersionsInUse checks that the report lists only versions that were used after being replaced.
func TestOldVersionsInUse(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	frames := map[string][]byte{}
	for _, c := range []string{"user-pii", "payment-data", "legacy"} {
		frames[c] = w.MustEncrypt(c, "x", "").Ciphertext
		if _, err := w.Decrypt(c, frames[c], ""); err != nil { // before the rotation: does not count
			t.Fatal(err)
		}
	}
	report := func(context string) (ids []string) {
		t.Helper()
		list, err := testbed.ListAllOf(w.Engine.KeyVersions.KeyUsage)(t.Context(), w.Owner(), context)
		if one := testbed.FollowCursors(t, func(p usecase.Range) (usecase.List[keyversions.VersionInfo], error) {
			return w.Engine.KeyVersions.KeyUsage(t.Context(), w.Owner(), context, p)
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
	w.Clock.Store(int64(time.Second))
	first, second := w.ActiveKey("user-pii"), w.ActiveKey("payment-data")
	w.Rotate("user-pii")
	if _, err := w.Engine.KeyVersions.SuspendVersion(t.Context(), w.Owner(), second, ""); err != nil {
		t.Fatal(err)
	}
	w.Rotate("payment-data")
	if got := report(""); len(got) != 0 {
		t.Errorf("nothing old was used, and the report has %v", got)
	}
	w.Clock.Store(int64(2 * time.Second))
	w.Engine.Periodic.MaintainCaches()
	if _, err := w.Engine.KeyVersions.ResumeVersion(t.Context(), w.Owner(), second, ""); err != nil {
		t.Fatal(err)
	}
	w.Clock.Store(int64(3 * time.Second))
	w.Engine.Periodic.MaintainCaches()
	for c, frame := range frames {
		if _, err := w.Decrypt(c, frame, ""); err != nil {
			t.Fatalf("%s: %v", c, err)
		}
	}
	if got := report(""); fmt.Sprint(got) != fmt.Sprint([]string{second, first}) {
		t.Errorf("the report has %v", got)
	}
	w.Flush()
	if got := report("user-pii"); fmt.Sprint(got) != fmt.Sprint([]string{first}) {
		t.Errorf("the report on one context has %v", got)
	}
	if got := report("closed"); got != nil {
		t.Errorf("the report on an unused context has %v", got)
	}
}

// BenchmarkCountUse measures the per-request cost of usage counting.
func BenchmarkCountUse(b *testing.B) {
	e, err := engine.New(engine.Config{HSM: &testbed.SpyHSM{Token: testbed.SharedHSM}, Store: benchStore{}, AuditLog: &testbed.SpyAuditLog{}})
	if err != nil {
		b.Fatal(err)
	}
	defer e.Close()
	v := &keys.Version{ID: "key_user-pii_0123456789abcdef", Tenant: "tenant-1"}
	b.Run("alone", func(b *testing.B) {
		for b.Loop() {
			testbed.Keyring(e).CountProcess(v)
		}
	})
	b.Run("all at once", func(b *testing.B) {
		b.RunParallel(func(pb *testing.PB) {
			for pb.Next() {
				testbed.Keyring(e).CountProcess(v)
			}
		})
	})
}

// benchStore is a stub store that is never read.
type benchStore struct{ usecase.Store }

func (benchStore) Epoch() uint64                 { return 0 }
func (benchStore) Compact(context.Context) error { return nil }
