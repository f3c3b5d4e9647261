package engine_test

import (
	"bytes"
	"errors"
	"testing"

	"cryptoserve/engine"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
)

func TestHybridStreams(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	plaintext := pattern(140_000)
	for _, row := range writable() {
		if row.Class != algs.ClassHybrid {
			continue
		}
		name := contextName(row.Name, 4)
		w.newContext(w.tenant, engine.ContextSpec{Name: name, Algorithm: row.Name})
		w.app = w.newApplication(w.tenant, name, name)
		empty, frame := w.encryptStream(name, nil, "aad"), w.encryptStream(name, plaintext, "aad")
		if r := w.audit.last.Load(); r.Algorithm != string(row.Name) || r.Out != len(frame) {
			t.Errorf("%s: recorded %+v", name, r)
		}
		w.rotate(name)
		in := engine.StreamRequest{Context: name, AssociatedData: []byte("aad")}
		if got, _, err := w.decryptStream(&in, empty); err != nil || len(got) != 0 {
			t.Errorf("%s: empty stream: %d bytes, %v", name, len(got), err)
		}
		got, info, err := w.decryptStream(&in, frame)
		if err != nil || !bytes.Equal(got, plaintext) || !info.Rewrap || info.Algorithm != string(row.Name) {
			t.Errorf("%s: %+v, %v", name, info, err)
		}
		part := in
		part.Range = &engine.ByteRange{From: 65_000, To: 132_000}
		got, info, err = w.decryptStream(&part, frame)
		if err != nil || !bytes.Equal(got, plaintext[65_000:132_000]) || info.Total != int64(len(plaintext)) {
			t.Errorf("%s: range: %+v, %v", name, info, err)
		}
		const inKEMCiphertext = 600
		modified := bytes.Clone(frame)
		modified[inKEMCiphertext] ^= 1
		for what, damaged := range map[string][]byte{
			"truncated KEM ciphertext": frame[:inKEMCiphertext],
			"modified KEM ciphertext":  modified,
			"wrong KEM length":         reheader(t, frame, `"kem_ct_len":1`, `"kem_ct_len":2`),
			"unknown key":              reheader(t, frame, `"kid":"key_`, `"kid":"kex_`),
			"truncated segment":        frame[:len(frame)-1],
		} {
			if _, _, err := w.decryptStream(&in, damaged); !errors.Is(err, fault.DecryptFailed) {
				t.Errorf("%s: %s: %v", name, what, err)
			}
		}
		if _, _, err := w.decryptStream(&engine.StreamRequest{Context: name}, frame); !errors.Is(err, fault.DecryptFailed) {
			t.Errorf("%s: wrong associated data: %v", name, err)
		}
	}
}

func TestEveryBuiltInContextStreams(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	tenant := w.newTenant("second")
	var names []string
	for _, spec := range engine.DefaultContexts() {
		w.newContext(tenant, spec)
		names = append(names, spec.Name)
	}
	w.app = w.newApplication(tenant, "files", names...)
	for _, name := range names {
		var out bytes.Buffer
		in := engine.StreamRequest{Context: name, Length: -1}
		err := w.engine.EncryptStream(t.Context(), w.call(), &in, bytes.NewReader(pattern(9)),
			beginInto(&out, new(engine.StreamInfo)))
		if err != nil {
			t.Errorf("%s: %v", name, err)
		} else if got, _, err := w.decryptStream(&in, out.Bytes()); err != nil || !bytes.Equal(got, pattern(9)) {
			t.Errorf("%s: decrypt: %v", name, err)
		}
	}
}

// A context with a shorter AES-GCM key streams with AES-256-GCM, unless its algorithm policy or a rule forbids that.
func TestStreamAlgorithmSubstitution(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	w.newContext(w.tenant, engine.ContextSpec{Name: "short", Algorithm: algs.AES128GCM})
	w.newContext(w.tenant, engine.ContextSpec{Name: "siv", Algorithm: algs.AES256GCMSIV})
	w.app = w.newApplication(w.tenant, "files", "short", "siv")
	var info engine.StreamInfo
	encrypt := func(context string) error {
		in := &engine.StreamRequest{Context: context, Length: -1}
		return w.engine.EncryptStream(t.Context(), w.call(), in, bytes.NewReader(nil), beginInto(new(bytes.Buffer), &info))
	}
	if err := encrypt("short"); err != nil || info.Algorithm != string(algs.AES256GCM) || len(info.Warnings) != 1 {
		t.Errorf("AES-128-GCM: %+v, %v", info, err)
	}
	if err := encrypt("siv"); !errors.Is(err, fault.AlgorithmDisallowed) { // GCM does not resist nonce misuse
		t.Errorf("AES-256-GCM-SIV: %v", err)
	}
	w.putPolicy(engine.PolicySpec{Name: "pinned", Expression: `algorithm.name == "AES-128-GCM"`})
	w.check(second(w.engine.Encrypt(t.Context(), w.call(), &engine.EncryptRequest{Context: "short"})))
	if err := encrypt("short"); !errors.Is(err, fault.Forbidden) {
		t.Errorf("with a rule that requires the context's algorithm: %v", err)
	}
}

// Nodes of earlier versions cannot decrypt a hybrid stream, so none is written while they may be in the cluster.
func TestHybridStreamsRequireVersion4(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	w.newContext(w.tenant, engine.ContextSpec{Name: "quantum", QuantumSafe: true})
	w.app = w.newApplication(w.tenant, "files", "quantum", "user-pii")
	earlier, err := engine.New(engine.Config{HSM: w.hsm, Store: version3Store{w.store}, Audit: w.audit})
	w.check(err)
	defer earlier.Close()
	for context, want := range map[string]fault.Kind{"quantum": fault.AlgorithmDisallowed, "user-pii": fault.Unknown} {
		in := &engine.StreamRequest{Context: context, Length: -1}
		begin := beginInto(new(bytes.Buffer), new(engine.StreamInfo))
		if err := earlier.EncryptStream(t.Context(), w.call(), in, bytes.NewReader(nil), begin); fault.Of(err) != want {
			t.Errorf("%s: %v", context, err)
		}
	}
}
