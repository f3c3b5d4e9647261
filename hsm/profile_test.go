package hsm

import (
	"bytes"
	"crypto/aes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"reflect"
	"strings"
	"testing"

	"github.com/miekg/pkcs11"

	"cryptoserve/engine/fault"
	"cryptoserve/hsm/internal/p11"
)

func TestProfiles(t *testing.T) {
	names, makers := map[string]bool{}, map[string]bool{}
	for _, p := range Profiles() {
		if names[p.Name] || p.Module == "" || p.Tried == "" || len(p.Sources) == 0 {
			t.Errorf("%s: it is there twice, or does not say for what it is, how it was tried or from which documents it is", p.Name)
		}
		names[p.Name] = true
		for _, m := range p.Makers {
			if makers[m] || profileOf("", m).Name != p.Name {
				t.Errorf("%s: modules of %s get %s", p.Name, m, profileOf("", m).Name)
			}
			makers[m] = true
		}
		again, err := ParseProfile([]byte(p.String()))
		if err != nil || !reflect.DeepEqual(*again, p) {
			t.Errorf("%s: written and read it is another one: %v\n%s", p.Name, err, &p)
		}
	}
	if p := profileOf("PKCS#11 Kit", "SoftHSM project"); p.Name != "p11-kit" {
		t.Errorf("SoftHSM behind p11-kit gets %s", p.Name)
	}
	if p := profileOf("Somebody", "else"); p.Name != standard {
		t.Errorf("an unknown module gets %s", p.Name)
	}
}

func TestParseProfileRefuses(t *testing.T) {
	for text, says := range map[string]string{
		"":                                      "empty",
		"name: [":                               "cannot be read",
		"name: x\nkeyz: full":                   "keyz",
		"keys: full":                            "name: is required",
		"name: x\nkeys: half":                   `"half" is neither`,
		"name: x\nmade: [cs-wrap-secret-1]":     "cs-wrap-secret-1",
		"name: x\nomit: {rsa: []}":              `"rsa" is none`,
		"name: x\nomit: {all: [CKA_SENSITIVE]}": "CKA_SENSITIVE",
		"name: x\nomit: {all: [CKA_EXTRACTABLE]}": "CKA_EXTRACTABLE",
		"name: x\nomit: {aes: [CKA_DECRYPT]}":     "derive-only",
		"name: x\ntrust: maybe":                   "trust",
		"name: x\ngcm_nonce: dice":                "gcm_nonce",
		"name: x\nmax_message: 10":                "max_message",
		"name: x\nsessions: -1":                   "sessions",
	} {
		if _, err := ParseProfile([]byte(text)); !errors.Is(err, fault.Malformed) || !strings.Contains(err.Error(), says) {
			t.Errorf("%q: %v", text, err)
		}
	}
	if _, err := ProfileNamed("nobody"); !errors.Is(err, fault.Malformed) || !strings.Contains(err.Error(), "softhsm2") {
		t.Errorf("an unknown name: %v", err)
	}
}

// Clusters store the check values of wrapping keys, so they must stay what they were, whatever way the token lets the zeros in.
func TestCheckValueOfAWrappingKey(t *testing.T) {
	r := newToken(t)
	key := bytes.Repeat([]byte{7}, keyBytes)
	wrapped := keyWrapOfZeros(t, key)
	want := sha256.Sum256(wrapped)
	withSession(t, r, func(s *session) {
		h, err := r.module.CreateObject(s.handle, append(encodeAttributes(usages(secretUsages, pkcs11.CKA_WRAP)),
			pkcs11.NewAttribute(pkcs11.CKA_CLASS, pkcs11.CKO_SECRET_KEY), pkcs11.NewAttribute(pkcs11.CKA_KEY_TYPE, pkcs11.CKK_AES),
			pkcs11.NewAttribute(pkcs11.CKA_TOKEN, false), pkcs11.NewAttribute(pkcs11.CKA_VALUE, key)))
		if err != nil {
			t.Fatal(err)
		}
		for _, refused := range []error{nil, pkcs11.Error(pkcs11.CKR_ATTRIBUTE_VALUE_INVALID)} {
			if refused != nil {
				r.faults.Set("C_CreateObject", p11.Fault{Err: refused})
			}
			if got, err := r.wrappingKCV(s, h); err != nil || !bytes.Equal(got, want[:kcvBytes]) {
				t.Errorf("C_CreateObject answers %v: %x, %v", refused, got, err)
			}
		}
	})
}

// keyWrapOfZeros is the wrapping function W of RFC 3394 over RFC 5649's initial value and 32 zero bytes.
func keyWrapOfZeros(t *testing.T, key []byte) []byte {
	block, err := aes.NewCipher(key)
	if err != nil {
		t.Fatal(err)
	}
	out := append([]byte{0xa6, 0x59, 0x59, 0xa6, 0, 0, 0, keyBytes}, make([]byte, keyBytes)...)
	n := keyBytes / 8
	for i := range 6 * n {
		half := out[8*(i%n+1) : 8*(i%n+2)]
		b := append(bytes.Clone(out[:8]), half...)
		block.Encrypt(b, b)
		binary.BigEndian.PutUint64(out, binary.BigEndian.Uint64(b)^uint64(i+1)) // #nosec G115 -- small
		copy(half, b[8:])
	}
	return out
}

// A token that takes no secret key in clear is as good as another one.
func TestProofWithoutImport(t *testing.T) {
	r := newToken(t)
	before := r.KeyCheckValues()
	r.faults.Set("C_CreateObject", p11.Fault{Err: pkcs11.Error(pkcs11.CKR_ATTRIBUTE_VALUE_INVALID)})
	if err := r.Load(t.Context()); err != nil {
		t.Fatal(err)
	}
	if !reflect.DeepEqual(r.KeyCheckValues(), before) {
		t.Error("other check values")
	}
}

func minimal(tb testing.TB) *Profile {
	tb.Helper()
	p, err := ProfileNamed("minimal")
	if err != nil {
		tb.Fatal(err)
	}
	return p
}

func TestDeriveOnlyComesBack(t *testing.T) {
	r := newRig(t)
	r.cfg.Profile = minimal(t)
	r.open(t)
	if err := r.Provision(t.Context()); err != nil {
		t.Fatal(err)
	}
	want := r.mustExpand(t)
	r.run(t)
	r.faults.Set("C_SignInit", p11.Fault{Err: pkcs11.Error(pkcs11.CKR_DEVICE_REMOVED), Times: 1})
	if _, err := r.Expand(t.Context(), nil, 32); !errors.Is(err, fault.HSMUnavailable) {
		t.Errorf("the token is gone, and: %v", err)
	}
	r.waitUp(t)
	if !bytes.Equal(r.mustExpand(t), want) {
		t.Error("another key after the outage")
	}
}

func TestFullTokenIsNotDeriveOnly(t *testing.T) {
	r := newToken(t)
	r.closeNow(t)
	r.cfg.Profile = minimal(t)
	if err := r.open(t).Load(t.Context()); !errors.Is(err, fault.Conflict) || !strings.Contains(err.Error(), "CKA_EXTRACTABLE") {
		t.Errorf("got %v", err)
	}
}
