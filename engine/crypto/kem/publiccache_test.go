package kem

import (
	"bytes"
	"testing"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
)

func TestPublicCacheWithOneSlot(t *testing.T) {
	cache := newPublicCache(1)
	parse := func(public []byte) *PublicKey {
		t.Helper()
		key, err := cache.parse(algs.MLKEM768, public)
		if err != nil || !bytes.Equal(key.Bytes(), public) {
			t.Fatalf("the cache did not return the requested key: %v", err)
		}
		return key
	}
	public := keyPair(t, algs.MLKEM768).public
	first := parse(public)

	_, err := cache.parse(algs.MLKEM1024, public)
	wantKind(t, "a cached key with another algorithm", err, fault.Malformed)
	if parse(public) != first {
		t.Error("a cached key was parsed again")
	}

	parse(otherPair(t, algs.MLKEM768).public)
	if parse(public) == first {
		t.Error("a full cache evicted nothing")
	}
}

func TestCachedKeyOutlivesCallersBuffer(t *testing.T) {
	for _, name := range benchmarked {
		p := otherPair(t, name)
		for range 2 {
			buffer := bytes.Clone(p.public)
			ciphertext, want, err := Encapsulate(name, buffer)
			if err != nil {
				t.Fatal(err)
			}
			clear(buffer)

			got, err := mustPrivate(t, name, p.private).Decapsulate(ciphertext)
			if err != nil || !bytes.Equal(got, want) {
				t.Errorf("%s: the shared secrets differ: %v", name, err)
			}
		}
	}
}
