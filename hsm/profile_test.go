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
	"cryptoserve/hsm/internal/p11/p11test"
	"cryptoserve/tools/dev/testenv"
)

// Clusters store the key check values of wrapping keys, so the value must be stable whether or not the HSM can import
// the all-zero key with C_CreateObject.
func TestCheckValueOfAWrappingKey(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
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
				r.faults.Set("C_CreateObject", p11test.Fault{Err: refused})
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

// An HSM that rejects plaintext key import must load and produce the same key check values.
func TestProofWithoutImport(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	r := newToken(t)
	before := r.KeyCheckValues()
	r.faults.Set("C_CreateObject", p11test.Fault{Err: pkcs11.Error(pkcs11.CKR_ATTRIBUTE_VALUE_INVALID)})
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
	testenv.Slow(t)
	t.Parallel()
	r := newFixture(t)
	r.cfg.Profile = minimal(t)
	r.open(t)
	if err := r.Provision(t.Context()); err != nil {
		t.Fatal(err)
	}
	want := r.mustExpand(t)
	r.run(t)
	r.faults.Set("C_SignInit", p11test.Fault{Err: pkcs11.Error(pkcs11.CKR_DEVICE_REMOVED), Times: 1})
	if _, err := r.Expand(t.Context(), nil, 32); !errors.Is(err, fault.HSMUnavailable) {
		t.Errorf("the token is gone, and: %v", err)
	}
	r.waitUp(t)
	if !bytes.Equal(r.mustExpand(t), want) {
		t.Error("another key after the outage")
	}
}

func TestFullTokenIsNotDeriveOnly(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r := newToken(t)
	r.closeNow(t)
	r.cfg.Profile = minimal(t)
	if err := r.open(t).Load(t.Context()); !errors.Is(err, fault.Conflict) || !strings.Contains(err.Error(), "CKA_EXTRACTABLE") {
		t.Errorf("Load: got %v, want Conflict containing \"CKA_EXTRACTABLE\"", err)
	}
}
