package hsm

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/miekg/pkcs11"

	"cryptoserve/engine/fault"
	"cryptoserve/hsm/internal/p11/p11test"
	"cryptoserve/tools/dev/testenv"
)

// openJoiner opens a token that is prepared to receive the cluster keys.
func openJoiner(tb testing.TB) *fixture {
	tb.Helper()
	_, joiner := newPair(tb)
	return joiner.open(tb)
}

// mustHaveNothing fails the test unless the token is unprovisioned, with no cluster keys stored or loaded.
func (r *fixture) mustHaveNothing(tb testing.TB) {
	tb.Helper()
	for _, label := range sharedLabels() {
		if left := r.has(tb, label); len(left) > 0 {
			tb.Errorf("left: %v", left)
		}
	}
	if r.MasterKCV() != nil {
		tb.Error("keys are loaded")
	}
	if provisioned, err := r.Provisioned(tb.Context()); provisioned || err != nil {
		tb.Errorf("Provisioned: %v, %v", provisioned, err)
	}
	if err := r.Load(tb.Context()); !errors.Is(err, ErrNotProvisioned) {
		tb.Errorf("Load: %v", err)
	}
}

// mustReceive checks that the token can still receive the valid transfer.
func (r *fixture) mustReceive(tb testing.TB) {
	tb.Helper()
	if err := r.ReceiveKeys(tb.Context(), transferTemplate.transfer); err != nil {
		tb.Fatalf("the right transfer afterwards: %v", err)
	}
	if label, differs := transferTemplate.transfer.KeyCheckValues.differs(r.KeyCheckValues()); differs {
		tb.Errorf("another %s", label)
	}
	if left := r.has(tb, LabelJoin); len(left) > 0 {
		tb.Errorf("left: %v", left)
	}
}

func TestReceiveRefusesWrongTransfers(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	r := openJoiner(t)
	damaged := func(b []byte) []byte {
		b = bytes.Clone(b)
		b[100] ^= 1
		return b
	}
	cases := []struct {
		name string
		edit func(*Transfer)
		kind fault.Kind
		says string
	}{
		{"empty", func(tr *Transfer) { *tr = Transfer{} }, fault.Malformed, "hash"},
		{"unknown hash", func(tr *Transfer) { tr.OAEPHash = "MD5" }, fault.Malformed, "hash"},
		{"short blob", func(tr *Transfer) { tr.WrapSecret = tr.WrapSecret[:511] }, fault.Malformed, LabelWrapSecret + " is 511 bytes"},
		{"no blob", func(tr *Transfer) { tr.Master = nil }, fault.Malformed, LabelMaster + " is 0 bytes"},
		{"damaged master", func(tr *Transfer) { tr.Master = damaged(tr.Master) }, fault.Malformed, "transferred key " + LabelMaster},
		{"damaged third", func(tr *Transfer) { tr.WrapSecret = damaged(tr.WrapSecret) }, fault.Malformed, "transferred key " + LabelWrapSecret},
		{"for another token", func(tr *Transfer) { tr.Master = transferTemplate.other }, fault.Malformed, "cannot be unwrapped"},
		{"wrapping keys swapped", func(tr *Transfer) {
			tr.WrapPrivate, tr.WrapSecret = tr.WrapSecret, tr.WrapPrivate
		}, fault.Conflict, LabelWrapPrivate},
		{"master swapped", func(tr *Transfer) { tr.Master, tr.WrapSecret = tr.WrapSecret, tr.Master }, fault.Conflict, LabelMaster},
		{"one key twice", func(tr *Transfer) { tr.WrapSecret = tr.WrapPrivate }, fault.Conflict, LabelWrapSecret},
		{"another check value", func(tr *Transfer) {
			tr.KeyCheckValues.WrapSecret = bytes.Clone(tr.KeyCheckValues.WrapSecret)
			tr.KeyCheckValues.WrapSecret[7] ^= 1
		}, fault.Conflict, LabelWrapSecret},
		{"no check value", func(tr *Transfer) { tr.KeyCheckValues.Master = nil }, fault.Conflict, LabelMaster},
		{"short check value", func(tr *Transfer) {
			tr.KeyCheckValues.WrapPrivate = tr.KeyCheckValues.WrapPrivate[:4]
		}, fault.Conflict, LabelWrapPrivate},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			transfer := transferTemplate.transfer
			c.edit(&transfer)
			err := r.ReceiveKeys(t.Context(), transfer)
			if fault.Of(err) != c.kind || !strings.Contains(err.Error(), c.says) {
				t.Errorf("ReceiveKeys: got %v, want %v containing %q", err, c.kind, c.says)
			}
			if _, down := r.DownSince(); down {
				t.Fatal("the token counts as down")
			}
			r.mustHaveNothing(t)
		})
	}
	r.mustReceive(t)
}

func TestReceiveFailsHalfWay(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	full := pkcs11.Error(pkcs11.CKR_DEVICE_MEMORY)
	cases := []struct {
		name  string
		call  string
		fault p11test.Fault
	}{
		{"the first key", "C_UnwrapKey", p11test.Fault{Err: full, Times: 1}},
		{"the third key", "C_UnwrapKey", p11test.Fault{Err: full, After: 2, Times: 1}},
		{"reading back", "C_GetAttributeValue", p11test.Fault{Err: pkcs11.Error(pkcs11.CKR_ATTRIBUTE_TYPE_INVALID), After: 4, Times: 2}},
		{"the proof", "C_WrapKey", p11test.Fault{Err: full, Times: 1}},
		{"the proof after the token was opened anew", "C_WrapKey", p11test.Fault{Err: full, After: 4, Times: 1}},
		{"cs-join stays", "C_DestroyObject", p11test.Fault{Err: full, After: 10, Times: 1}},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			r := openJoiner(t)
			r.faults.Set(c.call, c.fault)
			if err := r.ReceiveKeys(t.Context(), transferTemplate.transfer); err == nil {
				t.Fatal("no error")
			}
			r.faults.Clear()
			r.mustHaveNothing(t)
			r.mustReceive(t)
			r.mustExpand(t)
		})
	}
}

// Keys left behind by an HSM failure during a transfer must not be used, and the next attempt must delete them.
func TestReceiveIsCutOff(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	cases := []struct {
		name string
		cut  func(*fixture)
	}{
		{"the token goes after the second key", func(r *fixture) {
			gone := pkcs11.Error(pkcs11.CKR_DEVICE_REMOVED)
			r.faults.Set("C_UnwrapKey", p11test.Fault{Err: gone, After: 2, Hook: func() { r.faults.Set("C_FindObjects", p11test.Fault{Err: gone}) }})
		}},
		{"the token does not come back", func(r *fixture) {
			r.faults.Set("C_Initialize", p11test.Fault{Err: pkcs11.Error(pkcs11.CKR_GENERAL_ERROR)})
		}},
		{"the process ends before cs-join is deleted", func(r *fixture) {
			// The two verification passes each delete three session objects. The next deletion is the first key of the
			// cs-join pair.
			r.faults.Set("C_DestroyObject", p11test.Fault{Err: pkcs11.Error(pkcs11.CKR_DEVICE_REMOVED), After: 6})
		}},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			r := openJoiner(t)
			c.cut(r)
			err := r.ReceiveKeys(t.Context(), transferTemplate.transfer)
			if !errors.Is(err, fault.HSMUnavailable) {
				t.Fatalf("ReceiveKeys: got %v, want HSMUnavailable", err)
			}
			if _, down := r.DownSince(); !down {
				t.Error("the token does not count as down")
			}
			r.faults.Clear()
			r.run(t)
			r.waitUp(t)
			if left := r.has(t, LabelMaster); len(left) == 0 {
				t.Fatal("nothing is left: this shows nothing")
			}
			if provisioned, err := r.Provisioned(t.Context()); provisioned || err != nil {
				t.Errorf("Provisioned: %v, %v", provisioned, err)
			}
			if err := r.Load(t.Context()); !errors.Is(err, ErrNotProvisioned) || !strings.Contains(err.Error(), LabelJoin) {
				t.Errorf("Load: %v", err)
			}
			if err := r.AdoptKeys(t.Context(), transferTemplate.transfer.KeyCheckValues); !errors.Is(err, fault.Conflict) {
				t.Errorf("AdoptKeys: %v", err)
			}
			r.mustReceive(t)
		})
	}
}

// On a full disk, SoftHSM2 returns CKR_OK but leaves an empty object file. This is simulated for each of the three keys.
func TestReceiveFindsEmptyObjectFiles(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for which := range 3 {
		r := openJoiner(t)
		before := objectFiles(t, r)
		r.faults.Set("C_Finalize", p11test.Fault{Times: 1, Hook: func() {
			made := slices.DeleteFunc(objectFiles(t, r), func(path string) bool { return slices.Contains(before, path) })
			if len(made) != 3 {
				t.Fatalf("%d new object files", len(made))
			}
			if err := os.Truncate(made[which], 0); err != nil {
				t.Fatal(err)
			}
		}})
		if err := r.ReceiveKeys(t.Context(), transferTemplate.transfer); err == nil {
			t.Errorf("object %d: no error", which)
		}
		r.mustHaveNothing(t)
		r.mustReceive(t)
		r.closeNow(t)
	}
}

// objectFiles returns the object files of all tokens in the store.
func objectFiles(tb testing.TB, r *fixture) []string {
	tb.Helper()
	files, err := filepath.Glob(filepath.Join(r.store.Tokens(), "*", "*.object"))
	if err != nil {
		tb.Fatal(err)
	}
	return slices.DeleteFunc(files, func(path string) bool { return filepath.Base(path) == "token.object" })
}

func TestReceiveNeedsCSJoin(t *testing.T) {
	t.Parallel()
	r := newFixture(t).open(t)
	if err := r.ReceiveKeys(t.Context(), Transfer{}); !errors.Is(err, ErrNotProvisioned) || !strings.Contains(err.Error(), LabelJoin) {
		t.Errorf("an empty token: %v", err)
	}
	if err := r.Provision(t.Context()); err != nil {
		t.Fatal(err)
	}
	none := Transfer{KeyCheckValues: KCVs{make([]byte, 8), make([]byte, 8), make([]byte, 8)}}
	if err := r.ReceiveKeys(t.Context(), none); !errors.Is(err, ErrOtherMaster) {
		t.Errorf("a token of another cluster: %v", err)
	}
}

func TestPrepareJoin(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	_, r := newPair(t)
	r.open(t)
	// PrepareJoin must delete the keys left by an incomplete transfer, along with the old cs-join key pair.
	withSession(t, r, func(s *session) {
		if err := r.unwrapKeys("test", s, &transferTemplate.transfer, &joinSpec, r.generationSpecs(1)); err != nil {
			t.Fatal(err)
		}
	})
	again, err := r.PrepareJoin(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(again.Node, transferTemplate.join.Node) {
		t.Error("another node key")
	}
	if bytes.Equal(again.Join, transferTemplate.join.Join) {
		t.Error("the same join key")
	}
	if again.OAEPHash != SHA1 {
		t.Errorf("SoftHSM2 unwraps with %s", again.OAEPHash)
	}
	if _, err := parseJoinKey("test", again.Join); err != nil {
		t.Errorf("the other side refuses the join key: %v", err)
	}
	if got := r.has(t, "cs-"); !slices.Equal(got, []string{LabelJoin, LabelJoin, LabelNode, LabelNode}) {
		t.Errorf("the token has %v", got)
	}
	r.mustHaveNothing(t)
	if err := r.ReceiveKeys(t.Context(), transferTemplate.transfer); !errors.Is(err, fault.Malformed) {
		t.Errorf("a transfer for the pair of an earlier try: %v", err)
	}

	// A failure midway must not leave an incomplete key pair.
	r.faults.Set("C_GenerateKeyPair", p11test.Fault{Err: pkcs11.Error(pkcs11.CKR_DEVICE_MEMORY), Times: 1})
	if _, err := r.PrepareJoin(t.Context()); err == nil {
		t.Error("no error")
	}
	if left := r.has(t, LabelJoin); len(left) > 0 {
		t.Errorf("left: %v", left)
	}
	if err := r.Provision(t.Context()); !errors.Is(err, fault.Conflict) {
		t.Errorf("Provision beside a node key: %v", err)
	}
}

func TestPrepareJoinSparesKeysInUse(t *testing.T) {
	t.Parallel()
	r := newToken(t)
	for name, f := range map[string]func() error{
		"alone": func() error { _, err := r.PrepareJoin(t.Context()); return err },
		"beside a cs-join": func() error {
			withSession(t, r, func(s *session) {
				template := (&object{class: pkcs11.CKO_PUBLIC_KEY, attributes: joinSpec.public.attributes[:5]}).template(LabelJoin)
				if _, err := r.module.CreateObject(s.handle, append(template,
					pkcs11.NewAttribute(pkcs11.CKA_MODULUS, make([]byte, 512)),
					pkcs11.NewAttribute(pkcs11.CKA_PUBLIC_EXPONENT, []byte{1, 0, 1}))); err != nil {
					t.Fatal(err)
				}
			})
			_, err := r.PrepareJoin(t.Context())
			return errors.Join(err, mustFail(t, r.ReceiveKeys(t.Context(), transferTemplate.transfer)))
		},
	} {
		if err := f(); !errors.Is(err, fault.Conflict) {
			t.Errorf("%s: got %v, want Conflict", name, err)
		}
		r.mustExpand(t)
		if got := r.has(t, LabelMaster); len(got) != 1 {
			t.Fatalf("%s: the token has %v", name, got)
		}
	}
}

func mustFail(tb testing.TB, err error) error {
	tb.Helper()
	if err == nil {
		tb.Error("no error")
	}
	return err
}

func TestNodeLabels(t *testing.T) {
	for label, good := range map[string]bool{
		"": true, LabelNode: true, "cs-node-2": true, "cs-node-node-0a1b": true,
		"cs-node-": false, "cs-node-A": false, "cs-nodes": false, LabelMaster: false, "node": false,
		"cs-node-" + strings.Repeat("a", 57): false,
	} {
		c := Config{Module: "m", TokenLabel: "t", NodeLabel: label}
		if _, err := c.withDefaults(); (err == nil) != good {
			t.Errorf("%q: got %v, want valid = %t", label, err, good)
		}
	}
}

// Two nodes that share a token must have the same cluster keys but separate node keys.
func TestAdoptKeys(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	first := newToken(t)
	want, kcvs, node := first.mustExpand(t), first.KeyCheckValues(), spki(first.NodeSigner().Public())
	first.closeNow(t)

	r := fixtureFor(t, first.cfg.Module, first.store, testLabel)
	r.cfg.NodeLabel = "cs-node-b"
	r.open(t)
	provisioned, err := r.Provisioned(t.Context())
	if provisioned || !errors.Is(err, fault.Conflict) || !strings.Contains(err.Error(), "no node key cs-node-b") {
		t.Errorf("Provisioned: %v, %v", provisioned, err)
	}
	if err := r.AdoptKeys(t.Context(), KCVs{kcvs.Master, kcvs.WrapSecret, kcvs.WrapPrivate}); !errors.Is(err, ErrOtherMaster) {
		t.Errorf("other check values: %v", err)
	}
	// Fail the verification that follows node key generation.
	r.faults.Set("C_WrapKey", p11test.Fault{Err: pkcs11.Error(pkcs11.CKR_DEVICE_MEMORY), After: 2, Times: 1})
	if err := r.AdoptKeys(t.Context(), kcvs); err == nil {
		t.Error("no error")
	}
	if left := r.has(t, "cs-node-"); len(left) > 0 || r.MasterKCV() != nil {
		t.Errorf("left: %v", left)
	}
	for range 2 {
		if err := r.AdoptKeys(t.Context(), kcvs); err != nil {
			t.Fatal(err)
		}
	}
	if !bytes.Equal(r.mustExpand(t), want) {
		t.Error("another key")
	}
	own := spki(r.NodeSigner().Public())
	if bytes.Equal(own, node) {
		t.Error("both nodes have one node key")
	}
	r.closeNow(t)
	for label, key := range map[string][]byte{"cs-node-b": own, LabelNode: node} {
		r.cfg.NodeLabel = label
		if err := r.open(t).Load(t.Context()); err != nil {
			t.Fatal(err)
		}
		if !bytes.Equal(spki(r.NodeSigner().Public()), key) {
			t.Errorf("another key under %s", label)
		}
		r.closeNow(t)
	}

	// On a copied token, the owner of the default cs-node key cannot be determined.
	r.cfg.NodeLabel = LabelNode
	err = r.open(t).AdoptKeys(t.Context(), kcvs)
	if !errors.Is(err, fault.Conflict) || !strings.Contains(err.Error(), "unique key label") {
		t.Errorf("another node's key: %v", err)
	}
	destroyLabel(t, r, LabelWrapSecret)
	if err := r.AdoptKeys(t.Context(), kcvs); !errors.Is(err, ErrNotProvisioned) || !strings.Contains(err.Error(), LabelWrapSecret) {
		t.Errorf("a missing key: %v", err)
	}
}
