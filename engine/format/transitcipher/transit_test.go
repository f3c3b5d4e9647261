package transitcipher

import (
	"bytes"
	"errors"
	"math"
	"testing"

	"cryptoserve/engine/crypto/aead"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
)

// golden holds ciphertexts that an independent implementation (Python's cryptography package) computed from the inputs
// below. The convergent ones have no associated data.
var golden = []struct {
	params Params
	text   string
}{
	{Params{algs.AES128GCM, false, false}, "vault:v7:ZGVmZ2hpamtsbW5vag4vzLV23YLvirnAUuX3GdOJkeIpcOUpaQ=="},
	{Params{algs.AES128GCM, true, false}, "vault:v7:ZGVmZ2hpamtsbW5vIbC8VraDIeD0jK0r5PTfGjXTtH7pJQKR6g=="},
	{Params{algs.AES128GCM, true, true}, "vault:v7:zj57zZk6s5avTjmZDm8auIWj4WWLFz/0vEuaH3IroCQxXsr+9g=="},
	{Params{algs.AES256GCM, false, false}, "vault:v7:ZGVmZ2hpamtsbW5vOHe/DxedM+ZKnoMPLTWj36NwBqRZ+j7AxQ=="},
	{Params{algs.AES256GCM, true, false}, "vault:v7:ZGVmZ2hpamtsbW5v3Djav9clowViD4zh5IG0pl24hRUzb5p1TQ=="},
	{Params{algs.AES256GCM, true, true}, "vault:v7:/Cjn3y5PQHnGGjqO7HheKHgbPKwqluVgsyYfsIh9kv1MUFqWWQ=="},
	{Params{algs.ChaCha20Poly1305, false, false}, "vault:v7:ZGVmZ2hpamtsbW5vRH3ao/bREyqPVQJCR/6njr1dHQJSmGAS/w=="},
	{Params{algs.ChaCha20Poly1305, true, false}, "vault:v7:ZGVmZ2hpamtsbW5vxYWqqd4F5DqFx9GZJiqP7u5QBoA38Okahw=="},
	{Params{algs.ChaCha20Poly1305, true, true}, "vault:v7:/Cjn3y5PQHnGGjqOn1cTlzIF5J6I4Oqph9zw1dt39HXs5wLfvA=="},
}

var plaintext, context = []byte("plaintext"), []byte("context")

func inputs(p Params) (key, associated []byte) {
	for i := range aead.KeyBytes(p.Algorithm) {
		key = append(key, byte(i))
	}
	if p.Convergent {
		return key, nil
	}
	return key, []byte("associated")
}

func TestGolden(t *testing.T) {
	for _, g := range golden {
		p := g.params
		key, associated := inputs(p)
		version, body, err := Standard.Parse([]byte(g.text))
		if err != nil || version != 7 {
			t.Fatalf("%+v: version %d, %v", p, version, err)
		}
		if got, err := p.Open(nil, key, context, body, associated); err != nil || !bytes.Equal(got, plaintext) {
			t.Errorf("%+v: decrypted %q, %v", p, got, err)
		}
		if _, err := p.Open(nil, key, context, body, []byte("other")); !errors.Is(err, aead.ErrOpen) {
			t.Errorf("%+v with other associated data: %v", p, err)
		}
		if _, err := p.Open(nil, key, []byte("other"), body, associated); errors.Is(err, aead.ErrOpen) != p.Derived {
			t.Errorf("%+v with another context: %v", p, err)
		}
		sealed, err := p.Seal([]byte("x"), key, context, plaintext, associated)
		if err != nil || sealed[0] != 'x' {
			t.Fatalf("%+v: got %x, %v, want the ciphertext appended to the prefix x", p, sealed, err)
		}
		if text := string(Standard.Append(nil, 7, sealed[1:])); (text == g.text) != p.Convergent || len(text) != len(g.text) {
			t.Errorf("%+v: encrypted to %s", p, text)
		}
		if got, err := p.Open(nil, key, context, sealed[1:], associated); err != nil || !bytes.Equal(got, plaintext) {
			t.Errorf("%+v: round trip: %q, %v", p, got, err)
		}
	}
}

func TestSealRejectsUnsafeInput(t *testing.T) {
	for _, g := range golden {
		p := g.params
		key, _ := inputs(p)
		if _, err := p.Seal(nil, key, nil, plaintext, nil); errors.Is(err, fault.Malformed) != p.Derived {
			t.Errorf("%+v without a context: %v", p, err)
		}
		if _, err := p.Seal(nil, key, context, plaintext, []byte("a")); errors.Is(err, fault.Malformed) != p.Convergent {
			t.Errorf("%+v with associated data: %v", p, err)
		}
	}
}

func TestParse(t *testing.T) {
	for text, want := range map[string]uint32{
		"vault:v1:+/8=": 1, "vault:v0:+/8=": 1, "vault:v12:+/8=\n": 12, "vault:v4294967295:+/8=": math.MaxUint32,
		"": 0, "vault:v1": 0, "vault:v:+/8=": 0, "vault:1:+/8=": 0, "v1:+/8=": 0, "1:+/8=": 0, "vault:v-1:+/8=": 0, "vault:v+1:+/8=": 0,
		"vault:v4294967296:+/8=": 0, "vault:v1:+/8=:": 0, "vault:v1:+/8": 0, "vault:v1:-_8": 0,
	} {
		version, body, err := Standard.Parse([]byte(text))
		if version != want || errors.Is(err, ErrText) != (want == 0) || want != 0 && string(body) != "\xfb\xff" {
			t.Errorf("%q: version %d, %x, %v", text, version, body, err)
		}
	}
	if text := JWS.Append(nil, 2, []byte("\xfb\xff")); string(text) != "vault:v2:-_8" {
		t.Errorf("JWS encoding: %s", text)
	}
}

// FuzzOpen checks that parsing round-trips, and that only the golden bodies decrypt.
func FuzzOpen(f *testing.F) {
	for _, g := range golden {
		f.Add([]byte(g.text))
	}
	f.Add([]byte("vault:v0:"))
	f.Fuzz(func(t *testing.T, text []byte) {
		for _, e := range []Encoding{Standard, JWS} {
			version, body, err := e.Parse(text)
			if err != nil {
				continue
			}
			again := e.Append(nil, version, body)
			if v, b, err := e.Parse(again); err != nil || v != version || v == 0 || !bytes.Equal(b, body) || len(again) > e.MaxLength(len(body)) {
				t.Fatalf("%q became %q: %v", text, again, err)
			}
			for _, g := range golden {
				key, associated := inputs(g.params)
				_, err := g.params.Open(nil, key, context, body, associated)
				if (err == nil) != (string(Standard.Append(nil, 7, body)) == g.text) {
					t.Fatalf("%+v, %q: got %v, want the golden ciphertext, and no other, to decrypt", g.params, text, err)
				}
			}
		}
	})
}
