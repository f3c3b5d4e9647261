package compliance_test

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"

	"cryptoserve/engine"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/kdf"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/material/keyuse"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/contexts"
	"cryptoserve/engine/service/encryption"
	"cryptoserve/engine/service/keyops"
	"cryptoserve/engine/service/namedkeys"
	"cryptoserve/engine/usecase"
	"cryptoserve/tools/dev/testenv"
)

// TestInvariant05FIPSGatesEveryUseCase runs every operation with every algorithm in FIPS mode "enabled". Keys and
// contexts with unapproved algorithms are created first, with FIPS disabled.
func TestInvariant05FIPSGatesEveryUseCase(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	w := testbed.New(t)
	ctx := t.Context()
	inContexts := []string{"user-pii"}
	frames := map[string][]byte{}
	for _, row := range testbed.Writable() {
		name := testbed.ContextName(row.Name, 4)
		w.NewContext(w.Tenant, contexts.ContextSpec{Name: name, Algorithm: row.Name})
		inContexts = append(inContexts, name)
	}
	w.App = w.NewApplication(w.Tenant, "all", inContexts...)
	for _, row := range testbed.Writable() {
		name := testbed.ContextName(row.Name, 4)
		frames[name] = w.MustEncrypt(name, "p", "").Ciphertext
	}
	made := map[string]algs.Row{}
	for _, row := range algs.Rows() {
		if keys.PurposeOf(row) != keys.PurposeUnknown && row.Class != algs.ClassAEAD && row.Approval != algs.Approved {
			made[w.NewKey(row.Name, keys.Host)] = row
		}
	}

	strict, err := engine.New(engine.Config{HSM: w.HSM, Store: w.Store, AuditLog: w.Audit, FIPS: algs.Enabled})
	if err != nil {
		t.Fatal(err)
	}
	defer strict.Close()
	checked := 0
	expect := func(row algs.Row, what string, err error) {
		t.Helper()
		checked++
		if refused := errors.Is(err, fault.AlgorithmNotApproved); refused != (row.Approval != algs.Approved) {
			t.Errorf("%s, %s, approval %s: got %v, want algorithm-not-approved = %t",
				row.Name, what, row.Approval, err, !refused)
		}
	}
	for _, row := range testbed.Writable() {
		name := testbed.ContextName(row.Name, 4)
		_, err := strict.Encryption.Encrypt(ctx, w.Call(), &encryption.EncryptRequest{Context: name, Plaintext: []byte("p")})
		expect(row, "encrypt", err)
		_, err = strict.Encryption.EncryptBatch(ctx, w.Call(), &encryption.BatchRequest{Context: name, Items: testbed.Items("p")})
		expect(row, "encrypt a batch", err)
		_, err = strict.Encryption.Decrypt(ctx, w.Call(), &encryption.DecryptRequest{Context: name, Ciphertext: frames[name]})
		expect(row, "decrypt", err)
		out, err := strict.Encryption.DecryptBatch(ctx, w.Call(), &encryption.BatchRequest{Context: name, Items: []encryption.BatchItem{{Data: frames[name]}}})
		if err != nil {
			t.Fatal(err)
		}
		expect(row, "decrypt a batch", out.Items[0].Err)
		_, err = strict.Encryption.Rewrap(ctx, w.Call(), &encryption.RewrapRequest{Context: name, Ciphertext: frames[name]})
		expect(row, "rewrap", err)
		_, err = strict.Encryption.DataKey(ctx, w.Call(), &encryption.DataKeyRequest{Context: name}, true)
		expect(row, "data key", err)
		var sink bytes.Buffer
		begin := func(encryption.StreamInfo) (io.Writer, error) { return &sink, nil }
		err = strict.Encryption.DecryptStream(ctx, w.Call(), &encryption.StreamRequest{Context: name, Length: -1}, bytes.NewReader(frames[name]), begin)
		expect(row, "decrypt a stream", err)
		if row.Class == algs.ClassHybrid {
			streamed := bytes.NewReader(w.EncryptStream(name, []byte("p"), ""))
			err = strict.Encryption.DecryptStream(ctx, w.Call(), &encryption.StreamRequest{Context: name, Length: -1}, streamed, begin)
			expect(row, "decrypt a hybrid stream", err)
		}
		if row.Approval != algs.Approved || row.Class == algs.ClassHybrid {
			err = strict.Encryption.EncryptStream(ctx, w.Call(), &encryption.StreamRequest{Context: name, Length: -1}, strings.NewReader("p"), begin)
			expect(row, "encrypt a stream", err)
		}
		_, err = strict.Contexts.RotateContext(ctx, strict.Admission.ApplianceCall("r", w.Tenant), name)
		expect(row, "rotate a context", err)
		_, err = strict.Contexts.CreateContext(ctx, strict.Admission.ApplianceCall("r", w.Tenant), contexts.ContextSpec{Name: name + "-new", Algorithm: row.Name})
		expect(row, "create a context", err)
		if row.Class == algs.ClassAEAD {
			_, err = strict.Encryption.Encrypt(ctx, w.Call(), &encryption.EncryptRequest{Context: "aes-256-gcm", Plaintext: []byte("p"), Algorithm: string(row.Name)})
			if row.Approval != algs.Approved {
				expect(row, "name it", err)
			}
			_, err = strict.Contexts.CreateContext(ctx, strict.Admission.ApplianceCall("r", w.Tenant), contexts.ContextSpec{Name: name + "-allowed", Allowed: []algs.Name{row.Name}})
			expect(row, "allow it", err)
		}
	}
	for _, row := range algs.Rows() {
		switch row.Class {
		case algs.ClassHash:
			_, err = strict.KeyOps.Hash(ctx, w.Call(), string(row.Name), []byte("m"), 0)
			expect(row, "hash", err)
		case algs.ClassKDF, algs.ClassPassword:
			_, err = strict.KeyOps.DeriveKey(ctx, w.Call(), string(row.Name), derivation(row))
			expect(row, "derive", err)
			if row.Class == algs.ClassPassword {
				_, err = strict.KeyOps.HashPassword(ctx, w.Call(), string(row.Name), []byte("correct horse"))
				expect(row, "hash a password", err)
			}
		case algs.ClassSignature, algs.ClassMAC, algs.ClassKEM, algs.ClassAgreement, algs.ClassPublicEncryption:
			if testbed.SlowToGenerate(row.Name) && row.Approval == algs.Approved {
				continue // same approval status as the faster variants
			}
			_, err = strict.NamedKeys.CreateKey(ctx, w.Owner(), namedkeys.KeySpec{Name: "strict-" + testbed.KeyName(row.Name, keys.Host), Context: "user-pii", Algorithm: string(row.Name)})
			expect(row, "create a key", err)
		case algs.ClassAEAD, algs.ClassHybrid, algs.ClassUnknown:
		}
	}
	for name, row := range made {
		expect(row, "rotate a key", testbed.Second(strict.NamedKeys.RotateKey(ctx, w.Owner(), name)))
		switch keys.PurposeOf(row) {
		case keys.PurposeSign:
			expect(row, "sign", testbed.Second(strict.KeyOps.Sign(ctx, w.Call(), &keyops.SignRequest{Key: name})))
			expect(row, "verify", testbed.Second(strict.KeyOps.Verify(ctx, w.Call(), &keyops.VerifyRequest{SignRequest: keyops.SignRequest{Key: name}})))
		case keys.PurposeMAC:
			expect(row, "mac", testbed.Second(strict.KeyOps.MAC(ctx, w.Call(), &keyops.MACRequest{Key: name})))
			expect(row, "mac a batch", testbed.Second(strict.KeyOps.MACBatch(ctx, w.Call(), &keyops.MACBatchRequest{Key: name, Items: testbed.Items("p")})))
			expect(row, "verify a mac", testbed.Second(strict.KeyOps.VerifyMAC(ctx, w.Call(), &keyops.MACVerifyRequest{MACRequest: keyops.MACRequest{Key: name}})))
		case keys.PurposeKEM:
			expect(row, "encapsulate", testbed.Second(strict.KeyOps.Encapsulate(ctx, w.Call(), name)))
			expect(row, "decapsulate", testbed.Second(strict.KeyOps.Decapsulate(ctx, w.Call(), keyuse.VersionRef{Key: name}, nil)))
		case keys.PurposeAgree:
			expect(row, "agree", testbed.Second(strict.KeyOps.Agree(ctx, w.Call(), &keyops.AgreeRequest{VersionRef: keyuse.VersionRef{Key: name}})))
		case keys.PurposeUnknown:
			t.Errorf("%s has a key without a purpose", row.Name)
		case keys.PurposeEncrypt:
			expect(row, "encrypt to a key", testbed.Second(strict.KeyOps.KeyEncrypt(ctx, w.Call(), &keyops.KeyEncryptRequest{Key: name})))
			expect(row, "decrypt with a key", testbed.Second(strict.KeyOps.KeyDecrypt(ctx, w.Call(), &keyops.KeyDecryptRequest{Key: name})))
		}
	}
	for _, encoded := range []string{
		"$argon2id$v=19$m=65536,t=3,p=4$Jk7CO1qKJKixM6pru8TPVg$+hefRl9MxOcRB/9g/yH1LjXJv5xuisBpmakyXUuMzzM",
		"$2b$12$abcdefghijklmnopqrstuu5LoxGAuKi5bZ6zlF5kAq9CqC1i6q1Ue",
	} {
		if _, err := strict.KeyOps.VerifyPassword(ctx, w.Call(), encoded, []byte("p")); !errors.Is(err, fault.AlgorithmNotApproved) {
			t.Errorf("verify %.9s: got %v, want %v", encoded, err, fault.AlgorithmNotApproved)
		}
	}
	if out, err := strict.KeyOps.HashPassword(ctx, w.Call(), "", []byte("correct horse")); err != nil || out.Algorithm != "PBKDF2-SHA256" {
		t.Errorf("the default for passwords: %+v, %v", out, err)
	}
	t.Logf("%d combinations of use case and algorithm", checked)
}

// derivation returns valid, FIPS-approved KDF parameters with a low cost.
func derivation(row algs.Row) *kdf.Params {
	p := &kdf.Params{Secret: make([]byte, 32), OutputBytes: 32}
	switch {
	case row.Class == algs.ClassPassword:
		p.Salt = make([]byte, 16)
		switch row.Name {
		case algs.Argon2id:
			p.Cost = kdf.Cost{MemoryKiB: 8 << 10, Time: 1, Parallelism: 1}
		case algs.Scrypt:
			p.Cost = kdf.Cost{N: kdf.MinN, R: 8, P: 1}
		default:
			p.Cost = kdf.Cost{Iterations: kdf.MinIterations}
		}
	case strings.HasPrefix(string(row.Name), "KBKDF"):
		p.Label = []byte("label")
	}
	return p
}

// FIPS mode "preferred" rejects nothing, defaults to approved algorithms, and returns warnings.
func TestPreferredWarnsAndChooses(t *testing.T) {
	testenv.HeavyUnderRace(t)
	t.Parallel()
	w := testbed.New(t, func(c *engine.Config) { c.FIPS = algs.Preferred })
	ctx := t.Context()
	w.NewContext(w.Tenant, contexts.ContextSpec{Name: "chacha", Algorithm: algs.ChaCha20Poly1305, Allowed: []algs.Name{algs.AES256GCMSIV}})
	w.NewContext(w.Tenant, contexts.ContextSpec{Name: "quantum", QuantumSafe: true})
	w.App = w.NewApplication(w.Tenant, "all", "chacha", "quantum", "user-pii")
	for _, c := range []struct {
		context, algorithm, usage, want string
		warned                          bool
	}{
		{"chacha", "", "", "AES-256-GCM", true},
		{"chacha", "ChaCha20-Poly1305", "", "ChaCha20-Poly1305", true},
		{"chacha", "AES-256-GCM-SIV", "", "AES-256-GCM-SIV", true},
		{"chacha", "", "in_use", "AES-256-GCM", true},
		{"quantum", "", "", "P256MLKEM768+AES-256-GCM", false},
		{"user-pii", "", "", "AES-256-GCM", false},
	} {
		out, err := w.Engine.Encryption.Encrypt(ctx, w.Call(), &encryption.EncryptRequest{
			Context: c.context, Plaintext: []byte("p"), Algorithm: c.algorithm, Usage: c.usage,
		})
		if err != nil || out.Algorithm != c.want || (len(out.Warnings) > 0) != c.warned {
			t.Errorf("%+v: got %s, warnings %q, %v, want %s, warned = %t",
				c, out.Algorithm, out.Warnings, err, c.want, c.warned)
		}
		if got, err := w.Decrypt(c.context, out.Ciphertext, ""); err != nil || string(got.Plaintext) != "p" {
			t.Errorf("%+v: Decrypt: got %q, %v, want p", c, got.Plaintext, err)
		}
	}
	if out, err := w.Engine.KeyOps.Hash(ctx, w.Call(), "BLAKE2b-512", []byte("m"), 0); err != nil || len(out.Warnings) != 1 {
		t.Errorf("BLAKE2b: %+v, %v", out, err)
	}
	if out, err := w.Engine.KeyOps.HashPassword(ctx, w.Call(), "", []byte("correct horse")); err != nil || out.Algorithm != "PBKDF2-SHA256" || len(out.Warnings) != 0 {
		t.Errorf("HashPassword: got %+v, %v, want PBKDF2-SHA256 without warnings", out, err)
	}
}

func TestAlgorithmsAndFIPSStatus(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	list, err := w.Engine.Compliance.Algorithms(t.Context(), w.Call())
	if err != nil || len(list) != len(algs.Rows()) {
		t.Fatalf("Algorithms: got %d rows, %v, want %d", len(list), err, len(algs.Rows()))
	}
	for _, info := range list {
		if info.Protect == info.Row.ReadOnly || !info.Process {
			t.Errorf("got algorithm %+v, want Process, and Protect = %t", info, !info.Row.ReadOnly)
		}
	}
	status, err := w.Engine.Compliance.FIPS(t.Context(), w.Owner())
	if err != nil || status.Policy.Mode != algs.Disabled || status.Total != len(list) || status.Approved == 0 || len(status.Outside) == 0 {
		t.Fatalf("FIPS: got %+v, %v, want mode disabled, Total = %d, and Approved and Outside set",
			status, err, len(list))
	}
	if status.Module.Version == "latest" && status.Module.Validated() {
		t.Error("the source of the toolchain is said to be validated")
	}
	if _, err := w.Engine.Compliance.FIPS(t.Context(), &usecase.Call{}); !errors.Is(err, fault.Unauthenticated) {
		t.Errorf("FIPS without a caller: got %v, want %v", err, fault.Unauthenticated)
	}
}

// Operations that use no stored key are available to all applications, and only to applications.
func TestKeylessOperations(t *testing.T) {
	testenv.Sequential(t)
	t.Parallel()
	w := testbed.New(t)
	ctx := t.Context()
	if out, err := w.Engine.KeyOps.Hash(ctx, w.Call(), "", []byte("abc"), 0); err != nil || out.Algorithm != "SHA-256" || out.Value[0] != 0xba {
		t.Fatalf("Hash: got %+v, %v, want the SHA-256 digest of abc", out, err)
	}
	if _, err := w.Engine.KeyOps.Hash(ctx, w.Call(), "MD5", nil, 0); !errors.Is(err, fault.Malformed) {
		t.Errorf("MD5: got %v, want %v", err, fault.Malformed)
	}
	if _, err := w.Engine.KeyOps.Hash(ctx, w.Owner(), "", nil, 0); !errors.Is(err, fault.Forbidden) {
		t.Errorf("a user: %v", err)
	}
	stored, err := w.Engine.KeyOps.HashPassword(ctx, w.Call(), "PBKDF2-SHA512", []byte("correct horse"))
	if err != nil {
		t.Fatal(err)
	}
	for pass, want := range map[string]bool{"correct horse": true, "wrong": false} {
		got, err := w.Engine.KeyOps.VerifyPassword(ctx, w.Call(), stored.Hash, []byte(pass))
		if err != nil || got.Valid != want {
			t.Errorf("VerifyPassword(%q): got %+v, %v, want Valid = %t", pass, got, err, want)
		}
		if cause := w.Audit.Last.Load().Cause; (cause == "invalid") == want {
			t.Errorf("%s is recorded with the cause %q", pass, cause)
		}
	}
	if _, err := w.Engine.KeyOps.VerifyPassword(ctx, w.Call(), "$x$", []byte("p")); !errors.Is(err, fault.Malformed) {
		t.Errorf("no stored string: %v", err)
	}
	if _, err := w.Engine.KeyOps.DeriveKey(ctx, w.Call(), "PBKDF2-SHA256", &kdf.Params{
		Secret: []byte("p"), Salt: make([]byte, 16), OutputBytes: 32, Cost: kdf.Cost{Iterations: 1 << 40},
	}); !errors.Is(err, fault.Malformed) {
		t.Errorf("a cost that would hang the node: %v", err)
	}
}
