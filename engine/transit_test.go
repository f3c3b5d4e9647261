package engine_test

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
	"cryptoserve/engine/fault"
	"cryptoserve/engine/format/envelope"
	"cryptoserve/engine/format/transit"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/tools/dev/testenv"
)

var (
	plainAES      = entity.TransitKey{Type: entity.TransitAES256}
	derivedAES    = entity.TransitKey{Type: entity.TransitAES256, Derived: true}
	convergentAES = entity.TransitKey{Type: entity.TransitAES256, Derived: true, Convergent: true}
)

func newTransitDataFixture(t testing.TB, options ...option) *fixture {
	t.Helper()
	w := newFixture(t, options...)
	w.app = w.newTransitUser()
	return w
}

func (w *fixture) transitEncrypt(in engine.TransitRequest) (engine.TransitResult, error) {
	return w.engine.TransitEncrypt(w.t.Context(), w.call(), &in)
}

func (w *fixture) transitDecrypt(in engine.TransitRequest) (engine.TransitResult, error) {
	return w.engine.TransitDecrypt(w.t.Context(), w.call(), &in)
}

// transitSealed encrypts "p" and returns the request that decrypts it.
func (w *fixture) transitSealed(in engine.TransitRequest) engine.TransitRequest {
	w.t.Helper()
	in.Data = []byte("p")
	out, err := w.transitEncrypt(in)
	w.check(err)
	in.Data = out.Data
	return in
}

// TestTransitDataRoundTrip uses every kind of key that encrypts, before and after a rotation.
func TestTransitDataRoundTrip(t *testing.T) {
	t.Parallel()
	w := newTransitDataFixture(t)
	ctx, e := t.Context(), w.engine
	short := knownSecret(1)
	short.key = short.key[:16]
	w.storeTransitKey("t-aes", plainAES, knownSecret(1))
	w.storeTransitKey("t-128", entity.TransitKey{Type: entity.TransitAES128, Derived: true}, short)
	w.storeTransitKey("t-chacha", entity.TransitKey{Type: entity.TransitChaCha20}, knownSecret(1))
	hpke, inHSM := w.newKey(algs.HPKEP256AES256GCM, keys.Host), w.newKey(algs.AES256GCM, keys.HSM)
	for name, format := range map[string]int{"t-aes": 5, "t-128": 5, "t-chacha": 5, "user-pii": 4, "legacy": 3, hpke: 0, inHSM: 0} {
		old := w.transitSealed(engine.TransitRequest{Key: name, Context: []byte("c"), AssociatedData: []byte("a")})
		r := w.audit.last.Load()
		if !bytes.HasPrefix(old.Data, []byte("vault:v1:")) || r.Format != format || r.KeyID == "" ||
			(r.Action == "crypto.key-encrypt" && r.Context == "user-pii" && r.Resource == name) != (format == 0) {
			t.Errorf("%s: %s, %+v", name, old.Data, r)
		}
		if format == 0 {
			w.check(second(e.RotateKey(ctx, w.owner(), name)))
		} else {
			w.rotate(name)
		}
		rewrapped, err := e.TransitRewrap(ctx, w.call(), &old)
		w.check(err)
		key, wrapped, err := e.TransitDataKey(ctx, w.call(), &old, 128, true)
		if err != nil || len(key) != 16 || rewrapped.Version != 2 || !bytes.HasPrefix(wrapped.Data, []byte("vault:v2:")) {
			t.Fatalf("%s: %x, %+v, %+v, %v", name, key, rewrapped, wrapped, err)
		}
		for text, want := range map[string]string{string(old.Data): "p", string(rewrapped.Data): "p", string(wrapped.Data): string(key)} {
			old.Data = []byte(text)
			if out, err := w.transitDecrypt(old); err != nil || string(out.Data) != want {
				t.Errorf("%s: decrypted %q, %v", name, out.Data, err)
			}
		}
		if _, err := w.transitEncrypt(engine.TransitRequest{Key: name, Context: old.Context, Version: 1}); (err == nil) != (format == 5) {
			t.Errorf("%s with an older version: %v", name, err)
		}
	}
	for _, bits := range []int{-8, 7, 192, 257} {
		if _, _, err := e.TransitDataKey(ctx, w.call(), &engine.TransitRequest{Key: "t-aes"}, bits, true); !errors.Is(err, fault.Malformed) {
			t.Errorf("data key of %d bits: %v", bits, err)
		}
	}
}

func TestTransitDecryptFailuresAreEqual(t *testing.T) {
	t.Parallel()
	w := newTransitDataFixture(t)
	w.storeTransitKey("t-aes", derivedAES, knownSecret(1), knownSecret(2), knownSecret(3))
	w.check(w.engine.SetContextMinimum(t.Context(), w.owner(), "t-aes", 2))
	params, context := transit.Params{Algorithm: algs.AES256GCM, Derived: true}, []byte("c")
	text := func(label uint32, key byte) []byte {
		body, err := params.Seal(nil, knownSecret(key).key, context, []byte("p"), nil)
		w.check(err)
		return transit.Standard.Append(nil, label, body)
	}
	if out, err := w.transitDecrypt(engine.TransitRequest{Key: "t-aes", Data: text(2, 2), Context: context}); err != nil || string(out.Data) != "p" {
		t.Fatalf("a ciphertext from elsewhere: %q, %v", out.Data, err)
	}
	if _, err := w.transitDecrypt(engine.TransitRequest{Key: "t-aes", Data: text(2, 2)}); !errors.Is(err, fault.Malformed) {
		t.Errorf("without a derivation context: %v", err)
	}
	frame := w.mustEncrypt("user-pii", "p", "").Ciphertext
	w.rotate("user-pii")
	for what, in := range map[string]engine.TransitRequest{
		"no prefix":                {Key: "t-aes", Context: context, Data: text(3, 3)[9:]},
		"empty body":               {Key: "t-aes", Context: context, Data: []byte("vault:v3:")},
		"below the minimum":        {Key: "t-aes", Context: context, Data: text(1, 1)},
		"unknown version":          {Key: "t-aes", Context: context, Data: text(4, 3)},
		"another version":          {Key: "t-aes", Context: context, Data: text(2, 3)},
		"another context":          {Key: "t-aes", Context: []byte("d"), Data: text(3, 3)},
		"other associated data":    {Key: "t-aes", Context: context, Data: text(3, 3), AssociatedData: []byte("a")},
		"frame for a transit key":  {Key: "t-aes", Context: context, Data: transit.Standard.Append(nil, 3, frame)},
		"frame of another version": {Key: "user-pii", Data: transit.Standard.Append(nil, 2, frame)},
		"frame of another context": {Key: "payment-data", Data: transit.Standard.Append(nil, 1, frame)},
		"named key":                {Key: w.newKey(algs.HPKEP256AES256GCM, keys.Host), Data: text(1, 1)},
	} {
		out, err := w.transitDecrypt(in)
		if f, ok := errors.AsType[*fault.Error](err); !ok || f.Kind != fault.DecryptFailed || f.Detail != "decryption failed" ||
			f.Fields != nil || out.Data != nil {
			t.Errorf("%s: %q, %v", what, out.Data, err)
		}
	}
}

// A key in the transit format must not serve a native format, not even for a frame that was built with the right key.
func TestNativeOperationsRejectTransitFormat(t *testing.T) {
	t.Parallel()
	w := newTransitDataFixture(t)
	ctx, e := t.Context(), w.engine
	w.storeTransitKey("t-aes", plainAES, knownSecret(1))
	for what, err := range map[string]error{
		"encrypt":  second(w.encrypt("t-aes", "p", "")),
		"batch":    second(e.EncryptBatch(ctx, w.call(), &engine.BatchRequest{Context: "t-aes", Items: items("p")})),
		"data key": second(e.DataKey(ctx, w.call(), &engine.DataKeyRequest{Context: "t-aes"}, true)),
		"stream": e.EncryptStream(ctx, w.call(), &engine.StreamRequest{Context: "t-aes", Length: -1}, strings.NewReader("p"),
			func(engine.StreamInfo) (io.Writer, error) { return io.Discard, nil }),
	} {
		if !errors.Is(err, fault.AlgorithmDisallowed) {
			t.Errorf("%s: %v", what, err)
		}
	}
	for _, format := range []int{3, 4} {
		params := envelope.Params{Format: format, Context: "t-aes", KeyID: w.activeKey("t-aes"), Algorithm: algs.AES256GCM}
		frame, err := envelope.Seal(nil, params, knownSecret(1).key, []byte("p"), nil)
		w.check(err)
		if _, err := w.decrypt("t-aes", frame, ""); !errors.Is(err, fault.DecryptFailed) {
			t.Errorf("format %d: %v", format, err)
		}
	}
}

func TestTransitDataBatches(t *testing.T) {
	t.Parallel()
	w := newTransitDataFixture(t)
	ctx, e := t.Context(), w.engine
	w.storeTransitKey("t-index", convergentAES, knownSecret(1), knownSecret(2))
	p, c := []byte("p"), []byte("c")
	in := &engine.TransitBatchRequest{Key: "t-index", Items: []engine.TransitItem{
		{Data: p, Context: c, Version: 3}, {Data: p, Context: c, Version: 1}, {Data: p}, {Data: p, Context: c},
		{Data: p, Context: c, AssociatedData: c},
	}}
	text := func(version byte) string {
		body, err := transit.Params{Algorithm: algs.AES256GCM, Derived: true, Convergent: true}.Seal(nil, knownSecret(version).key, c, p, nil)
		w.check(err)
		return string(transit.Standard.Append(nil, uint32(version), body))
	}
	// expect runs a batch and compares the data or error code of each item.
	expect := func(run func() (engine.BatchResult, error), want ...string) engine.BatchResult {
		t.Helper()
		var out engine.BatchResult
		var err error
		if records := w.records(func() { out, err = run() }); err != nil || len(records) != 1 || len(records[0].Items) != len(want) {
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
	sealed := expect(func() (engine.BatchResult, error) { return e.TransitEncryptBatch(ctx, w.call(), in) },
		fault.KeyState.Code(), text(1), malformed, text(2), malformed)
	for i, item := range sealed.Items {
		in.Items[i].Data, in.Items[i].Version = item.Data, 0
	}
	expect(func() (engine.BatchResult, error) { return e.TransitDecryptBatch(ctx, w.call(), in) }, failed, "p", malformed, "p", failed)
	expect(func() (engine.BatchResult, error) { return e.TransitRewrapBatch(ctx, w.call(), in) }, failed, text(2), malformed, text(2), failed)

	w.flush()
	// The lookup with version 1 counts as a use on existing data.
	if old, active := w.committedUsage(sealed.Items[1].KeyID), w.committedUsage(sealed.Items[3].KeyID); old.Protected != 0 ||
		old.Processed != 3 || active.Protected != 3 || active.Processed != 2 {
		t.Errorf("usage: %+v and %+v", old, active)
	}
}

func TestTransitEncryptRestrictions(t *testing.T) {
	t.Parallel()
	w := newTransitDataFixture(t)
	ctx := t.Context()
	w.storeTransitKey("t-aes", plainAES, knownSecret(1))
	w.storeTransitKey("t-index", convergentAES, knownSecret(1))
	w.storeTransitKey("t-chacha", entity.TransitKey{Type: entity.TransitChaCha20}, knownSecret(1))

	w.drawBudget(w.activeKey("t-aes"), keys.RotateAt-1)
	if out, err := w.transitEncrypt(engine.TransitRequest{Key: "t-aes"}); err != nil || out.Version != 2 {
		t.Errorf("near the message limit: %+v, %v", out, err)
	}

	for _, c := range []struct {
		key              string
		encrypt, decrypt bool
	}{{"t-aes", true, true}, {"t-index", false, true}, {"t-chacha", false, false}} {
		strict, err := engine.New(engine.Config{HSM: w.hsm, Store: w.store, Audit: w.audit, FIPS: algs.Enabled})
		w.check(err)
		in := w.transitSealed(engine.TransitRequest{Key: c.key, Context: []byte("c")})
		_, encryptErr := strict.TransitEncrypt(ctx, w.call(), &in)
		_, decryptErr := strict.TransitDecrypt(ctx, w.call(), &in)
		strict.Close()
		if errors.Is(encryptErr, fault.AlgorithmNotApproved) == c.encrypt || errors.Is(decryptErr, fault.AlgorithmNotApproved) == c.decrypt {
			t.Errorf("%s in FIPS mode: %v, %v", c.key, encryptErr, decryptErr)
		}
	}

	old := w.transitSealed(engine.TransitRequest{Key: "t-aes"})
	w.setSettings(func(s *entity.Settings) {
		s.ForbidTransitFormat, s.Budget = true, &entity.Budget{Records: 2, Seconds: 3600}
	})
	w.freezeClock()
	if _, err := w.transitEncrypt(old); !errors.Is(err, fault.AlgorithmDisallowed) {
		t.Errorf("in a forbidden format: %v", err)
	}
	w.rotate("t-aes")
	native := w.transitSealed(engine.TransitRequest{Key: "t-aes"})
	if r := w.audit.last.Load(); r.Format != 4 {
		t.Errorf("format %d after the rotation", r.Format)
	}
	w.check(errors.Join(second(w.transitDecrypt(old)), second(w.transitDecrypt(native))))
	if _, err := w.transitDecrypt(old); !errors.Is(err, fault.RateLimited) {
		t.Errorf("beyond the decryption budget: %v", err)
	}
}

func TestTransitRSAEncryption(t *testing.T) {
	t.Parallel()
	w := newTransitDataFixture(t)
	imported := w.knownPair(algs.RSA2048)
	generated := imported
	generated.generated = true
	w.storeTransitKey("t-imported", entity.TransitKey{Type: entity.TransitRSA2048}, imported, generated)
	w.storeTransitKey("t-generated", entity.TransitKey{Type: entity.TransitRSA2048}, generated)
	public, err := x509.ParsePKCS1PublicKey(imported.public)
	w.check(err)
	body, err := rsa.EncryptOAEP(sha256.New(), rand.Reader, public, []byte("p"), nil)
	w.check(err)
	foreign := engine.TransitRequest{Key: "t-imported", Data: transit.Standard.Append(nil, 1, body)}
	for _, in := range []engine.TransitRequest{foreign, w.transitSealed(engine.TransitRequest{Key: "t-imported"})} {
		if out, err := w.transitDecrypt(in); err != nil || string(out.Data) != "p" {
			t.Errorf("%q, %v", out.Data, err)
		}
	}
	w.putPolicy(engine.PolicySpec{Expression: "false", Operations: []string{"crypto.key-decrypt"}})
	if _, err := w.transitDecrypt(foreign); !errors.Is(err, fault.Forbidden) {
		t.Errorf("against a policy for named keys: %v", err)
	}
	w.deletePolicy("p")
	foreign.Key = "t-generated"
	w.check(second(w.transitDecrypt(foreign)))
	foreign.Key = w.newKey(algs.Ed25519, keys.Host)
	for _, err := range []error{second(w.transitEncrypt(engine.TransitRequest{Key: foreign.Key})), second(w.transitDecrypt(foreign))} {
		if !errors.Is(err, fault.Conflict) {
			t.Errorf("a native signing key: %v", err)
		}
	}
}

// The audit record of a rewrap does not name the old algorithm, so a replay must find it in the key version.
func TestPolicyReplayOfTransitRewrap(t *testing.T) {
	t.Parallel()
	w := newTransitDataFixture(t, searchOwnLog)
	w.storeTransitKey("t-aes", plainAES, knownSecret(1))
	in := w.transitSealed(engine.TransitRequest{Key: "t-aes"})
	w.check(second(w.engine.TransitRewrap(t.Context(), w.call(), &in)))
	auditor := w.userNamed("ann", entity.Auditor)
	for algorithm, denied := range map[string]int{"AES-256-GCM": 1, "AES-128-GCM": 0} {
		out, err := w.engine.ReplayPolicy(t.Context(), auditor, &engine.PolicyReplay{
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
	w := newTransitDataFixture(t, searchOwnLog)
	ctx, e := t.Context(), w.engine
	w.storeTransitKey("t-aes", plainAES, knownSecret(1))
	auditor := w.userNamed("ann", entity.Auditor)
	batch := &engine.TransitBatchRequest{Key: w.newKey(algs.HPKEP256AES256GCM, keys.Host), Items: []engine.TransitItem{{Data: []byte("p")}}}
	run := func() error {
		return errors.Join(
			second(e.TransitEncryptBatch(ctx, w.call(), batch)),
			second(e.TransitHMAC(ctx, w.call(), &engine.TransitHMACRequest{Key: "t-aes", Hash: algs.SHA512})),
			second(e.TransitHMACBatch(ctx, w.call(), &engine.TransitHMACRequest{Key: "t-aes", Hash: algs.SHA3_512}, [][]byte{nil})))
	}
	w.check(run())
	const rule = "operation == 'key-encrypt' || algorithm.name in ['HMAC-SHA512', 'HMAC-SHA3-512'] && algorithm.key_bits == 256"
	if out, err := e.ReplayPolicy(ctx, auditor, &engine.PolicyReplay{Expression: rule}); err != nil || out.Judged != 3 || len(out.Unmet) != 0 {
		t.Errorf("%+v, %v", out, err)
	}
	w.putPolicy(engine.PolicySpec{Expression: rule})
	w.check(run())
}

// The items of a batch share the key setup, but not a nonce.
func TestTransitBatchItemsDecryptSingly(t *testing.T) {
	t.Parallel()
	w := newTransitDataFixture(t)
	item := engine.TransitItem{Data: []byte("p"), Context: []byte("c"), AssociatedData: []byte("a")}
	for name, key := range map[string]entity.TransitKey{
		"t-aes": plainAES, "t-derived": derivedAES, "t-chacha": {Type: entity.TransitChaCha20},
	} {
		w.storeTransitKey(name, key, knownSecret(1))
		out, err := w.engine.TransitEncryptBatch(t.Context(), w.call(), &engine.TransitBatchRequest{Key: name, Items: []engine.TransitItem{item, item}})
		if err != nil || bytes.Equal(out.Items[0].Data, out.Items[1].Data) {
			t.Fatalf("%s: %+v, %v", name, out, err)
		}
		for _, sealed := range out.Items {
			in := engine.TransitRequest{Key: name, Data: sealed.Data, Context: item.Context, AssociatedData: item.AssociatedData}
			if got, err := w.transitDecrypt(in); err != nil || string(got.Data) != "p" {
				t.Errorf("%s: %q, %v", name, got.Data, err)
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
	if _, err := w.transitEncrypt(engine.TransitRequest{Key: "t-new", Input: input}); !errors.Is(err, engine.ErrNoTransitKey) || input.wiped != 0 {
		t.Errorf("a name within the grant: %v, wiped %d times", err, input.wiped)
	}
	// Outside the grant, a missing name, a context and a named key are indistinguishable.
	for _, name := range []string{"hidden", "t-hidden"} {
		w.check(second(w.engine.CreateKey(t.Context(), w.owner(), engine.KeySpec{Name: name, Context: "closed", Algorithm: "Ed25519"})))
	}
	_, want := w.transitEncrypt(engine.TransitRequest{Key: "other"})
	for _, name := range []string{"other", "closed", "hidden", "t-hidden"} {
		_, err := w.transitEncrypt(engine.TransitRequest{Key: name, Input: input})
		if !errors.Is(err, fault.Forbidden) || strings.ReplaceAll(err.Error(), name, "other") != want.Error() {
			t.Errorf("%s: %v", name, err)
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
	w, l := newEditedFixture(t)
	w.putPolicy(engine.PolicySpec{Expression: "false", Contexts: []string{"closed"}})
	uses := w.transitUseCases(subject(w.newTransitUser()))
	type condition struct {
		edits  edits
		denies func(useCase) bool
	}
	all := func(useCase) bool { return true }
	grant := func(g entity.PrefixGrant) edits {
		return edits{application: func(a *entity.Application) { a.PrefixGrants = []entity.PrefixGrant{g} }}
	}
	state := func(s keys.State) edits { return edits{version: func(v *keys.Version) { v.State = s }} }
	for name, c := range map[string]condition{
		"another prefix": {grant(entity.PrefixGrant{Prefix: "u-", Encrypt: true, Decrypt: true}), all},
		"encrypt only":   {grant(entity.PrefixGrant{Prefix: "t-", Encrypt: true}), func(u useCase) bool { return u.process }},
		"decrypt only":   {grant(entity.PrefixGrant{Prefix: "t-", Decrypt: true}), func(u useCase) bool { return u.protects }},
		"disabled":       {edits{context: func(c *entity.Context) { c.Status = entity.Disabled }}, all},
		"deactivated":    {state(keys.Deactivated), func(u useCase) bool { return u.protects }},
		"compromised":    {state(keys.Compromised), all},
		"destroyed":      {state(keys.Destroyed), all},
		"policy": {edits{policies: func(list []*entity.Policy) []*entity.Policy {
			return []*entity.Policy{edited(list[0], func(p *entity.Policy) { p.Contexts = nil })}
		}}, all},
		"forbidden format": {edits{tenant: func(r *entity.Tenant) {
			r.Settings = edited(r.EffectiveSettings(), func(s *entity.Settings) { s.ForbidTransitFormat = true })
		}}, func(u useCase) bool {
			return u.protects && u.name != "TransitSign" && !strings.Contains(u.name, "HMAC")
		}},
	} {
		for _, u := range uses {
			for _, when := range []editTrigger{early, late} {
				w.check(second(u.run()))
				l.applyEdits(&c.edits, when)
				out, err := u.run()
				l.restore()
				if denied := c.denies(u); (err != nil) != denied || (out == nil) != denied || err != nil && fault.Of(err) == fault.Internal {
					t.Errorf("%s, %s, %s: %v, %v", name, u.name, when, out, err)
				}
			}
		}
	}
}

// BenchmarkTransitEncrypt is the counterpart of BenchmarkEncrypt on one node.
func BenchmarkTransitEncrypt(b *testing.B) {
	w := newTransitDataFixture(b, func(cfg *engine.Config) { cfg.Audit = instantLog{} })
	w.storeTransitKey("t-aes", plainAES, knownSecret(1))
	in := engine.TransitRequest{Key: "t-aes", Data: make([]byte, 1024), Dst: make([]byte, 0, 4096)}
	call := w.call()
	b.ReportAllocs()
	for b.Loop() {
		if _, err := w.engine.TransitEncrypt(b.Context(), call, &in); err != nil {
			b.Fatal(err)
		}
	}
}
