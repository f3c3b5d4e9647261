package encryption_test

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"cryptoserve/engine"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/format/envelope"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/contexts"
	"cryptoserve/engine/service/encryption"
	"cryptoserve/engine/usecase"
)

func TestEncryptDecrypt(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	for context, format := range map[string]int{"user-pii": 4, "legacy": 3} {
		for _, aad := range []string{"", "record 17"} {
			out := w.MustEncrypt(context, "hello", aad)
			f, err := envelope.Parse(out.Ciphertext)
			if err != nil || f.Format != format || out.Format != format || f.Context != context || f.KeyID != out.KeyID {
				t.Fatalf("%s: got frame %+v, %v, want this context, format %v and key %s",
					context, f, err, format, out.KeyID)
			}
			got, err := w.Decrypt(context, out.Ciphertext, aad)
			if err != nil || string(got.Plaintext) != "hello" || got.KeyID != out.KeyID || got.Rewrap {
				t.Fatalf("Decrypt in %s: got %+v, %v, want hello under key %s and no rewrap",
					context, got, err, out.KeyID)
			}
		}
	}
}

func TestEncryptRefuses(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	stranger := testbed.Subject(w.App)
	stranger.Credential = "appkey_0000000000000000"
	narrowed := testbed.Subject(w.App)
	narrowed.AllowedContexts = []string{"payment-data"}
	if err := usecase.PermissionDenied(narrowed, rbac.Encrypt, ""); !strings.Contains(err.Error(), "must be renewed; check") {
		t.Errorf("want advice to renew the token before the command: %v", err)
	}
	elsewhere := testbed.Subject(w.App)
	elsewhere.Tenant = w.NewTenant("second")
	cases := []struct {
		name    string
		subject *rbac.Subject
		in      encryption.EncryptRequest
		want    fault.Kind
	}{
		{"nobody", nil, encryption.EncryptRequest{Context: "user-pii"}, fault.Unauthenticated},
		{"signed with another key", stranger, encryption.EncryptRequest{Context: "user-pii"}, fault.Unauthenticated},
		{"narrowed token", narrowed, encryption.EncryptRequest{Context: "user-pii"}, fault.Forbidden},
		{"another tenant", elsewhere, encryption.EncryptRequest{Context: "user-pii"}, fault.Unauthenticated},
		{"a user", &rbac.Subject{Kind: rbac.KindUser, Tenant: w.Tenant}, encryption.EncryptRequest{Context: "user-pii"}, fault.Forbidden},
		{"the appliance", w.Appliance(w.Tenant).Subject, encryption.EncryptRequest{Context: "user-pii"}, fault.Forbidden},
		{"context not granted", testbed.Subject(w.App), encryption.EncryptRequest{Context: "closed"}, fault.Forbidden},
		{"context that is not there", testbed.Subject(w.App), encryption.EncryptRequest{Context: "nowhere"}, fault.Forbidden},
		{"odd context name", testbed.Subject(w.App), encryption.EncryptRequest{Context: "user\x00pii"}, fault.Malformed},
		{"long context name", testbed.Subject(w.App), encryption.EncryptRequest{Context: strings.Repeat("a", 1<<20)}, fault.Malformed},
		{"another algorithm", testbed.Subject(w.App), encryption.EncryptRequest{Context: "user-pii", Algorithm: "AES-128-GCM"}, fault.AlgorithmDisallowed},
		{"unknown usage", testbed.Subject(w.App), encryption.EncryptRequest{Context: "user-pii", Usage: "fun"}, fault.Malformed},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			call := testbed.CallOf(c.subject)
			out, err := w.Engine.Encryption.Encrypt(t.Context(), call, &c.in)
			if fault.Of(err) != c.want || out.Ciphertext != nil {
				t.Fatalf("got %v, want %v", err, c.want)
			}
			if r := w.Audit.Last.Load(); r.Result != audit.Denied || r.Code != c.want.Code() || call.Receipt.Sequence == 0 {
				t.Fatalf("got audit record %+v, want a denial with code %s and a receipt", r, c.want.Code())
			}
		})
	}
}

// TestInvariant03NoAnswerWithoutRecord checks that every operation fails if the audit log cannot be written.
func TestInvariant03NoAnswerWithoutRecord(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	frame := w.MustEncrypt("user-pii", "hello", "").Ciphertext
	before := w.Store.View().Tenant(w.Tenant).Context("user-pii").Versions
	w.Audit.Fail.Store(true)
	if out, err := w.Encrypt("user-pii", "hello", ""); !errors.Is(err, fault.AuditUnavailable) || out.Ciphertext != nil {
		t.Errorf("Encrypt: got %v, want no ciphertext and audit-unavailable", err)
	}
	if out, err := w.Decrypt("user-pii", frame, ""); !errors.Is(err, fault.AuditUnavailable) || out.Plaintext != nil {
		t.Errorf("Decrypt: got %v, want no plaintext and audit-unavailable", err)
	}
	if _, err := testbed.ListAll(w.Engine.Contexts.Contexts)(t.Context(), w.Call()); !errors.Is(err, fault.AuditUnavailable) {
		t.Errorf("Contexts: got %v, want %v", err, fault.AuditUnavailable)
	}
	if _, err := w.Engine.Contexts.RotateContext(t.Context(), w.Appliance(w.Tenant), "user-pii"); !errors.Is(err, fault.AuditUnavailable) {
		t.Errorf("RotateContext: got %v, want %v", err, fault.AuditUnavailable)
	}
	if after := w.Store.View().Tenant(w.Tenant).Context("user-pii").Versions; after != before {
		t.Error("a context was rotated without a record")
	}
	denial := fault.New(fault.Forbidden, "test", "no")
	if err := w.Engine.Admission.Reject(t.Context(), w.Call(), rbac.Request, "", denial); !errors.Is(err, fault.AuditUnavailable) {
		t.Errorf("Reject: got %v, want %v", err, fault.AuditUnavailable)
	}
	w.Audit.Fail.Store(false)
	if _, err := w.Decrypt("user-pii", frame, ""); err != nil {
		t.Errorf("after the log is mended: %v", err)
	}
}

// TestInvariant05LostToken makes the HSM unavailable and advances the clock past the grace period.
func TestInvariant05LostToken(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	frame := w.MustEncrypt("user-pii", "hello", "").Ciphertext
	now := time.Now()
	w.HSM.Down.Store(&now)
	if _, err := w.Decrypt("user-pii", frame, ""); err != nil {
		t.Fatalf("a cached key within the grace: %v", err)
	}
	if _, err := w.Encrypt("payment-data", "x", ""); !errors.Is(err, fault.HSMUnavailable) {
		t.Fatalf("a key that is not cached: %v", err)
	}
	if _, err := w.Engine.Contexts.RotateContext(t.Context(), w.Appliance(w.Tenant), "user-pii"); !errors.Is(err, fault.HSMUnavailable) {
		t.Fatalf("RotateContext: got %v, want %v", err, fault.HSMUnavailable)
	}
	w.Clock.Store(int64(2 * time.Minute))
	for range 2 {
		if _, err := w.Decrypt("user-pii", frame, ""); !errors.Is(err, fault.HSMUnavailable) {
			t.Fatalf("after the grace: %v", err)
		}
	}
	w.HSM.Down.Store(nil)
	calls := w.HSM.Calls.Load()
	if _, err := w.Decrypt("user-pii", frame, ""); err != nil {
		t.Fatalf("after the HSM has recovered: %v", err)
	}
	if w.HSM.Calls.Load() == calls {
		t.Error("the key was still cached after the grace")
	}
}

func TestZeroGraceRejectsImmediately(t *testing.T) {
	t.Parallel()
	w := testbed.New(t, func(c *engine.Config) { c.Keyring.Grace = 0 })
	frame := w.MustEncrypt("user-pii", "hello", "").Ciphertext
	now := time.Now()
	w.HSM.Down.Store(&now)
	if _, err := w.Decrypt("user-pii", frame, ""); !errors.Is(err, fault.HSMUnavailable) {
		t.Fatalf("Decrypt: got %v, want %v", err, fault.HSMUnavailable)
	}
}

// encryptWhileRotating retries on fault.Unavailable, as a client would. On a loaded host, the context can rotate
// several times during one call.
func encryptWhileRotating(w *testbed.Fixture, plaintext string) (out encryption.EncryptResult, err error) {
	for {
		if out, err = w.Encrypt("user-pii", plaintext, ""); fault.Of(err) != fault.Unavailable {
			return out, err
		}
	}
}

// TestInvariant06RotationLosesNothing checks that everything encrypted during concurrent rotations can be decrypted
// afterward.
func TestInvariant06RotationLosesNothing(t *testing.T) {
	w := testbed.New(t)
	const workers, each, rotations = 4, 50, 10
	frames := make(chan []byte, workers*each)
	var all sync.WaitGroup
	for range workers {
		all.Go(func() {
			for i := range each {
				out, err := encryptWhileRotating(w, fmt.Sprint(i))
				if err != nil {
					t.Error(err)
					return
				}
				frames <- out.Ciphertext
			}
		})
	}
	for range rotations {
		w.Rotate("user-pii")
	}
	all.Wait()
	close(frames)
	active := w.Store.View().Tenant(w.Tenant).Context("user-pii").ActiveKey
	if n := w.Store.View().Tenant(w.Tenant).Context("user-pii").Versions; n != rotations+1 {
		t.Errorf("version %d after %d rotations", n, rotations)
	}
	opened := 0
	for frame := range frames {
		out, err := w.Decrypt("user-pii", frame, "")
		if err != nil {
			t.Fatal(err)
		}
		if out.Rewrap != (out.KeyID != active) {
			t.Fatalf("rewrap %v for %s, %s is active", out.Rewrap, out.KeyID, active)
		}
		opened++
	}
	if opened != workers*each {
		t.Errorf("opened %d of %d", opened, workers*each)
	}
}

// TestInvariant04RotatedVersionNeverProtects checks that an encryption that starts after a rotation returns must use
// the new key version, even under concurrent load.
func TestInvariant04RotatedVersionNeverProtects(t *testing.T) {
	w := testbed.New(t)
	var answered atomic.Uint32 // version created by the last completed rotation
	stop := make(chan struct{})
	var all sync.WaitGroup
	for range 4 {
		all.Go(func() {
			for {
				select {
				case <-stop:
					return
				default:
				}
				least := answered.Load()
				out, err := encryptWhileRotating(w, "x")
				if err != nil {
					t.Error(err)
					return
				}
				if v := w.Store.View().Tenant(w.Tenant).Version(out.KeyID); v.Number < least {
					t.Errorf("version %d protected after the rotation to %d was answered", v.Number, least)
					return
				}
			}
		})
	}
	for range 20 {
		answered.Store(w.Rotate("user-pii").Version.Number)
	}
	close(stop)
	all.Wait()
}

func TestConcurrentRotationsConflict(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	// Block the first proposal until the second call has built its record from the same state.
	entered := make(chan struct{}, 2)
	release := make(chan struct{})
	w.Store.OnPropose = func(c command.Command) error {
		if _, ok := c.(command.RotateContext); ok {
			entered <- struct{}{}
			<-release
		}
		return nil
	}
	results := make(chan error, 2)
	for range 2 {
		go func() {
			_, err := w.Engine.Contexts.RotateContext(t.Context(), w.Appliance(w.Tenant), "user-pii")
			results <- err
		}()
	}
	<-entered
	<-entered
	close(release)
	first, second := <-results, <-results
	if (first == nil) == (second == nil) || !errors.Is(errors.Join(first, second), fault.Conflict) {
		t.Fatalf("got %v and %v, want one success and one conflict", first, second)
	}
}

// Concurrent rotations each create a version, including when other nodes rotate too.
func TestConcurrentUserRotations(t *testing.T) {
	w := testbed.New(t)
	owner := w.Owner()
	var others atomic.Int64
	w.Store.OnPropose = func(c command.Command) error {
		if _, ok := c.(command.Guarded); !ok || others.Add(1) > 3 {
			return nil
		}
		_, err := w.Engine.Contexts.RotateContext(t.Context(), w.Appliance(w.Tenant), "user-pii") // another node wins the race
		return err
	}
	const callers = 8
	versions := make(chan uint32, callers)
	for range callers {
		go func() {
			out, err := w.Engine.Contexts.RotateContext(t.Context(), testbed.CallOf(owner.Subject), "user-pii")
			if err != nil {
				t.Error(err)
				versions <- 0
				return
			}
			versions <- out.Version.Number
		}()
	}
	seen := map[uint32]bool{}
	for range callers {
		seen[<-versions] = true
	}
	if len(seen) != callers || others.Load() != callers+3 {
		t.Errorf("versions %v by %d proposals", seen, others.Load())
	}
}

// TestWarmPathStaysLocal checks that with warm caches, an operation makes no HSM calls or Raft writes.
func TestWarmPathStaysLocal(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	frames := map[string][]byte{}
	for _, c := range []string{"user-pii", "legacy"} {
		frames[c] = w.MustEncrypt(c, "hello", "").Ciphertext
	}
	calls, writes := w.HSM.Calls.Load(), w.Store.Writes.Load()
	for range 100 {
		for c, frame := range frames {
			w.MustEncrypt(c, "hello", "")
			if _, err := w.Decrypt(c, frame, ""); err != nil {
				t.Fatal(err)
			}
		}
	}
	if n := w.HSM.Calls.Load() - calls; n != 0 {
		t.Errorf("%d calls to the token", n)
	}
	if n := w.Store.Writes.Load() - writes; n != 0 {
		t.Errorf("%d Raft writes", n)
	}
}

// TestFormat3Budget checks that a key version rotates automatically before its message budget runs out, and never
// exceeds the budget.
func TestFormat3Budget(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	first := w.Store.View().Tenant(w.Tenant).Context("legacy").ActiveKey
	draw := func(n uint64) {
		t.Helper()
		if _, err := w.Store.Propose(t.Context(), command.LeaseUsage{Key: first, Count: n}); err != nil {
			t.Fatal(err)
		}
	}
	draw(keys.RotateAt - 1)
	out := w.MustEncrypt("legacy", "x", "")
	now := w.Store.View().Tenant(w.Tenant).Context("legacy")
	if now.ActiveKey == first {
		t.Fatalf("not rotated at %d messages", keys.RotateAt)
	}
	if out.KeyID != now.ActiveKey {
		t.Errorf("encrypted with %s after the rotation to %s", out.KeyID, now.ActiveKey)
	}
	if r := w.Store.View().Tenant(w.Tenant).Version(first); r.State != keys.Deactivated {
		t.Errorf("the version before is %s", r.State)
	}
}

func TestFormat3BudgetIsNeverPassed(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	w.Store.OnPropose = func(c command.Command) error {
		if _, ok := c.(command.RotateContext); ok {
			return fault.New(fault.LedgerUnavailable, "test", "no rotation today")
		}
		return nil
	}
	id := w.Store.View().Tenant(w.Tenant).Context("legacy").ActiveKey
	if _, err := w.Store.Propose(t.Context(), command.LeaseUsage{Key: id, Count: keys.GCMRandomNonceLimit - 2}); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		w.MustEncrypt("legacy", "x", "")
	}
	if _, err := w.Encrypt("legacy", "x", ""); !errors.Is(err, fault.KeyState) {
		t.Fatalf("message 2^32 + 1: got %v, want %v", err, fault.KeyState)
	}
	if v := w.Store.View().Tenant(w.Tenant).Version(id); v.Leased != keys.GCMRandomNonceLimit {
		t.Errorf("got %d leased messages, want keys.GCMRandomNonceLimit", v.Leased)
	}
}

func TestDeterministicContextHasNoSalt(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	w.NewContext(w.Tenant, contexts.ContextSpec{Name: "same-again", Derivation: entity.Deterministic})
	tenant := w.Store.View().Tenant(w.Tenant)
	if v := tenant.Version(tenant.Context("same-again").ActiveKey); len(v.Salt) != 0 {
		t.Error("a deterministic version has a salt")
	}
	if v := tenant.Version(tenant.Context("user-pii").ActiveKey); len(v.Salt) != keys.SaltBytes {
		t.Error("a salted version has none")
	}
}

func TestAuditRecordsHaveSizesButNoPayload(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	out := w.MustEncrypt("user-pii", strings.Repeat("s3cret", 10), "private-aad")
	r := w.Audit.Last.Load()
	if r.Action != "crypto.encrypt" || r.Context != "user-pii" || r.KeyID != out.KeyID || r.Algorithm != "AES-256-GCM" || r.Format != 4 ||
		r.In != 60 || r.Out != len(out.Ciphertext) || r.Tenant != w.Tenant || r.Subject != w.App.ID || r.Kind != "application" || r.Result != audit.Success {
		t.Errorf("got audit record %+v, want a successful crypto.encrypt by %s that matches the request and result",
			r, w.App.ID)
	}
	if text := fmt.Sprintf("%+v", r); strings.Contains(text, "s3cret") || strings.Contains(text, "private-aad") {
		t.Error("the record holds a payload")
	}
}

func TestDstIsUsed(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	buf := make([]byte, 0, 1024)
	out, err := w.Engine.Encryption.Encrypt(t.Context(), w.Call(), &encryption.EncryptRequest{Context: "user-pii", Plaintext: []byte("hello"), Dst: buf})
	if err != nil || &out.Ciphertext[0] != &buf[:1][0] {
		t.Fatalf("the frame is not in the caller's buffer: %v", err)
	}
	plain := make([]byte, 0, 1024)
	back, err := w.Engine.Encryption.Decrypt(t.Context(), w.Call(), &encryption.DecryptRequest{Context: "user-pii", Ciphertext: out.Ciphertext, Dst: plain})
	if err != nil || &back.Plaintext[0] != &plain[:1][0] || !bytes.Equal(back.Plaintext, []byte("hello")) {
		t.Fatalf("the plaintext is not in the caller's buffer: %v", err)
	}
}
