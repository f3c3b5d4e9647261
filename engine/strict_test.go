package engine_test

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"testing"
	"time"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/contexts"
	"cryptoserve/engine/service/encryption"
	"cryptoserve/engine/service/keyops"
	"cryptoserve/engine/service/namedkeys"
)

// strictUse is an operation on a strict context and the number of barriers it issues.
type strictUse struct {
	name string
	asks int
	run  func() error
}

func strictUses(w *testbed.Fixture, t *testing.T) []strictUse {
	t.Helper()
	ctx, e := t.Context(), w.Engine
	w.NewContext(w.Tenant, contexts.ContextSpec{Name: "exact", Consistency: entity.Strict})
	app := w.NewApplication(w.Tenant, "exact", "exact")
	s := testbed.Subject(app)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	_, err := e.NamedKeys.CreateKey(ctx, w.Owner(), namedkeys.KeySpec{Name: "exact-sign", Context: "exact", Algorithm: string(algs.Ed25519)})
	must(err)
	encrypt := func() (encryption.EncryptResult, error) {
		return e.Encryption.Encrypt(ctx, testbed.CallOf(s), &encryption.EncryptRequest{Context: "exact", Plaintext: []byte("secret")})
	}
	made, err := encrypt()
	must(err)
	frame := string(made.Ciphertext)
	sign := keyops.SignRequest{Key: "exact-sign", Message: []byte("m")}
	signed, err := e.KeyOps.Sign(ctx, testbed.CallOf(s), &sign)
	must(err)
	batch := func(data ...string) *encryption.BatchRequest {
		return &encryption.BatchRequest{Context: "exact", Items: testbed.Items(data...)}
	}
	each := func(b encryption.BatchResult, err error) error {
		for i := range b.Items {
			err = errors.Join(err, b.Items[i].Err)
		}
		return err
	}
	stream := func(n int, out io.Writer) error {
		return e.Encryption.EncryptStream(ctx, testbed.CallOf(s), &encryption.StreamRequest{Context: "exact", Length: -1}, bytes.NewReader(make([]byte, n)),
			func(encryption.StreamInfo) (io.Writer, error) { return out, nil })
	}
	open := func(data []byte) error {
		return e.Encryption.DecryptStream(ctx, testbed.CallOf(s), &encryption.StreamRequest{Context: "exact", Length: -1}, bytes.NewReader(data),
			func(encryption.StreamInfo) (io.Writer, error) { return io.Discard, nil })
	}
	const long = 70 * 65536 // more than strictBarrierSegments
	var short, whole bytes.Buffer
	must(errors.Join(stream(10, &short), stream(long, &whole)))
	return []strictUse{
		{"encrypt", 1, func() error { _, err := encrypt(); return err }},
		{"decrypt", 1, func() error {
			_, err := e.Encryption.Decrypt(ctx, testbed.CallOf(s), &encryption.DecryptRequest{Context: "exact", Ciphertext: []byte(frame)})
			return err
		}},
		{"encrypt a batch", 1, func() error { return each(e.Encryption.EncryptBatch(ctx, testbed.CallOf(s), batch("a", "b", "c"))) }},
		{"decrypt a batch", 1, func() error {
			return each(e.Encryption.DecryptBatch(ctx, testbed.CallOf(s), batch(frame, frame, frame)))
		}},
		{"rewrap a batch", 1, func() error {
			return each(e.Encryption.RewrapBatch(ctx, testbed.CallOf(s), batch(frame, frame, frame)))
		}},
		{"rewrap", 2, func() error { // one each for decrypt and encrypt
			_, err := e.Encryption.Rewrap(ctx, testbed.CallOf(s), &encryption.RewrapRequest{Context: "exact", Ciphertext: []byte(frame)})
			return err
		}},
		{"data key", 1, func() error {
			_, err := e.Encryption.DataKey(ctx, testbed.CallOf(s), &encryption.DataKeyRequest{Context: "exact"}, true)
			return err
		}},
		{"sign", 1, func() error { _, err := e.KeyOps.Sign(ctx, testbed.CallOf(s), &sign); return err }},
		{"verify", 1, func() error {
			_, err := e.KeyOps.Verify(ctx, testbed.CallOf(s), &keyops.VerifyRequest{SignRequest: sign, Signature: signed.Signature})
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
	w, l := testbed.NewFencedFixture(t)
	uses := strictUses(w, t)
	w.Frozen.Store(time.Now().UnixNano()) // streams also issue barriers on a timer
	gone := &testbed.Edits{Application: func(r *entity.Application) { r.Status = entity.Disabled }}
	for _, u := range uses {
		t.Run(u.name, func(t *testing.T) {
			defer l.Reset()
			l.Reset()
			l.Alone = true
			if err := u.run(); err != nil {
				t.Fatalf("without a lease: %v", err)
			}
			steps := l.Asked()
			asks := len(slices.DeleteFunc(slices.Clone(steps), func(what string) bool { return what != "barrier" }))
			if asks != u.asks || slices.Contains(steps, "expired") {
				t.Errorf("the log was asked %d times, want %d: %v", asks, u.asks, steps)
			}
			if i := lastIndex(steps, "barrier"); !slices.Contains(steps[i:], "epoch") {
				t.Errorf("nothing was looked at after the log was asked: %v", steps)
			}
			l.Reset()
			l.AtLog, l.Edits = true, gone
			if err := u.run(); fault.Of(err) != fault.Unauthenticated {
				t.Errorf("what the log brought does not count: %v", err)
			}
			l.Reset()
			l.Down = true
			if err := u.run(); !errors.Is(err, fault.StaleReplica) {
				t.Errorf("when the log does not answer: %v", err)
			}
		})
	}
}

// A context's consistency level can be set at creation and updated. Unknown values are rejected.
func TestConsistencyOfAContext(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	owner := w.Owner()
	record, err := w.Engine.Contexts.CreateContext(t.Context(), owner, contexts.ContextSpec{Name: "exact", Consistency: entity.Strict})
	if err != nil || record.Consistency != entity.Strict {
		t.Fatalf("CreateContext: got %+v, %v, want strict consistency", record, err)
	}
	detail, err := w.Engine.Contexts.ChangeContext(t.Context(), owner, "exact", contexts.ContextChange{})
	if err != nil || detail.Record.Consistency != entity.Leased {
		t.Errorf("ChangeContext: got %+v, %v, want leased consistency", detail.Record, err)
	}
	_, err = w.Engine.Contexts.ChangeContext(t.Context(), owner, "exact", contexts.ContextChange{
		Revision: 1, ContextSpec: contexts.ContextSpec{Consistency: 2},
	})
	if !errors.Is(err, fault.Malformed) {
		t.Errorf("an unknown consistency: %v", err)
	}
}

// A strict operation needs no lease, even to report a decryption failure.
func TestStrictRefusalWithoutALease(t *testing.T) {
	t.Parallel()
	w, l := testbed.NewFencedFixture(t)
	w.NewContext(w.Tenant, contexts.ContextSpec{Name: "exact", Consistency: entity.Strict})
	s := testbed.Subject(w.NewApplication(w.Tenant, "exact", "exact"))
	made, err := w.Engine.Encryption.Encrypt(t.Context(), testbed.CallOf(s), &encryption.EncryptRequest{Context: "exact", Plaintext: []byte("secret")})
	if err != nil {
		t.Fatal(err)
	}
	last := bytes.Index(made.Ciphertext, []byte(made.KeyID)) + len(made.KeyID) - 1
	unknown := bytes.Clone(made.Ciphertext)
	unknown[last] = 'a' + unknown[last]%2 // a nonexistent key ID
	l.Reset()
	l.Alone = true // no lease, but barriers succeed
	if _, err := w.Engine.Encryption.Decrypt(t.Context(), testbed.CallOf(s), &encryption.DecryptRequest{Context: "exact", Ciphertext: made.Ciphertext}); err != nil {
		t.Fatal(err)
	}
	if _, err := w.Engine.Encryption.Decrypt(t.Context(), testbed.CallOf(s), &encryption.DecryptRequest{Context: "exact", Ciphertext: unknown}); !errors.Is(err, fault.DecryptFailed) {
		t.Errorf("the refusal became %v", err)
	}
}
