package keyimport_test

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"errors"
	"fmt"
	"testing"
	"time"

	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	sample "cryptoserve/engine/format/upstream"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/contexts"
	"cryptoserve/engine/service/keyimport"
	"cryptoserve/engine/usecase"
)

// Imported keys that never decrypted anything can be replaced. Keys known to be correct cannot.
func TestLegacyWithTheWrongSalt(t *testing.T) {
	w := testbed.New(t)
	ctx := t.Context()
	o := testbed.ReadUpstreamSample(t)
	w.NewContext(w.Tenant, contexts.ContextSpec{Name: "general"})
	w.App = w.NewApplication(w.Tenant, "all", "general", "user-pii", "payment-data")
	importAs := func(prk []byte) (keyimport.LegacyResult, error) {
		t.Helper()
		pair, err := w.Engine.Imports.CreateImport(ctx, w.Owner(), keys.HSM)
		if err != nil {
			t.Fatal(err)
		}
		in := o.Request()
		in.Pairs, in.Import, in.Wrapped = nil, pair.ID, testbed.WrapFor(t, pair, prk)
		return w.Engine.Imports.ImportLegacy(ctx, w.Owner(), &in)
	}
	first := o.Ciphertexts[0]
	opens := func() error {
		_, err := w.Decrypt(first.Context, first.Packed, string(first.AAD))
		return err
	}
	wrong, err := importAs(make([]byte, 32))
	if err != nil || !errors.Is(opens(), fault.DecryptFailed) {
		t.Fatalf("got %+v, %v, want the wrong key to import, and DecryptFailed on use", wrong, err)
	}
	right, err := importAs(o.PRK())
	if err != nil || right.Master == wrong.Master || opens() != nil {
		t.Fatalf("got %+v, %v, %v, want a different master key that decrypts", right, err, opens())
	}
	if err := w.Engine.FlushUsage(ctx); err != nil {
		t.Fatal(err)
	}
	other := make([]byte, 32)
	other[0] = 1
	if _, err := importAs(other); !errors.Is(err, fault.Conflict) || opens() != nil {
		t.Fatalf("keys that opened something were replaced: %v, %v", err, opens())
	}
	list, err := w.Engine.Imports.Legacies(ctx, w.Owner())
	if err != nil || len(list) != 2 || len(list[0].Contexts) != len(list[1].Contexts) || len(list[1].Contexts) == 0 {
		t.Fatalf("got %+v, %v, want 2 imports with the same nonzero number of contexts", list, err)
	}
	for _, c := range list[1].Contexts {
		if (c.Usage.Processed > 0) != (c.Name == first.Context) || c.Keys == 0 {
			t.Errorf("got %+v, want keys in every context and usage only in %s", c, first.Context)
		}
	}

	if _, err := w.Engine.Imports.DestroyLegacy(ctx, w.Owner(), wrong.Master, "wrong salt"); err != nil {
		t.Errorf("the wrong one: %v", err)
	}
	if _, err := w.Engine.Imports.DestroyLegacy(ctx, w.Owner(), right.Master, "over"); fault.CauseOf(err) != usecase.CauseLossRisk || opens() != nil {
		t.Errorf("one that is needed: %v", err)
	}
	if _, err := w.Engine.Imports.DestroyLegacy(ctx, w.Owner(), right.Master, ""); !errors.Is(err, fault.Malformed) {
		t.Errorf("without a reason: %v", err)
	}
	w.Clock.Store(int64(400 * 24 * time.Hour))
	if _, err := w.Engine.Imports.DestroyLegacy(ctx, w.Owner(), right.Master, "over"); err != nil || !errors.Is(opens(), fault.DecryptFailed) {
		t.Errorf("one that is not needed any more: %v, %v", err, opens())
	}
	if _, err := w.Engine.Imports.DestroyLegacy(ctx, w.Owner(), right.Master, "over"); !errors.Is(err, fault.Conflict) {
		t.Errorf("again: %v", err)
	}
	if _, err := importAs(o.PRK()); !errors.Is(err, fault.Conflict) {
		t.Errorf("imported while scheduled: %v", err)
	}
	w.Clock.Add(int64(8 * testbed.Day))
	for range 2 {
		if err := w.Engine.Periodic.RunTasks(ctx); err != nil || w.HSM.LegacyDropped.Load() != 2 {
			t.Errorf("%v, %d objects of destroyed master keys were removed from the token", err, w.HSM.LegacyDropped.Load())
		}
	}
	if again, err := importAs(o.PRK()); err != nil || again.Master <= right.Master || opens() != nil {
		t.Errorf("imported again: %+v, %v, %v", again, err, opens())
	}
}

// Upstream has one key pair per message, so an import can be too large for a single command.
func TestLegacyImportOfManyPairs(t *testing.T) {
	w := testbed.New(t)
	o := testbed.ReadUpstreamSample(t)
	w.NewContext(w.Tenant, contexts.ContextSpec{Name: "general"})
	master := importUpstreamSample(w, &o).Master
	stored := o.Pairs[0]
	row := sample.KeyPair{KeyID: stored.KeyID, Context: stored.Context, Algorithm: stored.Algorithm, Nonce: stored.Nonce, Encrypted: stored.Encrypted}
	wrapping, err := hkdf.Expand(sha256.New, o.PRK(), row.Info(), sample.WrappingBytes)
	if err != nil {
		t.Fatal(err)
	}
	private, err := row.Open(wrapping)
	if err != nil {
		t.Fatal(err)
	}
	block, err := aes.NewCipher(wrapping)
	if err != nil {
		t.Fatal(err)
	}
	gcm, err := cipher.NewGCM(block)
	if err != nil {
		t.Fatal(err)
	}
	in := keyimport.LegacyRequest{Master: master}
	for i := range 250 {
		p := row
		p.KeyID = fmt.Sprintf("%032x", i)
		p.Encrypted = gcm.Seal(nil, p.Nonce, private, []byte(p.Context+":"+p.KeyID+":"+p.Algorithm))
		in.Pairs = append(in.Pairs, p)
	}
	for range 2 { // as after an interrupted import
		if out, err := w.Engine.Imports.ImportLegacy(t.Context(), w.Owner(), &in); err != nil || out.Keys != 250 {
			t.Fatalf("got %+v, %v, want 250 imported keys", out, err)
		}
	}
	list, err := w.Engine.Imports.Legacies(t.Context(), w.Owner())
	if err != nil || len(list) != 1 {
		t.Fatalf("got %+v, %v, want 1 import", list, err)
	}
	pairs := 0
	for _, c := range list[0].Contexts {
		pairs += c.HybridKeys
	}
	if pairs != 251 {
		t.Errorf("%d pairs are here", pairs)
	}
}

// An import cannot tell whether an unused key version is wrong, so the version that it replaces keeps decrypting until its
// own master key is destroyed.
func TestInvariant17ImportLosesNoKey(t *testing.T) {
	w := testbed.New(t)
	ctx := t.Context()
	o := testbed.ReadUpstreamSample(t)
	w.NewContext(w.Tenant, contexts.ContextSpec{Name: "general"})
	w.App = w.NewApplication(w.Tenant, "all", "general", "user-pii", "payment-data")
	importAs := func(prk []byte, tenant string) uint32 {
		t.Helper()
		pair, err := w.Engine.Imports.CreateImport(ctx, w.Owner(), keys.HSM)
		if err != nil {
			t.Fatal(err)
		}
		in := o.Request()
		in.Pairs, in.Import, in.Wrapped = nil, pair.ID, testbed.WrapFor(t, pair, prk)
		for i := range in.Versions {
			in.Versions[i].Tenant += tenant
		}
		out, err := w.Engine.Imports.ImportLegacy(ctx, w.Owner(), &in)
		if err != nil {
			t.Fatal(err)
		}
		return out.Master
	}
	first := o.Ciphertexts[0]
	opens := func() error {
		_, err := w.Decrypt(first.Context, first.Packed, string(first.AAD))
		return err
	}
	importAs(o.PRK(), "-wrong")
	if !errors.Is(opens(), fault.DecryptFailed) {
		t.Fatalf("with the wrong upstream tenant: %v", opens())
	}
	right := importAs(o.PRK(), "")
	wrong := importAs(make([]byte, 32), "")
	if err := opens(); err != nil {
		t.Fatalf("after the replacement: %v", err)
	}
	if _, err := w.Engine.Imports.DestroyLegacy(ctx, w.Owner(), wrong, "wrong salt"); err != nil {
		t.Fatal(err)
	}
	w.Clock.Store(int64(400 * testbed.Day))
	for range 2 {
		if err := errors.Join(w.Engine.FlushUsage(ctx), w.Engine.Periodic.RunTasks(ctx), opens()); err != nil {
			t.Fatalf("after the destruction of the replacement: %v", err)
		}
		w.Clock.Add(int64(400 * testbed.Day))
	}
	if _, err := w.Engine.Imports.DestroyLegacy(ctx, w.Owner(), right, "over"); err != nil || !errors.Is(opens(), fault.DecryptFailed) {
		t.Errorf("after the destruction of its own master key: %v, %v", err, opens())
	}
}
