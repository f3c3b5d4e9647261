package envelope

import (
	"bytes"
	"testing"

	"cryptoserve/engine/crypto/algs"
)

// TestMessagesUnderOneKeyOpenAsOthers: a reader needs to know nothing of it.
func TestMessagesUnderOneKeyOpenAsOthers(t *testing.T) {
	for _, alg := range []algs.Name{algs.AES128GCM, algs.AES192GCM, algs.AES256GCM} {
		p := params(4)
		p.Algorithm = alg
		m, err := NewMessages(p, testDEK)
		if err != nil {
			t.Fatal(err)
		}
		for i := range 20 {
			plaintext, aad := bytes.Repeat([]byte{byte(i)}, i*10), bytes.Repeat([]byte("a"), i%3)
			before := []byte("before")
			frame, ok := bytes.CutPrefix(m.Seal(before, plaintext, aad), before)
			f, err := Parse(frame)
			if !ok || err != nil {
				t.Fatalf("got prefix preserved = %v and parse error %v, want true and nil", ok, err)
			}
			if got, err := f.Open(nil, testDEK, aad); err != nil || !bytes.Equal(got, plaintext) {
				t.Errorf("%s, message %d: %x, %v", alg, i, got, err)
			}
			if _, err := f.Open(nil, testDEK, append(aad, 'b')); err == nil {
				t.Errorf("%s, message %d opens with other associated data", alg, i)
			}
		}
	}
	for _, alg := range []algs.Name{algs.AES256CBC, algs.ChaCha20Poly1305, algs.X25519MLKEM768AES256GCM} {
		p := params(4)
		p.Algorithm = alg
		if _, err := NewMessages(p, testDEK); err == nil {
			t.Errorf("%s has a message key", alg)
		}
	}
}
