package encryption_test

import (
	"bytes"
	"errors"
	"testing"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/service/contexts"
	"cryptoserve/engine/service/encryption"
	"cryptoserve/engine/service/policies"
)

func TestHybridStreams(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	plaintext := testbed.Pattern(140_000)
	for _, row := range testbed.Writable() {
		if row.Class != algs.ClassHybrid {
			continue
		}
		name := testbed.ContextName(row.Name, 4)
		w.NewContext(w.Tenant, contexts.ContextSpec{Name: name, Algorithm: row.Name})
		w.App = w.NewApplication(w.Tenant, name, name)
		empty, frame := w.EncryptStream(name, nil, "aad"), w.EncryptStream(name, plaintext, "aad")
		if r := w.Audit.Last.Load(); r.Algorithm != string(row.Name) || r.Out != len(frame) {
			t.Errorf("%s: got audit record %+v, want %s and %d bytes out", name, r, row.Name, len(frame))
		}
		w.Rotate(name)
		in := encryption.StreamRequest{Context: name, AssociatedData: []byte("aad")}
		if got, _, err := w.DecryptStream(&in, empty); err != nil || len(got) != 0 {
			t.Errorf("%s: empty stream: %d bytes, %v", name, len(got), err)
		}
		got, info, err := w.DecryptStream(&in, frame)
		if err != nil || !bytes.Equal(got, plaintext) || !info.Rewrap || info.Algorithm != string(row.Name) {
			t.Errorf("%s: got %+v, %v, want the plaintext, Rewrap set and %s", name, info, err, row.Name)
		}
		part := in
		part.Range = &encryption.ByteRange{From: 65_000, To: 132_000}
		got, info, err = w.DecryptStream(&part, frame)
		if err != nil || !bytes.Equal(got, plaintext[65_000:132_000]) || info.Total != int64(len(plaintext)) {
			t.Errorf("%s: got %+v, %v, want bytes 65000 to 132000 of %d", name, info, err, len(plaintext))
		}
		const inKEMCiphertext = 600
		modified := bytes.Clone(frame)
		modified[inKEMCiphertext] ^= 1
		for what, damaged := range map[string][]byte{
			"truncated KEM ciphertext": frame[:inKEMCiphertext],
			"modified KEM ciphertext":  modified,
			"wrong KEM length":         testbed.Reheader(t, frame, `"kem_ct_len":1`, `"kem_ct_len":2`),
			"unknown key":              testbed.Reheader(t, frame, `"kid":"key_`, `"kid":"kex_`),
			"truncated segment":        frame[:len(frame)-1],
		} {
			if _, _, err := w.DecryptStream(&in, damaged); !errors.Is(err, fault.DecryptFailed) {
				t.Errorf("%s: %s: got %v, want %v", name, what, err, fault.DecryptFailed)
			}
		}
		if _, _, err := w.DecryptStream(&encryption.StreamRequest{Context: name}, frame); !errors.Is(err, fault.DecryptFailed) {
			t.Errorf("%s: wrong associated data: %v", name, err)
		}
	}
}

func TestEveryBuiltInContextStreams(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	tenant := w.NewTenant("second")
	var names []string
	for _, spec := range contexts.DefaultContexts() {
		w.NewContext(tenant, spec)
		names = append(names, spec.Name)
	}
	w.App = w.NewApplication(tenant, "files", names...)
	for _, name := range names {
		var out bytes.Buffer
		in := encryption.StreamRequest{Context: name, Length: -1}
		err := w.Engine.Encryption.EncryptStream(t.Context(), w.Call(), &in, bytes.NewReader(testbed.Pattern(9)),
			testbed.BeginInto(&out, new(encryption.StreamInfo)))
		if err != nil {
			t.Errorf("%s: encrypt: got %v, want no error", name, err)
		} else if got, _, err := w.DecryptStream(&in, out.Bytes()); err != nil || !bytes.Equal(got, testbed.Pattern(9)) {
			t.Errorf("%s: decrypt: got %x, %v, want %x", name, got, err, testbed.Pattern(9))
		}
	}
}

// A context with a shorter AES-GCM key streams with AES-256-GCM, unless its algorithm policy or a rule forbids that.
func TestStreamAlgorithmSubstitution(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	w.NewContext(w.Tenant, contexts.ContextSpec{Name: "short", Algorithm: algs.AES128GCM})
	w.NewContext(w.Tenant, contexts.ContextSpec{Name: "siv", Algorithm: algs.AES256GCMSIV})
	w.App = w.NewApplication(w.Tenant, "files", "short", "siv")
	var info encryption.StreamInfo
	encrypt := func(context string) error {
		in := &encryption.StreamRequest{Context: context, Length: -1}
		return w.Engine.Encryption.EncryptStream(t.Context(), w.Call(), in, bytes.NewReader(nil), testbed.BeginInto(new(bytes.Buffer), &info))
	}
	if err := encrypt("short"); err != nil || info.Algorithm != string(algs.AES256GCM) || len(info.Warnings) != 1 {
		t.Errorf("AES-128-GCM: %+v, %v", info, err)
	}
	if err := encrypt("siv"); !errors.Is(err, fault.AlgorithmDisallowed) { // GCM does not resist nonce misuse
		t.Errorf("AES-256-GCM-SIV: %v", err)
	}
	w.PutPolicy(policies.PolicySpec{Name: "pinned", Expression: `algorithm.name == "AES-128-GCM"`})
	w.Check(testbed.Second(w.Engine.Encryption.Encrypt(t.Context(), w.Call(), &encryption.EncryptRequest{Context: "short"})))
	if err := encrypt("short"); !errors.Is(err, fault.Forbidden) {
		t.Errorf("with a rule that requires the context's algorithm: %v", err)
	}
}
