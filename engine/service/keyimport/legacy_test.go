package keyimport_test

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"testing"

	"golang.org/x/crypto/chacha20poly1305"

	"cryptoserve/engine"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/vectortest"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/contexts"
	"cryptoserve/engine/service/encryption"
	"cryptoserve/engine/service/keyimport"
	"cryptoserve/engine/usecase"
	"cryptoserve/tools/dev/testenv"
)

// TestVectorsOriginalImport imports the sample deployment and checks that its ciphertexts can be decrypted and
// rewrapped, bound to the recorded tenant and context.
func TestVectorsOriginalImport(t *testing.T) {
	w := testbed.New(t)
	ctx := t.Context()
	o := testbed.ReadUpstreamSample(t)
	w.NewContext(w.Tenant, contexts.ContextSpec{Name: "general"})
	w.App = w.NewApplication(w.Tenant, "all", "general", "user-pii", "payment-data")

	pair, err := w.Engine.Imports.CreateImport(ctx, w.Owner(), keys.HSM)
	if err != nil {
		t.Fatal(err)
	}
	in := o.Request()
	in.Import, in.Wrapped = pair.ID, testbed.WrapFor(t, pair, o.PRK())
	out, err := w.Engine.Imports.ImportLegacy(ctx, w.Owner(), &in)
	if err != nil || out.Keys != len(in.Versions)+len(in.Pairs) {
		t.Fatalf("got %+v, %v, want %d imported keys", out, err, len(in.Versions)+len(in.Pairs))
	}

	account := vectortest.New(t, "formats 1 to 3", "the public original, August 2026")
	for _, c := range o.Ciphertexts {
		got, err := w.Decrypt(c.Context, c.Packed, string(c.AAD))
		if err == nil && string(got.Plaintext) != string(c.Plaintext) {
			err = errors.New("another plaintext")
		}
		if err == nil && (!got.Rewrap || got.KeyID != c.KeyID) {
			err = errors.New("not said to be old, or of another key")
		}
		account.Check(c.ID, true, err)
	}
	for _, c := range o.Negative {
		_, err := w.Decrypt(c.Context, c.Packed, string(c.AAD))
		account.Check(c.ID, false, err)
		if !errors.Is(err, fault.DecryptFailed) && !errors.Is(err, fault.ContextMismatch) {
			t.Errorf("%s: got %v, want DecryptFailed or ContextMismatch", c.ID, err)
		}
	}
	hybrid := vectortest.New(t, "hybrid frames", "the public original, August 2026")
	for _, c := range o.Hybrid {
		got, err := w.Decrypt("user-pii", c.Packed, string(c.AAD))
		if err == nil && string(got.Plaintext) != string(c.Plaintext) {
			err = errors.New("another plaintext")
		}
		hybrid.Check(c.ID, true, err)
		_, err = w.Decrypt("general", c.Packed, string(c.AAD))
		hybrid.Check(c.ID+" in another context", false, err)
	}

	first := o.Ciphertexts[0]
	again, err := w.Engine.Encryption.Rewrap(ctx, w.Call(), &encryption.RewrapRequest{Context: first.Context, Ciphertext: first.Packed, AssociatedData: first.AAD})
	if err != nil || again.Format != 4 {
		t.Fatalf("rewrap: %+v, %v", again, err)
	}
	if got, err := w.Decrypt(first.Context, again.Ciphertext, string(first.AAD)); err != nil || string(got.Plaintext) != string(first.Plaintext) {
		t.Fatalf("after the rewrap: %v", err)
	}

	t.Run("another tenant opens nothing", func(t *testing.T) {
		other := w.NewTenant("second")
		for _, name := range []string{"user-pii", "general", "payment-data"} {
			w.NewContext(other, contexts.ContextSpec{Name: name})
		}
		neighbour := testbed.CallOf(testbed.Subject(w.NewApplication(other, "neighbour", "user-pii", "general", "payment-data")))
		for _, c := range o.Ciphertexts {
			_, err := w.Engine.Encryption.Decrypt(ctx, neighbour, &encryption.DecryptRequest{Context: c.Context, Ciphertext: c.Packed, AssociatedData: c.AAD})
			if !errors.Is(err, fault.DecryptFailed) {
				t.Fatalf("%s: got %v, want DecryptFailed", c.ID, err)
			}
		}
	})
	t.Run("more keys of a master known already", func(t *testing.T) {
		more := &keyimport.LegacyRequest{Master: out.Master, Versions: []keyimport.LegacyVersion{
			{KeyID: "key_general_00000009", Context: "general", Tenant: o.Ciphertexts[0].Tenant, Number: 9},
		}}
		if got, err := w.Engine.Imports.ImportLegacy(ctx, w.Owner(), more); err != nil || got.Master != out.Master || got.Keys != 1 {
			t.Fatalf("got %+v, %v, want 1 key under the same master key", got, err)
		}
	})
	t.Run("the same master again", func(t *testing.T) {
		pair, err := w.Engine.Imports.CreateImport(ctx, w.Owner(), keys.HSM)
		if err != nil {
			t.Fatal(err)
		}
		repeated := o.Request()
		repeated.Import, repeated.Wrapped = pair.ID, testbed.WrapFor(t, pair, o.PRK())
		got, err := w.Engine.Imports.ImportLegacy(ctx, w.Owner(), &repeated)
		if err != nil || got.Master != out.Master {
			t.Fatalf("got %+v, %v, want the same master key", got, err)
		}
	})
	t.Run("another master beside it", func(t *testing.T) {
		pair, err := w.Engine.Imports.CreateImport(ctx, w.Owner(), keys.HSM)
		if err != nil {
			t.Fatal(err)
		}
		second := keyimport.LegacyRequest{Import: pair.ID, Wrapped: testbed.WrapFor(t, pair, make([]byte, 32))}
		got, err := w.Engine.Imports.ImportLegacy(ctx, w.Owner(), &second)
		if err != nil || got.Master == out.Master {
			t.Fatalf("got %+v, %v, want a different master key", got, err)
		}
		if got, err := w.Decrypt(first.Context, first.Packed, string(first.AAD)); err != nil || string(got.Plaintext) != string(first.Plaintext) {
			t.Fatalf("the first master serves no longer: %v", err)
		}
	})
}

func TestLegacyImportRefuses(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	w := testbed.New(t)
	ctx := t.Context()
	o := testbed.ReadUpstreamSample(t)
	w.NewContext(w.Tenant, contexts.ContextSpec{Name: "general"})
	pair, err := w.Engine.Imports.CreateImport(ctx, w.Owner(), keys.HSM)
	if err != nil {
		t.Fatal(err)
	}
	host, err := w.Engine.Imports.CreateImport(ctx, w.Owner(), keys.Host)
	if err != nil {
		t.Fatal(err)
	}
	good := func() *keyimport.LegacyRequest {
		in := o.Request()
		in.Import, in.Wrapped = pair.ID, testbed.WrapFor(t, pair, o.PRK())
		return &in
	}
	for name, c := range map[string]struct {
		change func(*keyimport.LegacyRequest)
		want   fault.Kind
	}{
		"no such import":       {func(in *keyimport.LegacyRequest) { in.Import = "import_0000000000000000" }, fault.NotFound},
		"an import of a node":  {func(in *keyimport.LegacyRequest) { in.Import, in.Wrapped = host.ID, testbed.WrapFor(t, host, o.PRK()) }, fault.Conflict},
		"no such master":       {func(in *keyimport.LegacyRequest) { in.Import, in.Wrapped, in.Master = "", nil, 77 }, fault.NotFound},
		"damaged":              {func(in *keyimport.LegacyRequest) { in.Wrapped[len(in.Wrapped)-1] ^= 1 }, fault.Malformed},
		"too short":            {func(in *keyimport.LegacyRequest) { in.Wrapped = testbed.WrapFor(t, pair, make([]byte, 31)) }, fault.Malformed},
		"no such context":      {func(in *keyimport.LegacyRequest) { in.Versions[0].Context = "none" }, fault.Malformed},
		"impossible id":        {func(in *keyimport.LegacyRequest) { in.Versions[0].KeyID = "a b" }, fault.Malformed},
		"number 0":             {func(in *keyimport.LegacyRequest) { in.Versions[0].Number = 0 }, fault.Malformed},
		"too many":             {func(in *keyimport.LegacyRequest) { in.Versions = make([]keyimport.LegacyVersion, 1001) }, fault.Malformed},
		"pair: other key":      {func(in *keyimport.LegacyRequest) { in.Pairs[0].WrapInfo = "x:v1:sz32" }, fault.Malformed},
		"pair: damaged":        {func(in *keyimport.LegacyRequest) { in.Pairs[0].Encrypted[0] ^= 1 }, fault.Malformed},
		"pair: nonce":          {func(in *keyimport.LegacyRequest) { in.Pairs[0].Nonce = nil }, fault.Malformed},
		"pair: algorithm":      {func(in *keyimport.LegacyRequest) { in.Pairs[0].Algorithm = "AES-256-GCM" }, fault.Malformed},
		"pair: wrong context":  {func(in *keyimport.LegacyRequest) { in.Pairs[0].Context = "general" }, fault.Malformed},
		"named twice, differs": {func(in *keyimport.LegacyRequest) { in.Versions = append(in.Versions, in.Versions[0]) }, fault.Malformed},
	} {
		t.Run(name, func(t *testing.T) {
			o = testbed.ReadUpstreamSample(t)
			in := good()
			c.change(in)
			if _, err := w.Engine.Imports.ImportLegacy(ctx, w.Owner(), in); !errors.Is(err, c.want) {
				t.Fatalf("%v, want %s", err, c.want)
			}
		})
	}
	if _, err := w.Engine.Imports.ImportLegacy(ctx, w.UserCall(w.Tenant, entity.Viewer), good()); !errors.Is(err, fault.Forbidden) {
		t.Fatalf("a viewer: %v", err)
	}
	if _, err := w.Engine.Imports.ImportLegacy(ctx, w.Call(), good()); !errors.Is(err, fault.Forbidden) {
		t.Fatalf("an application: %v", err)
	}
	// The rejected requests neither used up the import nor left objects in the HSM.
	if n := w.HSM.LegacyStored.Load(); n != 0 {
		t.Errorf("imports that were refused left %d objects in the token", n)
	}
	o = testbed.ReadUpstreamSample(t) // the last case modified it
	if _, err := w.Engine.Imports.ImportLegacy(ctx, w.Owner(), good()); err != nil || w.HSM.LegacyStored.Load() != 1 {
		t.Fatalf("%d objects, %v", w.HSM.LegacyStored.Load(), err)
	}
}

// Upstream ciphertexts that use unapproved algorithms cannot be decrypted in FIPS mode "enabled".
func TestInvariant05LegacyUnderFIPS(t *testing.T) {
	w := testbed.New(t, func(c *engine.Config) { c.FIPS = algs.Enabled })
	ctx := t.Context()
	o := testbed.ReadUpstreamSample(t)
	w.NewContext(w.Tenant, contexts.ContextSpec{Name: "general"})
	w.App = w.NewApplication(w.Tenant, "all", "general", "user-pii", "payment-data")
	pair, err := w.Engine.Imports.CreateImport(ctx, w.Owner(), keys.HSM)
	if err != nil {
		t.Fatal(err)
	}
	in := o.Request()
	in.Import, in.Wrapped = pair.ID, testbed.WrapFor(t, pair, o.PRK())
	if _, err := w.Engine.Imports.ImportLegacy(ctx, w.Owner(), &in); err != nil {
		t.Fatal(err)
	}
	for _, c := range o.Ciphertexts {
		row, _ := algs.Lookup(algs.Name(c.Algorithm))
		_, err := w.Decrypt(c.Context, c.Packed, string(c.AAD))
		if row.Approval == algs.NotApproved && !errors.Is(err, fault.AlgorithmNotApproved) || row.Approval != algs.NotApproved && err != nil {
			t.Errorf("%s: got %v, want AlgorithmNotApproved for an unapproved algorithm, otherwise nil", c.ID, err)
		}
	}
}

func TestLegacyDerivation(t *testing.T) {
	t.Parallel()
	o := testbed.ReadUpstreamSample(t)
	text := testbed.UpstreamJSON
	var want struct {
		PRK string `json:"prk_hex"`
	}
	if err := json.Unmarshal(text, &want); err != nil {
		t.Fatal(err)
	}
	if hex.EncodeToString(o.PRK()) != want.PRK {
		t.Fatal("the sample's PRK is not that of its master string and salt")
	}
}

// Frames that the upstream SDK encrypted locally with an exported data key can be decrypted too.
func TestUpstreamSDKFrames(t *testing.T) {
	w := testbed.New(t)
	o := testbed.ReadUpstreamSample(t)
	w.NewContext(w.Tenant, contexts.ContextSpec{Name: "general"})
	w.App = w.NewApplication(w.Tenant, "all", "general", "user-pii", "payment-data")
	importUpstreamSample(w, &o)
	first := o.Ciphertexts[0]
	key, err := hkdf.Expand(sha256.New, o.PRK(), fmt.Sprintf("%s:%s:v%d:sz32", first.Context, first.Tenant, first.Version), 32)
	if err != nil {
		t.Fatal(err)
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		t.Fatal(err)
	}
	gcm, err := cipher.NewGCM(block)
	if err != nil {
		t.Fatal(err)
	}
	chacha, err := chacha20poly1305.New(key)
	if err != nil {
		t.Fatal(err)
	}
	nonce := []byte("twelve bytes")
	frame := func(algorithm string, by cipher.AEAD, aad string) []byte {
		header := fmt.Sprintf(`{"v":4,"ctx":%q,"kid":%q,"alg":%q,"nonce":%q,"local":true`, first.Context, first.KeyID, algorithm,
			base64.StdEncoding.EncodeToString(nonce))
		if aad != "" {
			header += fmt.Sprintf(`,"aad_len":%d`, len(aad))
		}
		header += "}"
		out := append(binary.BigEndian.AppendUint16(nil, uint16(len(header))), header...)
		return by.Seal(out, nonce, []byte("secret"), []byte(aad))
	}
	for algorithm, by := range map[string]cipher.AEAD{"AES-256-GCM": gcm, "ChaCha20-Poly1305": chacha} {
		for _, aad := range []string{"", "row 7"} {
			packed := frame(algorithm, by, aad)
			got, err := w.Decrypt(first.Context, packed, aad)
			if err != nil || string(got.Plaintext) != "secret" || !got.Rewrap || got.KeyID != first.KeyID {
				t.Errorf("%s, %q: got %+v, %v, want the plaintext, Rewrap and key %s",
					algorithm, aad, got, err, first.KeyID)
			}
			if _, err := w.Decrypt(first.Context, packed, aad+"x"); !errors.Is(err, fault.DecryptFailed) {
				t.Errorf("%s, other associated data: %v", algorithm, err)
			}
			if _, err := w.Decrypt("user-pii", packed, aad); !errors.Is(err, fault.ContextMismatch) {
				t.Errorf("%s, another context: %v", algorithm, err)
			}
		}
	}
	// This frame format is valid only under an imported key, not one that the cluster generated.
	own := w.MustEncrypt("general", "x", "").KeyID
	forged := bytes.Replace(frame("AES-256-GCM", gcm, ""), []byte(first.KeyID), []byte(own), 1)
	binary.BigEndian.PutUint16(forged, binary.BigEndian.Uint16(forged)+uint16(len(own)-len(first.KeyID)))
	if _, err := w.Decrypt("general", forged, ""); !errors.Is(err, fault.DecryptFailed) {
		t.Errorf("under a key of the cluster: %v", err)
	}
}

// importUpstreamSample imports all keys of the sample into the fixture's tenant.
func importUpstreamSample(w *testbed.Fixture, o *testbed.UpstreamSample) keyimport.LegacyResult {
	w.T.Helper()
	pair, err := w.Engine.Imports.CreateImport(w.T.Context(), w.Owner(), keys.HSM)
	if err != nil {
		w.T.Fatal(err)
	}
	in := o.Request()
	in.Import, in.Wrapped = pair.ID, testbed.WrapFor(w.T.(*testing.T), pair, o.PRK())
	out, err := w.Engine.Imports.ImportLegacy(w.T.Context(), w.Owner(), &in)
	if err != nil {
		w.T.Fatal(err)
	}
	return out
}

// unreadableStore fails to read keys from disk once dead is set.
type unreadableStore struct {
	usecase.Store
	dead bool
}

func (l *unreadableStore) View() usecase.View { return unreadableView{l.Store.View(), l} }

type unreadableView struct {
	usecase.View
	ledger *unreadableStore
}

func (v unreadableView) DiskKeyError() error {
	if v.ledger.dead {
		return errors.New("the disk is dead")
	}
	return nil
}

// A key that cannot be read must not be reported as missing, which would be a permanent error.
func TestUnreadableKeyIsNotReportedMissing(t *testing.T) {
	t.Parallel()
	l := &unreadableStore{}
	w := testbed.New(t, func(c *engine.Config) { l.Store = c.Store; c.Store = l })
	w.NewContext(w.Tenant, contexts.ContextSpec{Name: "general"})
	w.App = w.NewApplication(w.Tenant, "all", "general")
	o := testbed.ReadUpstreamSample(t)
	for _, packed := range [][]byte{o.Ciphertexts[0].Packed, o.Hybrid[0].Packed} { // the first is of this context, the second names none
		for _, dead := range []bool{false, true} {
			l.dead = dead
			want := error(fault.DecryptFailed)
			if dead {
				want = fault.StaleReplica
			}
			if _, err := w.Decrypt("general", packed, ""); !errors.Is(err, want) {
				t.Errorf("%.60s, dead %v: %v", packed, dead, err)
			}
		}
	}
}
