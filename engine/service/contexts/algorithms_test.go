package contexts_test

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/contexts"
	"cryptoserve/engine/service/encryption"
	"cryptoserve/tools/dev/testenv"
)

// TestEveryContextAlgorithm encrypts and decrypts in a context of each algorithm and format, before and after a rotation.
func TestEveryContextAlgorithm(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	w := testbed.New(t)
	var names []string
	for _, row := range testbed.Writable() {
		for _, format := range []uint8{3, 4} {
			if format == 3 && (row.Class == algs.ClassHybrid || row.Name == algs.AES256GCMSIV || row.Since != 0) {
				continue // unsupported combination
			}
			name := testbed.ContextName(row.Name, format)
			w.NewContext(w.Tenant, contexts.ContextSpec{Name: name, Algorithm: row.Name, Format: format})
			names = append(names, name)
		}
	}
	w.App = w.NewApplication(w.Tenant, "all", names...)
	for _, name := range names {
		t.Run(name, func(t *testing.T) {
			aad := "associated"
			if strings.HasSuffix(name, "-v3") && (strings.Contains(name, "cbc") || strings.Contains(name, "ctr")) {
				if _, err := w.Encrypt(name, "plaintext", aad); !errors.Is(err, fault.Malformed) {
					t.Fatalf("associated data that would not be authenticated: %v", err)
				}
				aad = ""
			}
			var frames [][]byte
			for range 2 {
				for _, n := range []int{0, 1, 31, 4096} {
					plaintext := strings.Repeat("x", n)
					out := w.MustEncrypt(name, plaintext, aad)
					got, err := w.Decrypt(name, out.Ciphertext, aad)
					if err != nil || string(got.Plaintext) != plaintext || got.Rewrap {
						t.Fatalf("%d bytes: %v, rewrap %v", n, err, got.Rewrap)
					}
					frames = append(frames, out.Ciphertext)
				}
				w.Rotate(name)
			}
			for _, f := range frames {
				got, err := w.Decrypt(name, f, aad)
				if err != nil || !got.Rewrap {
					t.Fatalf("after a rotation: %v, rewrap %v", err, got.Rewrap)
				}
				damaged := bytes.Clone(f)
				damaged[len(damaged)-1] ^= 1
				if _, err := w.Decrypt(name, damaged, aad); !errors.Is(err, fault.DecryptFailed) {
					t.Fatalf("a damaged frame: %v", err)
				}
			}
		})
	}
}

// A request can override the algorithm only if the context's policy allows it.
func TestAlgorithmOfARequest(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	w.NewContext(w.Tenant, contexts.ContextSpec{Name: "free", Enforcement: entity.EnforceNone})
	w.NewContext(w.Tenant, contexts.ContextSpec{Name: "warned", Enforcement: entity.EnforceWarn, Allowed: []algs.Name{algs.AES256CCM}})
	w.NewContext(w.Tenant, contexts.ContextSpec{Name: "strict", Allowed: []algs.Name{algs.AES256CCM, algs.AES256GCMSIV}})
	w.NewContext(w.Tenant, contexts.ContextSpec{Name: "quantum", QuantumSafe: true})
	w.App = w.NewApplication(w.Tenant, "all", "free", "warned", "strict", "quantum", "legacy")
	tests := []struct {
		context, algorithm, usage string
		want                      string // algorithm
		warned                    bool
		fails                     fault.Kind
	}{
		{"free", "", "", "AES-256-GCM", false, 0},
		{"free", "ChaCha20-Poly1305", "", "ChaCha20-Poly1305", false, 0},
		{"free", "AES-128-GCM", "", "AES-128-GCM", false, 0},
		{"free", "", "in_use", "AES-256-GCM-SIV", false, 0},
		{"free", "", "in_transit", "AES-256-GCM", false, 0},
		{"free", "", "streaming", "AES-256-GCM", false, 0},
		{"free", "", "at_rest", "AES-256-GCM", false, 0},
		{"free", "AES-256-CCM", "in_use", "AES-256-CCM", false, 0},
		{"free", "", "floppy", "", false, fault.Malformed},
		{"free", "AES-256-XTS", "", "", false, fault.Malformed},
		{"free", "DES", "", "", false, fault.Malformed},
		{"free", "SHA-256", "", "", false, fault.Malformed},
		{"free", "AES-256-GCM+ML-KEM-768", "", "", false, fault.AlgorithmDisallowed},
		{"warned", "AES-256-CCM", "", "AES-256-CCM", false, 0},
		{"warned", "AES-128-GCM", "", "AES-128-GCM", true, 0},
		{"strict", "AES-256-CCM", "", "AES-256-CCM", false, 0},
		{"strict", "AES-256-GCM", "", "AES-256-GCM", false, 0},
		{"strict", "AES-128-GCM", "", "", false, fault.AlgorithmDisallowed},
		{"strict", "", "in_use", "AES-256-GCM-SIV", false, 0},
		{"quantum", "", "", "P256MLKEM768+AES-256-GCM", false, 0},
		{"quantum", "", "in_use", "P256MLKEM768+AES-256-GCM", false, 0},
		{"quantum", "AES-256-GCM", "", "", false, fault.AlgorithmDisallowed},
		{"legacy", "AES-256-GCM", "in_use", "AES-256-GCM", false, 0},
		{"legacy", "", "in_use", "AES-256-GCM", false, 0},
		{"legacy", "AES-256-CCM", "", "", false, fault.AlgorithmDisallowed},
	}
	for _, tt := range tests {
		t.Run(tt.context+" "+tt.algorithm+" "+tt.usage, func(t *testing.T) {
			out, err := w.Engine.Encryption.Encrypt(t.Context(), w.Call(), &encryption.EncryptRequest{
				Context: tt.context, Plaintext: []byte("p"), Algorithm: tt.algorithm, Usage: tt.usage,
			})
			if tt.fails != 0 {
				if !errors.Is(err, tt.fails) {
					t.Fatalf("%v, want %s", err, tt.fails)
				}
				return
			}
			if err != nil || out.Algorithm != tt.want || (len(out.Warnings) > 0) != tt.warned {
				t.Fatalf("got %s, warnings %q, %v, want %s, warned = %t",
					out.Algorithm, out.Warnings, err, tt.want, tt.warned)
			}
			if got, err := w.Decrypt(tt.context, out.Ciphertext, ""); err != nil || string(got.Plaintext) != "p" {
				t.Fatalf("Decrypt: got %q, %v, want p", got.Plaintext, err)
			}
		})
	}
	// The caller is informed when the usage hint is not allowed.
	w.NewContext(w.Tenant, contexts.ContextSpec{Name: "own-only"})
	w.App = w.NewApplication(w.Tenant, "own", "own-only")
	out, err := w.Engine.Encryption.Encrypt(t.Context(), w.Call(), &encryption.EncryptRequest{Context: "own-only", Plaintext: []byte("p"), Usage: "in_use"})
	if err != nil || out.Algorithm != "AES-256-GCM" || len(out.Warnings) != 1 {
		t.Fatalf("Encrypt: got %+v, %v, want AES-256-GCM with 1 warning", out, err)
	}
}

// CCM limits the plaintext to 64 KiB.
func TestTooLongForTheAlgorithm(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	w.NewContext(w.Tenant, contexts.ContextSpec{Name: "ccm", Algorithm: algs.AES256CCM})
	w.App = w.NewApplication(w.Tenant, "all", "ccm")
	w.MustEncrypt("ccm", strings.Repeat("x", 64<<10), "")
	if _, err := w.Encrypt("ccm", strings.Repeat("x", 64<<10+1), ""); !errors.Is(err, fault.TooLarge) {
		t.Fatalf("CCM plaintext over 64 KiB: got %v, want %v", err, fault.TooLarge)
	}
}

func TestInvalidContextsAreRejected(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	for name, c := range map[string]struct {
		spec contexts.ContextSpec
		want fault.Kind
	}{
		"unknown algorithm":  {contexts.ContextSpec{Algorithm: "DES"}, fault.Malformed},
		"read only":          {contexts.ContextSpec{Algorithm: algs.AES256XTS}, fault.Malformed},
		"hybrid in format 3": {contexts.ContextSpec{Algorithm: algs.AES256GCMMLKEM768, Format: 3}, fault.Malformed},
		"weaker than asked":  {contexts.ContextSpec{Algorithm: algs.AES128GCM, MinimumBits: 256}, fault.AlgorithmDisallowed},
		"not quantum-safe":   {contexts.ContextSpec{Algorithm: algs.AES128GCM, QuantumSafe: true}, fault.AlgorithmDisallowed},
	} {
		t.Run(name, func(t *testing.T) {
			c.spec.Name = "new"
			if _, err := w.Engine.Contexts.CreateContext(t.Context(), w.Appliance(w.Tenant), c.spec); !errors.Is(err, c.want) {
				t.Fatalf("%v, want %s", err, c.want)
			}
		})
	}
}

func TestShortAESKeysNeedFormat4(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	spec := contexts.ContextSpec{Name: "short", Algorithm: algs.AES128CBC, Format: 3}

	_, err := w.Engine.Contexts.CreateContext(t.Context(), w.Owner(), spec)
	if !errors.Is(err, fault.Malformed) {
		t.Errorf("got %v, want malformed", err)
	}
}
