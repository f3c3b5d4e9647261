package encryption_test

import (
	"bytes"
	"errors"
	"fmt"
	"testing"
	"time"

	"cryptoserve/engine/audit"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/format/envelope"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/applications"
	"cryptoserve/engine/service/contexts"
	"cryptoserve/engine/service/encryption"
	"cryptoserve/engine/usecase"
)

// Messages in one batch share a message key. Different batches never do.
func TestBatchSharesAMessageKey(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	salts, bodies := map[[envelope.SaltBytes]byte]int{}, map[string]bool{}
	for range 3 {
		many := make([]encryption.BatchItem, 50)
		sealed, err := w.Engine.Encryption.EncryptBatch(t.Context(), w.Call(), &encryption.BatchRequest{Context: "user-pii", Items: many})
		if err != nil {
			t.Fatal(err)
		}
		for _, item := range sealed.Items {
			f, err := envelope.Parse(item.Data)
			if err != nil {
				t.Fatal(err)
			}
			salts[f.Salt]++
			bodies[string(item.Data[len(item.Data)-28:])] = true // nonce and tag
		}
	}
	for salt, n := range salts {
		if n != 50 {
			t.Errorf("%d messages have the salt %x", n, salt)
		}
	}
	if len(salts) != 3 || len(bodies) != 150 {
		t.Errorf("%d salts, and %d nonces of 150 messages", len(salts), len(bodies))
	}
}

// TestBatch encrypts a batch, corrupts one item, then decrypts and rewraps it. Each item has its own result and its own
// entry in a single audit record.
func TestBatch(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	for _, context := range []string{"user-pii", "legacy"} {
		t.Run(context, func(t *testing.T) {
			var plain []encryption.BatchItem
			for i := range 100 {
				plain = append(plain, encryption.BatchItem{Data: bytes.Repeat([]byte{byte(i)}, i), AssociatedData: fmt.Append(nil, i%3)})
			}
			before := w.Audit.All.Load()
			sealed, err := w.Engine.Encryption.EncryptBatch(t.Context(), w.Call(), &encryption.BatchRequest{Context: context, Items: plain})
			if err != nil || len(sealed.Items) != 100 || sealed.Failed() != 0 {
				t.Fatalf("EncryptBatch: got %d failures, %v, want 100 successful items", sealed.Failed(), err)
			}
			if w.Audit.All.Load() != before+1 {
				t.Fatal("a batch has more than one record")
			}
			if r := w.Audit.Last.Load(); len(r.Items) != 100 || r.Items[99].In != 99 || r.Items[99].Out != len(sealed.Items[99].Data) || r.KeyID == "" {
				t.Fatalf("got audit record %+v, want a key ID and 100 items with their sizes", r)
			}
			w.Rotate(context)
			frames := make([]encryption.BatchItem, 100)
			for i, item := range sealed.Items {
				frames[i] = encryption.BatchItem{Data: bytes.Clone(item.Data), AssociatedData: plain[i].AssociatedData}
			}
			frames[7].Data[len(frames[7].Data)-1] ^= 1
			opened, err := w.Engine.Encryption.DecryptBatch(t.Context(), w.Call(), &encryption.BatchRequest{Context: context, Items: frames})
			if err != nil || opened.Failed() != 1 || !errors.Is(opened.Items[7].Err, fault.DecryptFailed) || opened.Items[7].Data != nil {
				t.Fatalf("item 7: got %+v, %v, want decrypt-failed without data, as the only failure",
					opened.Items[7], err)
			}
			for i, item := range opened.Items {
				if i != 7 && (!bytes.Equal(item.Data, plain[i].Data) || !item.Rewrap) {
					t.Fatalf("item %d: got %+v, want its plaintext with Rewrap set", i, item)
				}
			}
			if r := w.Audit.Last.Load(); r.Items[7].Code != "decrypt-failed" || r.Items[7].Cause != "tag" || r.Items[8].KeyID != sealed.Items[8].KeyID {
				t.Fatalf("audit items 7 and 8: got %+v, want decrypt-failed with cause tag, then key %s",
					r.Items[7:9], sealed.Items[8].KeyID)
			}
			again, err := w.Engine.Encryption.RewrapBatch(t.Context(), w.Call(), &encryption.BatchRequest{Context: context, Items: frames})
			if err != nil || again.Failed() != 1 {
				t.Fatalf("rewrap: %d failed, %v", again.Failed(), err)
			}
			got, err := w.Engine.Encryption.Decrypt(t.Context(), w.Call(), &encryption.DecryptRequest{
				Context: context, Ciphertext: again.Items[50].Data, AssociatedData: plain[50].AssociatedData,
			})
			if err != nil || !bytes.Equal(got.Plaintext, plain[50].Data) || got.Rewrap {
				t.Fatalf("item 50: got %v, rewrap %v, want its plaintext and no rewrap", err, got.Rewrap)
			}
		})
	}
}

func TestBatchBounds(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	limited := w.NewApplication(w.Tenant, "limited", "payment-data")
	for name, c := range map[string]struct {
		app   *entity.Application
		items []encryption.BatchItem
		want  fault.Kind
	}{
		"empty":       {w.App, nil, fault.Malformed},
		"too many":    {w.App, make([]encryption.BatchItem, encryption.MaxBatch+1), fault.TooLarge},
		"not granted": {limited, testbed.Items("a"), fault.Forbidden},
	} {
		in := &encryption.BatchRequest{Context: "user-pii", Items: c.items}
		if _, err := w.Engine.Encryption.EncryptBatch(t.Context(), testbed.CallOf(testbed.Subject(c.app)), in); !errors.Is(err, c.want) {
			t.Errorf("%s, encrypt: got %v, want %v", name, err, c.want)
		}
		if _, err := w.Engine.Encryption.DecryptBatch(t.Context(), testbed.CallOf(testbed.Subject(c.app)), in); !errors.Is(err, c.want) {
			t.Errorf("%s, decrypt: got %v, want %v", name, err, c.want)
		}
		if _, err := w.Engine.Encryption.RewrapBatch(t.Context(), testbed.CallOf(testbed.Subject(c.app)), in); !errors.Is(err, c.want) {
			t.Errorf("%s, rewrap: got %v, want %v", name, err, c.want)
		}
	}
	out, err := w.Engine.Encryption.EncryptBatch(t.Context(), w.Call(), &encryption.BatchRequest{Context: "user-pii", Items: make([]encryption.BatchItem, encryption.MaxBatch)})
	if err != nil || out.Failed() != 0 {
		t.Fatalf("as many as may be: %v", err)
	}
}

// An item error fails only that item, while a node error fails the whole batch.
func TestBatchItemFailsAlone(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	w.NewContext(w.Tenant, contexts.ContextSpec{Name: "ccm", Algorithm: algs.AES256CCM})
	w.App = w.NewApplication(w.Tenant, "all", "ccm", "user-pii")
	in := &encryption.BatchRequest{Context: "ccm", Items: testbed.Items("a", string(make([]byte, 70_000)), "c")}
	out, err := w.Engine.Encryption.EncryptBatch(t.Context(), w.Call(), in)
	if err != nil || out.Failed() != 1 || !errors.Is(out.Items[1].Err, fault.TooLarge) || len(out.Items[1].Data) != 0 {
		t.Fatalf("item 1: got %+v, %v, want too-large without data, as the only failure", out.Items[1], err)
	}
	other := w.MustEncrypt("user-pii", "x", "").Ciphertext
	mixed := testbed.Items("junk", string(other), string(out.Items[2].Data))
	got, err := w.Engine.Encryption.DecryptBatch(t.Context(), w.Call(), &encryption.BatchRequest{Context: "ccm", Items: mixed})
	if err != nil || !errors.Is(got.Items[0].Err, fault.DecryptFailed) || !errors.Is(got.Items[1].Err, fault.ContextMismatch) ||
		string(got.Items[2].Data) != "c" {
		t.Fatalf("DecryptBatch: got %+v, %v, want decrypt-failed, context-mismatch and the plaintext c", got.Items, err)
	}
	w.Audit.Fail.Store(true)
	if _, err := w.Engine.Encryption.DecryptBatch(t.Context(), w.Call(), &encryption.BatchRequest{Context: "ccm", Items: mixed}); !errors.Is(err, fault.AuditUnavailable) {
		t.Fatalf("without a record: %v", err)
	}
	w.Audit.Fail.Store(false)
	w.Engine.Close() // clear the caches
	t0 := time.Now().Add(-time.Hour)
	w.HSM.Down.Store(&t0)
	if _, err := w.Engine.Encryption.DecryptBatch(t.Context(), w.Call(), &encryption.BatchRequest{Context: "ccm", Items: mixed[2:]}); !errors.Is(err, fault.HSMUnavailable) {
		t.Fatalf("without the token: %v", err)
	}
}

// TestRewrap checks that rewrap requires both encrypt and decrypt grants, preserves the plaintext, and reports the
// previous key version.
func TestRewrap(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	before := w.MustEncrypt("user-pii", "plaintext", "aad")
	rotated := w.Rotate("user-pii")
	in := &encryption.RewrapRequest{Context: "user-pii", Ciphertext: before.Ciphertext, AssociatedData: []byte("aad")}
	out, err := w.Engine.Encryption.Rewrap(t.Context(), w.Call(), in)
	if err != nil || out.KeyID != rotated.Version.ID {
		t.Fatalf("Rewrap: got %+v, %v, want key %s", out, err, rotated.Version.ID)
	}
	if r := w.Audit.Last.Load(); r.Action != "crypto.rewrap" || r.Resource != before.KeyID || r.KeyID != out.KeyID || r.Result != audit.Success {
		t.Fatalf("got audit record %+v, want a successful crypto.rewrap from %s to %s", r, before.KeyID, out.KeyID)
	}
	if got, err := w.Decrypt("user-pii", out.Ciphertext, "aad"); err != nil || string(got.Plaintext) != "plaintext" || got.Rewrap {
		t.Fatalf("Decrypt: got %q, rewrap %t, %v, want the plaintext and no rewrap", got.Plaintext, got.Rewrap, err)
	}
	in.AssociatedData = nil
	if _, err := w.Engine.Encryption.Rewrap(t.Context(), w.Call(), in); !errors.Is(err, fault.DecryptFailed) {
		t.Fatalf("other associated data: %v", err)
	}
	app, err := w.Engine.Applications.CreateApplication(t.Context(), w.Appliance(w.Tenant), applications.ApplicationSpec{
		Name: "reader", Grants: []entity.Grant{{Context: "user-pii", Decrypt: true}},
	})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := w.Engine.Encryption.Rewrap(t.Context(), testbed.CallOf(testbed.Subject(app)), in); !errors.Is(err, fault.Forbidden) {
		t.Fatalf("an application that may only decrypt: %v", err)
	}
}

func TestDataKeys(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	for _, n := range []int{0, 16, 24, 32, 64} {
		out, err := w.Engine.Encryption.DataKey(t.Context(), w.Call(), &encryption.DataKeyRequest{Context: "user-pii", Bytes: n}, true)
		want := n
		if n == 0 {
			want = 32
		}
		if err != nil || len(out.Plaintext) != want {
			t.Fatalf("DataKey(%d): got %d bytes, %v, want %d", n, len(out.Plaintext), err, want)
		}
		if got, err := w.Decrypt("user-pii", out.Wrapped.Ciphertext, ""); err != nil || !bytes.Equal(got.Plaintext, out.Plaintext) {
			t.Fatal("the wrapped key is another")
		}
	}
	out, err := w.Engine.Encryption.DataKey(t.Context(), w.Call(), &encryption.DataKeyRequest{Context: "user-pii"}, false)
	if err != nil || out.Plaintext != nil || len(out.Wrapped.Ciphertext) == 0 {
		t.Fatalf("wrapped only: %v", err)
	}
	for _, n := range []int{-1, 1, 33, 1 << 20} {
		if _, err := w.Engine.Encryption.DataKey(t.Context(), w.Call(), &encryption.DataKeyRequest{Context: "user-pii", Bytes: n}, true); !errors.Is(err, fault.Malformed) {
			t.Errorf("DataKey(%d): got %v, want %v", n, err, fault.Malformed)
		}
	}
	if _, err := w.Engine.Encryption.DataKey(t.Context(), w.Call(), &encryption.DataKeyRequest{Context: "closed"}, true); !errors.Is(err, fault.Forbidden) {
		t.Errorf("not granted: %v", err)
	}
}

func TestRandom(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	for _, n := range []int{1, 32, encryption.MaxRandomBytes} {
		if out, err := w.Engine.Encryption.Random(t.Context(), w.Call(), n); err != nil || len(out) != n {
			t.Errorf("Random(%d): got %d bytes, %v, want %d", n, len(out), err, n)
		}
	}
	for _, n := range []int{-1, 0, encryption.MaxRandomBytes + 1} {
		if _, err := w.Engine.Encryption.Random(t.Context(), w.Call(), n); !errors.Is(err, fault.Malformed) {
			t.Errorf("Random(%d): got %v, want %v", n, err, fault.Malformed)
		}
	}
	if _, err := w.Engine.Encryption.Random(t.Context(), &usecase.Call{}, 1); !errors.Is(err, fault.Unauthenticated) {
		t.Errorf("Random without a caller: got %v, want %v", err, fault.Unauthenticated)
	}
}
