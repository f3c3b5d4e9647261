package encryption_test

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	"cryptoserve/engine/audit"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/contexts"
	"cryptoserve/engine/service/encryption"
)

// TestInvariant08KeyComesFromTheRecord checks that an authorized application cannot reach other keys by editing
// ciphertext headers.
func TestInvariant08KeyComesFromTheRecord(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	otherTenant := w.NewTenant("second")
	w.NewContext(otherTenant, contexts.ContextSpec{Name: "user-pii"})
	w.NewContext(otherTenant, contexts.ContextSpec{Name: "legacy", Format: 3})
	neighbour := w.NewApplication(otherTenant, "neighbour", "user-pii", "legacy")
	limited := w.NewApplication(w.Tenant, "limited", "payment-data")
	w.NewContext(w.Tenant, contexts.ContextSpec{Name: "general", Format: 3})
	general := w.NewApplication(w.Tenant, "general", "general")

	pii := w.MustEncrypt("user-pii", "secret", "").Ciphertext
	legacy := w.MustEncrypt("legacy", "secret", "").Ciphertext
	cases := []struct {
		name    string
		app     *entity.Application
		context string
		frame   []byte
		want    fault.Kind
	}{
		{"another tenant, same context name", neighbour, "user-pii", pii, fault.DecryptFailed},
		{"another tenant, format 3", neighbour, "legacy", legacy, fault.DecryptFailed},
		{"context not granted", limited, "user-pii", pii, fault.Forbidden},
		{"header rewritten to a granted context", limited, "payment-data", testbed.Reheader(t, pii, `"ctx":"user-pii"`, `"ctx":"payment-data"`), fault.DecryptFailed},
		{"format 3 header rewritten to a granted context", general, "general", testbed.Reheader(t, legacy, `"ctx":"legacy"`, `"ctx":"general"`), fault.DecryptFailed},
		{"may use both: mismatch is named", w.App, "payment-data", pii, fault.ContextMismatch},
		{"may use one: mismatch is not named", limited, "payment-data", pii, fault.DecryptFailed},
		{"may use both, header rewritten", w.App, "payment-data", testbed.Reheader(t, pii, `"ctx":"user-pii"`, `"ctx":"payment-data"`), fault.DecryptFailed},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			out, err := w.Engine.Encryption.Decrypt(t.Context(), testbed.CallOf(testbed.Subject(c.app)), &encryption.DecryptRequest{Context: c.context, Ciphertext: c.frame})
			if fault.Of(err) != c.want || out.Plaintext != nil {
				t.Fatalf("got %q, %v; want %v", out.Plaintext, err, c.want)
			}
		})
	}
}

// TestInvariant09OneAnswerForEveryFailure checks that every kind of invalid ciphertext produces the same public error.
// The cause appears only in the audit record.
func TestInvariant09OneAnswerForEveryFailure(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	w.NewApplication(w.Tenant, "limited", "payment-data")
	pii := w.MustEncrypt("user-pii", "secret", "aad")
	legacy := w.MustEncrypt("legacy", "secret", "aad")
	payment := w.MustEncrypt("payment-data", "secret", "aad")
	flip := func(frame []byte, fromEnd int) []byte {
		b := bytes.Clone(frame)
		b[len(b)-1-fromEnd] ^= 1
		return b
	}
	kid := func(frame []byte, id, other string) []byte { return testbed.Reheader(t, frame, id, other) }
	cases := []struct {
		name, context string
		frame         []byte
		aad           string
		cause         string
	}{
		{"empty", "user-pii", nil, "aad", "frame"},
		{"garbage", "user-pii", []byte("hello there, this is no frame at all"), "aad", "frame"},
		{"truncated header", "user-pii", pii.Ciphertext[:20], "aad", "frame"},
		{"truncated body", "user-pii", pii.Ciphertext[:len(pii.Ciphertext)-1], "aad", "tag"},
		{"extended", "user-pii", append(bytes.Clone(pii.Ciphertext), 0), "aad", "tag"},
		{"tag", "user-pii", flip(pii.Ciphertext, 0), "aad", "tag"},
		{"ciphertext", "user-pii", flip(pii.Ciphertext, 17), "aad", "tag"},
		{"wrong associated data", "user-pii", pii.Ciphertext, "other", "tag"},
		{"associated data left out", "user-pii", pii.Ciphertext, "", "tag"},
		{"unknown key", "user-pii", kid(pii.Ciphertext, pii.KeyID, "key_user-pii_0000000000000000"), "aad", "key"},
		{"key of another context", "user-pii", kid(pii.Ciphertext, pii.KeyID, payment.KeyID), "aad", "key"},
		{"format 3, key of another context", "legacy", kid(legacy.Ciphertext, legacy.KeyID, payment.KeyID), "aad", "key"},
		{"another algorithm", "user-pii", testbed.Reheader(t, pii.Ciphertext, "AES-256-GCM", "AES-128-GCM"), "aad", "commitment"},
		{"an algorithm that is only read", "user-pii", testbed.Reheader(t, pii.Ciphertext, "AES-256-GCM", "AES-256-XTS"), "aad", "algorithm"},
		{"format 3, another algorithm", "legacy", testbed.Reheader(t, legacy.Ciphertext, "AES-256-GCM", "AES-128-GCM"), "aad", "algorithm"},
		{"version 5", "user-pii", testbed.Reheader(t, pii.Ciphertext, `"v":4`, `"v":5`), "aad", "frame"},
		{"salt", "user-pii", testbed.Reheader(t, pii.Ciphertext, `"salt":"`+saltOf(pii.Ciphertext), `"salt":"`+strings.Repeat("A", 43)+"="), "aad", "commitment"},
		{"format 3, nonce", "legacy", testbed.Reheader(t, legacy.Ciphertext, `"nonce":"`+fieldOf(legacy.Ciphertext, "nonce"), `"nonce":"`+strings.Repeat("A", 16)), "aad", "tag"},
		{"format 3, commitment", "legacy", testbed.Reheader(t, legacy.Ciphertext, `"kc":"`+fieldOf(legacy.Ciphertext, "kc"), `"kc":"`+strings.Repeat("A", 43)+"="), "aad", "commitment"},
		{"format 3, flag of associated data", "legacy", testbed.Reheader(t, legacy.Ciphertext, `"aad":true`, `"aad":false`), "aad", "tag"},
		{"format 3, mode", "legacy", testbed.Reheader(t, legacy.Ciphertext, `"mode":"gcm"`, `"mode":"cbc"`), "aad", "frame"},
	}
	var first string
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			out, err := w.Decrypt(c.context, c.frame, c.aad)
			var f *fault.Error
			if !errors.As(err, &f) || out.Plaintext != nil {
				t.Fatalf("got %q, %v, want no plaintext and a *fault.Error", out.Plaintext, err)
			}
			public := fmt.Sprint(f.Kind.Code(), "|", f.Detail, "|", f.Fields)
			if first == "" {
				first = public
			}
			if public != first || f.Kind != fault.DecryptFailed {
				t.Errorf("answers %q, the first answered %q", public, first)
			}
			if r := w.Audit.Last.Load(); r.Cause != c.cause || r.Result != audit.Denied || r.Code != "decrypt-failed" {
				t.Errorf("recorded %q, %s, %s; want cause %q", r.Cause, r.Result, r.Code, c.cause)
			}
		})
	}
}

func saltOf(frame []byte) string { return fieldOf(frame, "salt") }

// fieldOf returns the text of a header field.
func fieldOf(frame []byte, name string) string {
	_, rest, _ := strings.Cut(string(frame), `"`+name+`":"`)
	value, _, _ := strings.Cut(rest, `"`)
	return value
}

func TestContextMismatchNamesBothContexts(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	frame := w.MustEncrypt("user-pii", "secret", "").Ciphertext
	_, err := w.Decrypt("payment-data", frame, "")
	var f *fault.Error
	if !errors.As(err, &f) || f.Kind != fault.ContextMismatch || !strings.Contains(f.Detail, "user-pii") || !strings.Contains(f.Detail, "payment-data") {
		t.Fatalf("got %v, want context-mismatch naming user-pii and payment-data", err)
	}
}

// TestInvariant03NoPlaintextStaysWithoutRecord checks that no plaintext remains in the caller's buffer if the audit
// write fails.
func TestInvariant03NoPlaintextStaysWithoutRecord(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	frame := w.MustEncrypt("user-pii", "secret", "").Ciphertext
	dst := make([]byte, 64)
	in := &encryption.DecryptRequest{Context: "user-pii", Ciphertext: frame, Dst: dst}
	if _, err := w.Engine.Encryption.Decrypt(t.Context(), w.Call(), in); err != nil || !bytes.HasPrefix(dst, []byte("secret")) {
		t.Fatalf("the buffer does not show the plaintext: %v", err)
	}
	w.Audit.Fail.Store(true)
	if _, err := w.Engine.Encryption.Decrypt(t.Context(), w.Call(), in); !errors.Is(err, fault.AuditUnavailable) {
		t.Fatalf("Decrypt: got %v, want %v", err, fault.AuditUnavailable)
	}
	if !bytes.HasPrefix(dst, make([]byte, len("secret"))) {
		t.Errorf("the buffer holds %d bytes of an answer that was refused", len("secret"))
	}
}

// Decrypting a frame with no usable key must do as much work as decrypting with the wrong key. The test compares
// allocations because, unlike timings, they do not depend on host load.
func TestInvariant09DecoyDoesTheWork(t *testing.T) {
	w, l := testbed.NewEditedFixture(t)
	w.NewContext(w.Tenant, contexts.ContextSpec{Name: "quantum", QuantumSafe: true})
	w.App = w.NewApplication(w.Tenant, "all", "user-pii", "legacy", "quantum")
	hybrid := w.MustEncrypt("quantum", "x", "")
	pii, legacy := w.MustEncrypt("user-pii", "x", ""), w.MustEncrypt("legacy", "x", "")
	const unknown, unknown3 = "key_user-pii_0000000000000000", "key_legacy_0000000000000000"
	uncommitted := func(frame []byte) []byte {
		return testbed.Reheader(t, frame, `"kc":"`+fieldOf(frame, "kc"), `"kc":"`+strings.Repeat("A", 43)+"=")
	}
	allocations := func(context string, frame []byte, cause string) float64 {
		n := testing.AllocsPerRun(20, func() {
			out, err := w.Decrypt(context, frame, "")
			if !errors.Is(err, fault.DecryptFailed) || out.Plaintext != nil {
				t.Fatalf("%d bytes of plaintext, %v", len(out.Plaintext), err)
			}
		})
		if r := w.Audit.Last.Load(); r.Cause != cause {
			t.Errorf("recorded the cause %q, want %q", r.Cause, cause)
		}
		return n
	}
	work4 := allocations("user-pii", uncommitted(pii.Ciphertext), "commitment")
	workHybrid := allocations("quantum", uncommitted(hybrid.Ciphertext), "commitment")
	work3 := allocations("legacy", uncommitted(legacy.Ciphertext), "commitment")
	frame := func(context string) []byte {
		return testbed.Reheader(t, pii.Ciphertext, `"ctx":"user-pii","kid":"`+pii.KeyID, `"ctx":"`+context+`","kid":"`+unknown)
	}
	suspended := testbed.Edits{Version: func(v *keys.Version) { v.State = keys.Suspended }}
	decoys := w.Engine.Encryption.CountDecoys()
	tests := []struct {
		name, context string
		frame         []byte
		edits         testbed.Edits
		cause         string
		work          float64
	}{
		{"unknown key", "user-pii", frame("user-pii"), testbed.Edits{}, "key", work4},
		{"unknown key pair", "quantum", testbed.Reheader(t, hybrid.Ciphertext, hybrid.KeyID, "key_quantum_0000000000000000"), testbed.Edits{}, "key", workHybrid},
		{"unknown key, format 3", "legacy", testbed.Reheader(t, legacy.Ciphertext, legacy.KeyID, unknown3), testbed.Edits{}, "key", work3},
		{"context that the subject may not use", "user-pii", frame("closed"), testbed.Edits{}, "context", work4},
		{"key that may not process", "user-pii", pii.Ciphertext, suspended, "key-state", work4},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			l.ApplyEdits(&tt.edits, testbed.Early)
			defer l.Restore()
			// Allow a few allocations of difference for record lookups. The decryption work is much larger.
			if got := allocations(tt.context, tt.frame, tt.cause); got < tt.work-5 {
				t.Errorf("refused with %.0f allocations, a wrong key takes %.0f", got, tt.work)
			}
			if hybrid := tt.context == "quantum"; hybrid != (decoys.Swap(0) > 0) {
				t.Error("a decoy decapsulates where it should not, or none where it should")
			}
		})
	}
}
