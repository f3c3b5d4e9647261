package transit_test

import (
	"bytes"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"io"
	"strings"
	"testing"

	"cryptoserve/engine"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/format/envelope"
	"cryptoserve/engine/format/transitcipher"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/encryption"
	"cryptoserve/engine/service/namedkeys"
	"cryptoserve/engine/service/policies"
	"cryptoserve/engine/service/transit"
	"cryptoserve/tools/dev/testenv"
)

func newTransitDataFixture(t testing.TB, options ...testbed.Option) *testbed.Fixture {
	t.Helper()
	w := testbed.New(t, options...)
	w.App = w.NewTransitUser()
	return w
}

// TestTransitDataRoundTrip uses every kind of key that encrypts, before and after a rotation.
func TestTransitDataRoundTrip(t *testing.T) {
	t.Parallel()
	w := newTransitDataFixture(t)
	ctx, e := t.Context(), w.Engine
	short := testbed.KnownSecret(1)
	short.Key = short.Key[:16]
	w.StoreTransitKey("t-aes", testbed.PlainAES, testbed.KnownSecret(1))
	w.StoreTransitKey("t-128", entity.TransitKey{Type: entity.TransitAES128, Derived: true}, short)
	w.StoreTransitKey("t-chacha", entity.TransitKey{Type: entity.TransitChaCha20}, testbed.KnownSecret(1))
	hpke, inHSM := w.NewKey(algs.HPKEP256AES256GCM, keys.Host), w.NewKey(algs.AES256GCM, keys.HSM)
	for name, format := range map[string]int{"t-aes": 5, "t-128": 5, "t-chacha": 5, "user-pii": 4, "legacy": 3, hpke: 0, inHSM: 0} {
		old := w.TransitSealed(transit.Request{Key: name, Context: []byte("c"), AssociatedData: []byte("a")})
		r := w.Audit.Last.Load()
		if !bytes.HasPrefix(old.Data, []byte("vault:v1:")) || r.Format != format || r.KeyID == "" ||
			(r.Action == "crypto.key-encrypt" && r.Context == "user-pii" && r.Resource == name) != (format == 0) {
			t.Errorf("%s: got %s, %+v, want a vault:v1 ciphertext and an audit record for format %v",
				name, old.Data, r, format)
		}
		if format == 0 {
			w.Check(testbed.Second(e.NamedKeys.RotateKey(ctx, w.Owner(), name)))
		} else {
			w.Rotate(name)
		}
		rewrapped, err := e.Transit.Rewrap(ctx, w.Call(), &old)
		w.Check(err)
		key, wrapped, err := e.Transit.DataKey(ctx, w.Call(), &old, 128, true)
		if err != nil || len(key) != 16 || rewrapped.Version != 2 || !bytes.HasPrefix(wrapped.Data, []byte("vault:v2:")) {
			t.Fatalf("%s: got a %d-byte key, %+v, %+v, %v, want 16 bytes and version 2 for both",
				name, len(key), rewrapped, wrapped, err)
		}
		for text, want := range map[string]string{string(old.Data): "p", string(rewrapped.Data): "p", string(wrapped.Data): string(key)} {
			old.Data = []byte(text)
			if out, err := w.TransitDecrypt(old); err != nil || string(out.Data) != want {
				t.Errorf("%s: decrypted %q, %v", name, out.Data, err)
			}
		}
		if _, err := w.TransitEncrypt(transit.Request{Key: name, Context: old.Context, Version: 1}); (err == nil) != (format == 5) {
			t.Errorf("%s with an older version: %v", name, err)
		}
	}
	for _, bits := range []int{-8, 7, 192, 257} {
		if _, _, err := e.Transit.DataKey(ctx, w.Call(), &transit.Request{Key: "t-aes"}, bits, true); !errors.Is(err, fault.Malformed) {
			t.Errorf("data key of %d bits: %v", bits, err)
		}
	}
}

func TestTransitDecryptFailuresAreEqual(t *testing.T) {
	t.Parallel()
	w := newTransitDataFixture(t)
	w.StoreTransitKey("t-aes", testbed.DerivedAES, testbed.KnownSecret(1), testbed.KnownSecret(2), testbed.KnownSecret(3))
	w.Check(testbed.Second(w.Engine.KeyVersions.SetContextMinimum(t.Context(), w.Owner(), "t-aes", 2)))
	params, context := transitcipher.Params{Algorithm: algs.AES256GCM, Derived: true}, []byte("c")
	text := func(label uint32, key byte) []byte {
		body, err := params.Seal(nil, testbed.KnownSecret(key).Key, context, []byte("p"), nil)
		w.Check(err)
		return transitcipher.Standard.Append(nil, label, body)
	}
	if out, err := w.TransitDecrypt(transit.Request{Key: "t-aes", Data: text(2, 2), Context: context}); err != nil || string(out.Data) != "p" {
		t.Fatalf("a ciphertext from elsewhere: %q, %v", out.Data, err)
	}
	if _, err := w.TransitDecrypt(transit.Request{Key: "t-aes", Data: text(2, 2)}); !errors.Is(err, fault.Malformed) {
		t.Errorf("without a derivation context: %v", err)
	}
	frame := w.MustEncrypt("user-pii", "p", "").Ciphertext
	w.Rotate("user-pii")
	for what, in := range map[string]transit.Request{
		"no prefix":                {Key: "t-aes", Context: context, Data: text(3, 3)[9:]},
		"empty body":               {Key: "t-aes", Context: context, Data: []byte("vault:v3:")},
		"below the minimum":        {Key: "t-aes", Context: context, Data: text(1, 1)},
		"unknown version":          {Key: "t-aes", Context: context, Data: text(4, 3)},
		"another version":          {Key: "t-aes", Context: context, Data: text(2, 3)},
		"another context":          {Key: "t-aes", Context: []byte("d"), Data: text(3, 3)},
		"other associated data":    {Key: "t-aes", Context: context, Data: text(3, 3), AssociatedData: []byte("a")},
		"frame for a transit key":  {Key: "t-aes", Context: context, Data: transitcipher.Standard.Append(nil, 3, frame)},
		"frame of another version": {Key: "user-pii", Data: transitcipher.Standard.Append(nil, 2, frame)},
		"frame of another context": {Key: "payment-data", Data: transitcipher.Standard.Append(nil, 1, frame)},
		"named key":                {Key: w.NewKey(algs.HPKEP256AES256GCM, keys.Host), Data: text(1, 1)},
	} {
		out, err := w.TransitDecrypt(in)
		if f, ok := errors.AsType[*fault.Error](err); !ok || f.Kind != fault.DecryptFailed || f.Detail != "decryption failed" ||
			f.Fields != nil || out.Data != nil {
			t.Errorf("%s: got %q, %v, want no data and the uniform DecryptFailed error", what, out.Data, err)
		}
	}
}

// A key in the transit format must not serve a native format, not even for a frame that was built with the right key.
func TestNativeOperationsRejectTransitFormat(t *testing.T) {
	t.Parallel()
	w := newTransitDataFixture(t)
	ctx, e := t.Context(), w.Engine
	w.StoreTransitKey("t-aes", testbed.PlainAES, testbed.KnownSecret(1))
	for what, err := range map[string]error{
		"encrypt":  testbed.Second(w.Encrypt("t-aes", "p", "")),
		"batch":    testbed.Second(e.Encryption.EncryptBatch(ctx, w.Call(), &encryption.BatchRequest{Context: "t-aes", Items: testbed.Items("p")})),
		"data key": testbed.Second(e.Encryption.DataKey(ctx, w.Call(), &encryption.DataKeyRequest{Context: "t-aes"}, true)),
		"stream": e.Encryption.EncryptStream(ctx, w.Call(), &encryption.StreamRequest{Context: "t-aes", Length: -1}, strings.NewReader("p"),
			func(encryption.StreamInfo) (io.Writer, error) { return io.Discard, nil }),
	} {
		if !errors.Is(err, fault.AlgorithmDisallowed) {
			t.Errorf("%s: got %v, want AlgorithmDisallowed", what, err)
		}
	}
	for _, format := range []int{3, 4} {
		params := envelope.Params{Format: format, Context: "t-aes", KeyID: w.ActiveKey("t-aes"), Algorithm: algs.AES256GCM}
		frame, err := envelope.Seal(nil, params, testbed.KnownSecret(1).Key, []byte("p"), nil)
		w.Check(err)
		if _, err := w.Decrypt("t-aes", frame, ""); !errors.Is(err, fault.DecryptFailed) {
			t.Errorf("format %d: %v", format, err)
		}
	}
}

func TestTransitDataBatches(t *testing.T) {
	t.Parallel()
	w := newTransitDataFixture(t)
	ctx, e := t.Context(), w.Engine
	w.StoreTransitKey("t-index", testbed.ConvergentAES, testbed.KnownSecret(1), testbed.KnownSecret(2))
	p, c := []byte("p"), []byte("c")
	in := &transit.BatchRequest{Key: "t-index", Items: []transit.Item{
		{Data: p, Context: c, Version: 3}, {Data: p, Context: c, Version: 1}, {Data: p}, {Data: p, Context: c},
		{Data: p, Context: c, AssociatedData: c},
	}}
	text := func(version byte) string {
		body, err := transitcipher.Params{Algorithm: algs.AES256GCM, Derived: true, Convergent: true}.Seal(nil, testbed.KnownSecret(version).Key, c, p, nil)
		w.Check(err)
		return string(transitcipher.Standard.Append(nil, uint32(version), body))
	}
	// expect runs a batch and compares the data or error code of each item.
	expect := func(run func() (encryption.BatchResult, error), want ...string) encryption.BatchResult {
		t.Helper()
		var out encryption.BatchResult
		var err error
		if records := w.Records(func() { out, err = run() }); err != nil || len(records) != 1 || len(records[0].Items) != len(want) {
			t.Fatalf("%v, audit records %+v", err, records)
		}
		for i, item := range out.Items {
			got := string(item.Data)
			if item.Err != nil {
				got += fault.Of(item.Err).Code()
			}
			if got != want[i] {
				t.Errorf("item %d: got %s, want %s", i, got, want[i])
			}
		}
		return out
	}
	malformed, failed := fault.Malformed.Code(), fault.DecryptFailed.Code()
	sealed := expect(func() (encryption.BatchResult, error) { return e.Transit.EncryptBatch(ctx, w.Call(), in) },
		fault.KeyState.Code(), text(1), malformed, text(2), malformed)
	for i, item := range sealed.Items {
		in.Items[i].Data, in.Items[i].Version = item.Data, 0
	}
	expect(func() (encryption.BatchResult, error) { return e.Transit.DecryptBatch(ctx, w.Call(), in) }, failed, "p", malformed, "p", failed)
	expect(func() (encryption.BatchResult, error) { return e.Transit.RewrapBatch(ctx, w.Call(), in) }, failed, text(2), malformed, text(2), failed)

	w.Flush()
	// The lookup with version 1 counts as a use on existing data.
	if old, active := w.CommittedUsage(sealed.Items[1].KeyID), w.CommittedUsage(sealed.Items[3].KeyID); old.Protected != 0 ||
		old.Processed != 3 || active.Protected != 3 || active.Processed != 2 {
		t.Errorf("usage: %+v and %+v", old, active)
	}
}

func TestTransitEncryptRestrictions(t *testing.T) {
	t.Parallel()
	w := newTransitDataFixture(t)
	ctx := t.Context()
	w.StoreTransitKey("t-aes", testbed.PlainAES, testbed.KnownSecret(1))
	w.StoreTransitKey("t-index", testbed.ConvergentAES, testbed.KnownSecret(1))
	w.StoreTransitKey("t-chacha", entity.TransitKey{Type: entity.TransitChaCha20}, testbed.KnownSecret(1))

	w.DrawBudget(w.ActiveKey("t-aes"), keys.RotateAt-1)
	if out, err := w.TransitEncrypt(transit.Request{Key: "t-aes"}); err != nil || out.Version != 2 {
		t.Errorf("near the message limit: %+v, %v", out, err)
	}

	for _, c := range []struct {
		key              string
		encrypt, decrypt bool
	}{{"t-aes", true, true}, {"t-index", false, true}, {"t-chacha", false, false}} {
		strict, err := engine.New(engine.Config{HSM: w.HSM, Store: w.Store, AuditLog: w.Audit, FIPS: algs.Enabled})
		w.Check(err)
		in := w.TransitSealed(transit.Request{Key: c.key, Context: []byte("c")})
		_, encryptErr := strict.Transit.Encrypt(ctx, w.Call(), &in)
		_, decryptErr := strict.Transit.Decrypt(ctx, w.Call(), &in)
		strict.Close()
		if errors.Is(encryptErr, fault.AlgorithmNotApproved) == c.encrypt || errors.Is(decryptErr, fault.AlgorithmNotApproved) == c.decrypt {
			t.Errorf("%s in FIPS mode: %v, %v", c.key, encryptErr, decryptErr)
		}
	}

	old := w.TransitSealed(transit.Request{Key: "t-aes"})
	w.SetSettings(func(s *entity.Settings) {
		s.ForbidTransitFormat, s.Budget = true, &entity.Budget{Records: 2, Seconds: 3600}
	})
	w.FreezeClock()
	if _, err := w.TransitEncrypt(old); !errors.Is(err, fault.AlgorithmDisallowed) {
		t.Errorf("in a forbidden format: %v", err)
	}
	w.Rotate("t-aes")
	native := w.TransitSealed(transit.Request{Key: "t-aes"})
	if r := w.Audit.Last.Load(); r.Format != 4 {
		t.Errorf("format %d after the rotation", r.Format)
	}
	w.Check(errors.Join(testbed.Second(w.TransitDecrypt(old)), testbed.Second(w.TransitDecrypt(native))))
	if _, err := w.TransitDecrypt(old); !errors.Is(err, fault.RateLimited) {
		t.Errorf("beyond the decryption budget: %v", err)
	}
}

func TestTransitRSAEncryption(t *testing.T) {
	t.Parallel()
	w := newTransitDataFixture(t)
	imported := w.KnownPair(algs.RSA2048)
	generated := imported
	generated.Generated = true
	w.StoreTransitKey("t-imported", entity.TransitKey{Type: entity.TransitRSA2048}, imported, generated)
	w.StoreTransitKey("t-generated", entity.TransitKey{Type: entity.TransitRSA2048}, generated)
	public, err := x509.ParsePKCS1PublicKey(imported.Public)
	w.Check(err)
	body, err := rsa.EncryptOAEP(sha256.New(), rand.Reader, public, []byte("p"), nil)
	w.Check(err)
	foreign := transit.Request{Key: "t-imported", Data: transitcipher.Standard.Append(nil, 1, body)}
	for _, in := range []transit.Request{foreign, w.TransitSealed(transit.Request{Key: "t-imported"})} {
		if out, err := w.TransitDecrypt(in); err != nil || string(out.Data) != "p" {
			t.Errorf("got %q, %v, want plaintext %q", out.Data, err, "p")
		}
	}
	w.PutPolicy(policies.PolicySpec{Expression: "false", Operations: []string{"crypto.key-decrypt"}})
	if _, err := w.TransitDecrypt(foreign); !errors.Is(err, fault.Forbidden) {
		t.Errorf("against a policy for named keys: %v", err)
	}
	w.DeletePolicy("p")
	foreign.Key = "t-generated"
	w.Check(testbed.Second(w.TransitDecrypt(foreign)))
	foreign.Key = w.NewKey(algs.Ed25519, keys.Host)
	for _, err := range []error{testbed.Second(w.TransitEncrypt(transit.Request{Key: foreign.Key})), testbed.Second(w.TransitDecrypt(foreign))} {
		if !errors.Is(err, fault.Conflict) {
			t.Errorf("a native signing key: %v", err)
		}
	}
}

// The audit record of a rewrap does not name the old algorithm, so a replay must find it in the key version.
func TestPolicyReplayOfTransitRewrap(t *testing.T) {
	t.Parallel()
	w := newTransitDataFixture(t, testbed.SearchOwnLog)
	w.StoreTransitKey("t-aes", testbed.PlainAES, testbed.KnownSecret(1))
	in := w.TransitSealed(transit.Request{Key: "t-aes"})
	w.Check(testbed.Second(w.Engine.Transit.Rewrap(t.Context(), w.Call(), &in)))
	auditor := w.UserNamed("ann", entity.Auditor)
	for algorithm, denied := range map[string]int{"AES-256-GCM": 1, "AES-128-GCM": 0} {
		out, err := w.Engine.Policies.ReplayPolicy(t.Context(), auditor, &policies.PolicyReplay{
			Expression: "operation_class == 'protect' || algorithm.name != '" + algorithm + "'",
		})
		if err != nil || out.Judged != 2 || len(out.Unmet) != denied {
			t.Errorf("denying decryption with %s: %+v, %v", algorithm, out, err)
		}
	}
}

// A replay must see the action and the algorithm that enforcement saw, although the audit record may differ.
func TestPolicyReplayOfTransitBatchesAndHMACs(t *testing.T) {
	t.Parallel()
	w := newTransitDataFixture(t, testbed.SearchOwnLog)
	ctx, e := t.Context(), w.Engine
	w.StoreTransitKey("t-aes", testbed.PlainAES, testbed.KnownSecret(1))
	auditor := w.UserNamed("ann", entity.Auditor)
	batch := &transit.BatchRequest{Key: w.NewKey(algs.HPKEP256AES256GCM, keys.Host), Items: []transit.Item{{Data: []byte("p")}}}
	run := func() error {
		return errors.Join(
			testbed.Second(e.Transit.EncryptBatch(ctx, w.Call(), batch)),
			testbed.Second(e.Transit.HMAC(ctx, w.Call(), &transit.HMACRequest{Key: "t-aes", Hash: algs.SHA512})),
			testbed.Second(e.Transit.HMACBatch(ctx, w.Call(), &transit.HMACRequest{Key: "t-aes", Hash: algs.SHA3_512}, [][]byte{nil})))
	}
	w.Check(run())
	const rule = "operation == 'key-encrypt' || algorithm.name in ['HMAC-SHA512', 'HMAC-SHA3-512'] && algorithm.key_bits == 256"
	if out, err := e.Policies.ReplayPolicy(ctx, auditor, &policies.PolicyReplay{Expression: rule}); err != nil || out.Judged != 3 || len(out.Unmet) != 0 {
		t.Errorf("got %+v, %v, want 3 judged calls and none unmet", out, err)
	}
	w.PutPolicy(policies.PolicySpec{Expression: rule})
	w.Check(run())
}

// The items of a batch share the key setup, but not a nonce.
func TestTransitBatchItemsDecryptSingly(t *testing.T) {
	t.Parallel()
	w := newTransitDataFixture(t)
	item := transit.Item{Data: []byte("p"), Context: []byte("c"), AssociatedData: []byte("a")}
	for name, key := range map[string]entity.TransitKey{
		"t-aes": testbed.PlainAES, "t-derived": testbed.DerivedAES, "t-chacha": {Type: entity.TransitChaCha20},
	} {
		w.StoreTransitKey(name, key, testbed.KnownSecret(1))
		out, err := w.Engine.Transit.EncryptBatch(t.Context(), w.Call(), &transit.BatchRequest{Key: name, Items: []transit.Item{item, item}})
		if err != nil || bytes.Equal(out.Items[0].Data, out.Items[1].Data) {
			t.Fatalf("%s: got %+v, %v, want different ciphertexts for equal items", name, out, err)
		}
		for _, sealed := range out.Items {
			in := transit.Request{Key: name, Data: sealed.Data, Context: item.Context, AssociatedData: item.AssociatedData}
			if got, err := w.TransitDecrypt(in); err != nil || string(got.Data) != "p" {
				t.Errorf("%s: got %q, %v, want plaintext %q", name, got.Data, err, "p")
			}
		}
	}
}

type countingWiper struct{ wiped int }

func (c *countingWiper) Wipe() { c.wiped++ }

func TestTransitMissingKeys(t *testing.T) {
	t.Parallel()
	w := newTransitDataFixture(t)
	input := &countingWiper{}
	if _, err := w.TransitEncrypt(transit.Request{Key: "t-new", Input: input}); !errors.Is(err, transit.ErrNoKey) || input.wiped != 0 {
		t.Errorf("a name within the grant: %v, wiped %d times", err, input.wiped)
	}
	// Outside the grant, a missing name, a context and a named key are indistinguishable.
	for _, name := range []string{"hidden", "t-hidden"} {
		w.Check(testbed.Second(w.Engine.NamedKeys.CreateKey(t.Context(), w.Owner(), namedkeys.KeySpec{Name: name, Context: "closed", Algorithm: "Ed25519"})))
	}
	_, want := w.TransitEncrypt(transit.Request{Key: "other"})
	for _, name := range []string{"other", "closed", "hidden", "t-hidden"} {
		_, err := w.TransitEncrypt(transit.Request{Key: name, Input: input})
		if !errors.Is(err, fault.Forbidden) || strings.ReplaceAll(err.Error(), name, "other") != want.Error() {
			t.Errorf("%s: got %v, want Forbidden, equal to %q apart from the key name", name, err, want)
		}
	}
	if input.wiped != 4 {
		t.Errorf("wiped %d times", input.wiped)
	}
}

// TestTransitOperationsRecheck changes permissions, policies and key states before and during each operation.
func TestTransitOperationsRecheck(t *testing.T) {
	testenv.Sequential(t)
	t.Parallel()
	w, l := testbed.NewEditedFixture(t)
	w.PutPolicy(policies.PolicySpec{Expression: "false", Contexts: []string{"closed"}})
	uses := w.TransitUseCases(testbed.Subject(w.NewTransitUser()))
	type condition struct {
		edits  testbed.Edits
		denies func(testbed.UseCase) bool
	}
	all := func(testbed.UseCase) bool { return true }
	grant := func(g entity.PrefixGrant) testbed.Edits {
		return testbed.Edits{Application: func(a *entity.Application) { a.PrefixGrants = []entity.PrefixGrant{g} }}
	}
	state := func(s keys.State) testbed.Edits { return testbed.Edits{Version: func(v *keys.Version) { v.State = s }} }
	for name, c := range map[string]condition{
		"another prefix": {grant(entity.PrefixGrant{Prefix: "u-", Encrypt: true, Decrypt: true}), all},
		"encrypt only":   {grant(entity.PrefixGrant{Prefix: "t-", Encrypt: true}), func(u testbed.UseCase) bool { return u.Process }},
		"decrypt only":   {grant(entity.PrefixGrant{Prefix: "t-", Decrypt: true}), func(u testbed.UseCase) bool { return u.Protects }},
		"disabled":       {testbed.Edits{Context: func(c *entity.Context) { c.Status = entity.Disabled }}, all},
		"deactivated":    {state(keys.Deactivated), func(u testbed.UseCase) bool { return u.Protects }},
		"compromised":    {state(keys.Compromised), all},
		"destroyed":      {state(keys.Destroyed), all},
		"policy": {testbed.Edits{Policies: func(list []*entity.Policy) []*entity.Policy {
			return []*entity.Policy{testbed.Edited(list[0], func(p *entity.Policy) { p.Contexts = nil })}
		}}, all},
		"forbidden format": {testbed.Edits{Tenant: func(r *entity.Tenant) {
			r.Settings = testbed.Edited(r.EffectiveSettings(), func(s *entity.Settings) { s.ForbidTransitFormat = true })
		}}, func(u testbed.UseCase) bool {
			return u.Protects && u.Name != "TransitSign" && !strings.Contains(u.Name, "HMAC")
		}},
	} {
		for _, u := range uses {
			for _, when := range []testbed.EditTrigger{testbed.Early, testbed.Late} {
				w.Check(testbed.Second(u.Run()))
				l.ApplyEdits(&c.edits, when)
				out, err := u.Run()
				l.Restore()
				if denied := c.denies(u); (err != nil) != denied || (out == nil) != denied || err != nil && fault.Of(err) == fault.Internal {
					t.Errorf("%s, %s, %s: got %v, %v, want denied = %v and no internal error",
						name, u.Name, when, out, err, denied)
				}
			}
		}
	}
}

// BenchmarkTransitEncrypt is the counterpart of BenchmarkEncrypt on one node.
func BenchmarkTransitEncrypt(b *testing.B) {
	w := newTransitDataFixture(b, func(cfg *engine.Config) { cfg.AuditLog = testbed.InstantLog{} })
	w.StoreTransitKey("t-aes", testbed.PlainAES, testbed.KnownSecret(1))
	in := transit.Request{Key: "t-aes", Data: make([]byte, 1024), Dst: make([]byte, 0, 4096)}
	call := w.Call()
	b.ReportAllocs()
	for b.Loop() {
		if _, err := w.Engine.Transit.Encrypt(b.Context(), call, &in); err != nil {
			b.Fatal(err)
		}
	}
}
