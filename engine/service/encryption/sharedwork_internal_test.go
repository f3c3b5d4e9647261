package encryption

import (
	"bytes"
	"testing"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/format/transitcipher"
	"cryptoserve/engine/record/keys"
)

func TestTransitKeysAreDerivedOncePerVersionAndContext(t *testing.T) {
	t.Parallel()
	for derived, want := range map[bool]int{false: 2, true: 6} {
		shared := newSharedWork()
		ciphers := map[*transitcipher.Cipher]bool{}

		for item := range 60 {
			c, err := shared.transitCipher(TransitKey{
				Version: &keys.Version{ID: []string{"one", "two"}[item%2]},
				Params:  transitcipher.Params{Algorithm: algs.AES256GCM, Derived: derived},
				DEK:     bytes.Repeat([]byte{1}, 32),
				Context: []byte{byte(item % 3)},
			})
			if err != nil {
				t.Fatal(err)
			}
			ciphers[c] = true
		}
		if len(ciphers) != want {
			t.Errorf("derived %v: got %d derivations, want %d", derived, len(ciphers), want)
		}

		shared.release()
		for c := range ciphers {
			if _, err := c.Seal(nil, nil, nil); err == nil {
				t.Errorf("derived %v: a cipher still encrypts after release", derived)
			}
		}
	}
}
