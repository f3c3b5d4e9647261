package engine_test

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"testing"
	"time"

	"cryptoserve/engine"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
)

// strictUse is an operation on a strict context and the number of barriers it issues.
type strictUse struct {
	name string
	asks int
	run  func() error
}

func (w *fixture) strictUses(t *testing.T) []strictUse {
	t.Helper()
	ctx, e := t.Context(), w.engine
	w.newContext(w.tenant, engine.ContextSpec{Name: "exact", Consistency: entity.Strict})
	app := w.newApplication(w.tenant, "exact", "exact")
	s := subject(app)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	_, err := e.CreateKey(ctx, w.owner(), engine.KeySpec{Name: "exact-sign", Context: "exact", Algorithm: string(algs.Ed25519)})
	must(err)
	encrypt := func() (engine.EncryptResult, error) {
		return e.Encrypt(ctx, callOf(s), &engine.EncryptRequest{Context: "exact", Plaintext: []byte("secret")})
	}
	made, err := encrypt()
	must(err)
	frame := string(made.Ciphertext)
	sign := engine.SignRequest{Key: "exact-sign", Message: []byte("m")}
	signed, err := e.Sign(ctx, callOf(s), &sign)
	must(err)
	batch := func(data ...string) *engine.BatchRequest {
		return &engine.BatchRequest{Context: "exact", Items: items(data...)}
	}
	each := func(b engine.BatchResult, err error) error {
		for i := range b.Items {
			err = errors.Join(err, b.Items[i].Err)
		}
		return err
	}
	stream := func(n int, out io.Writer) error {
		return e.EncryptStream(ctx, callOf(s), &engine.StreamRequest{Context: "exact", Length: -1}, bytes.NewReader(make([]byte, n)),
			func(engine.StreamInfo) (io.Writer, error) { return out, nil })
	}
	open := func(data []byte) error {
		return e.DecryptStream(ctx, callOf(s), &engine.StreamRequest{Context: "exact", Length: -1}, bytes.NewReader(data),
			func(engine.StreamInfo) (io.Writer, error) { return io.Discard, nil })
	}
	const long = 70 * 65536 // more than strictBarrierSegments
	var short, whole bytes.Buffer
	must(errors.Join(stream(10, &short), stream(long, &whole)))
	return []strictUse{
		{"encrypt", 1, func() error { _, err := encrypt(); return err }},
		{"decrypt", 1, func() error {
			_, err := e.Decrypt(ctx, callOf(s), &engine.DecryptRequest{Context: "exact", Ciphertext: []byte(frame)})
			return err
		}},
		{"encrypt a batch", 1, func() error { return each(e.EncryptBatch(ctx, callOf(s), batch("a", "b", "c"))) }},
		{"decrypt a batch", 1, func() error { return each(e.DecryptBatch(ctx, callOf(s), batch(frame, frame, frame))) }},
		{"rewrap a batch", 1, func() error { return each(e.RewrapBatch(ctx, callOf(s), batch(frame, frame, frame))) }},
		{"rewrap", 2, func() error { // one each for decrypt and encrypt
			_, err := e.Rewrap(ctx, callOf(s), &engine.RewrapRequest{Context: "exact", Ciphertext: []byte(frame)})
			return err
		}},
		{"data key", 1, func() error {
			_, err := e.DataKey(ctx, callOf(s), &engine.DataKeyRequest{Context: "exact"}, true)
			return err
		}},
		{"sign", 1, func() error { _, err := e.Sign(ctx, callOf(s), &sign); return err }},
		{"verify", 1, func() error {
			_, err := e.Verify(ctx, callOf(s), &engine.VerifyRequest{SignRequest: sign, Signature: signed.Signature})
			return err
		}},
		{"encrypt a short stream", 1, func() error { return stream(10, io.Discard) }},
		{"encrypt a long stream", 3, func() error { return stream(long, io.Discard) }},
		{"decrypt a short stream", 1, func() error { return open(short.Bytes()) }},
		{"decrypt a long stream", 3, func() error { return open(whole.Bytes()) }},
	}
}

// In a strict context, an operation issues a barrier after the work and before it reads the records, and never checks
// the lease clock.
func TestStrictContexts(t *testing.T) {
	t.Parallel()
	w, l := newFencedFixture(t)
	uses := w.strictUses(t)
	w.frozen.Store(time.Now().UnixNano()) // streams also issue barriers on a timer
	gone := &edits{application: func(r *entity.Application) { r.Status = entity.Disabled }}
	for _, u := range uses {
		t.Run(u.name, func(t *testing.T) {
			defer l.reset()
			l.reset()
			l.alone = true
			if err := u.run(); err != nil {
				t.Fatalf("without a lease: %v", err)
			}
			steps := l.asked()
			asks := len(slices.DeleteFunc(slices.Clone(steps), func(what string) bool { return what != "barrier" }))
			if asks != u.asks || slices.Contains(steps, "expired") {
				t.Errorf("the log was asked %d times, want %d: %v", asks, u.asks, steps)
			}
			if i := lastIndex(steps, "barrier"); !slices.Contains(steps[i:], "epoch") {
				t.Errorf("nothing was looked at after the log was asked: %v", steps)
			}
			l.reset()
			l.atLog, l.edits = true, gone
			if err := u.run(); fault.Of(err) != fault.Unauthenticated {
				t.Errorf("what the log brought does not count: %v", err)
			}
			l.reset()
			l.down = true
			if err := u.run(); !errors.Is(err, fault.StaleReplica) {
				t.Errorf("when the log does not answer: %v", err)
			}
		})
	}
}

// A context's consistency level can be set at creation and updated. Unknown values are rejected.
func TestConsistencyOfAContext(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	owner := w.owner()
	record, err := w.engine.CreateContext(t.Context(), owner, engine.ContextSpec{Name: "exact", Consistency: entity.Strict})
	if err != nil || record.Consistency != entity.Strict {
		t.Fatalf("%+v, %v", record, err)
	}
	detail, err := w.engine.ChangeContext(t.Context(), owner, "exact", engine.ContextChange{})
	if err != nil || detail.Record.Consistency != entity.Leased {
		t.Errorf("%+v, %v", detail.Record, err)
	}
	_, err = w.engine.ChangeContext(t.Context(), owner, "exact", engine.ContextChange{
		Revision: 1, ContextSpec: engine.ContextSpec{Consistency: 2},
	})
	if !errors.Is(err, fault.Malformed) {
		t.Errorf("an unknown consistency: %v", err)
	}
}

// A strict operation needs no lease, even to report a decryption failure.
func TestStrictRefusalWithoutALease(t *testing.T) {
	t.Parallel()
	w, l := newFencedFixture(t)
	w.newContext(w.tenant, engine.ContextSpec{Name: "exact", Consistency: entity.Strict})
	s := subject(w.newApplication(w.tenant, "exact", "exact"))
	made, err := w.engine.Encrypt(t.Context(), callOf(s), &engine.EncryptRequest{Context: "exact", Plaintext: []byte("secret")})
	if err != nil {
		t.Fatal(err)
	}
	last := bytes.Index(made.Ciphertext, []byte(made.KeyID)) + len(made.KeyID) - 1
	unknown := bytes.Clone(made.Ciphertext)
	unknown[last] = 'a' + unknown[last]%2 // a nonexistent key ID
	l.reset()
	l.alone = true // no lease, but barriers succeed
	if _, err := w.engine.Decrypt(t.Context(), callOf(s), &engine.DecryptRequest{Context: "exact", Ciphertext: made.Ciphertext}); err != nil {
		t.Fatal(err)
	}
	if _, err := w.engine.Decrypt(t.Context(), callOf(s), &engine.DecryptRequest{Context: "exact", Ciphertext: unknown}); !errors.Is(err, fault.DecryptFailed) {
		t.Errorf("the refusal became %v", err)
	}
}
