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

func TestOnlyRecurringKeysAreKeptBeyondTheEagerOnes(t *testing.T) {
	t.Parallel()
	const contexts = 3 * eagerKeys

	shared := newSharedWork()
	defer shared.release()
	encrypter := Encrypter{shared: shared}

	for pass, want := range []int{eagerKeys, contexts} {
		for i := range contexts {
			key := TransitKey{
				Version: &keys.Version{ID: "one"},
				Params:  transitcipher.Params{Algorithm: algs.AES256GCM, Derived: true},
				DEK:     bytes.Repeat([]byte{1}, 32),
				Context: []byte{byte(i)},
			}
			body, err := encrypter.SealTransit(nil, key, []byte("secret"), nil)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := key.Params.Open(nil, key.DEK, key.Context, body, nil); err != nil {
				t.Fatalf("pass %d, context %d: got %v, want a valid ciphertext", pass, i, err)
			}
		}

		if got := len(shared.transit); got != want {
			t.Errorf("pass %d: got %d keys, want %d", pass, got, want)
		}
	}
}
