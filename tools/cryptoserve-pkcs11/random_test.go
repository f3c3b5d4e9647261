package main

import (
	"os"
	"slices"
	"testing"

	"github.com/miekg/pkcs11"
)

func TestRandomNeedsNoLoginOrHelper(t *testing.T) {
	s := newSite(t, releaseLibrary, "")
	k := s.open()
	noError(t, os.Remove(s.path(helperName)))
	s.killHelpers()

	if must(k.GetTokenInfo(0)).Flags&pkcs11.CKF_RNG == 0 {
		t.Error("the token does not report CKF_RNG")
	}

	const blockBytes = 16
	seen := map[string]bool{string(make([]byte, blockBytes)): true}
	for _, size := range []int{16, 16, 256, 272, 4112} {
		random, err := k.GenerateRandom(k.session, size)
		noError(t, err)

		for block := range slices.Chunk(random, blockBytes) {
			if seen[string(block)] {
				t.Fatalf("%d random bytes have the zero or repeated block %x", size, block)
			}
			seen[string(block)] = true
		}
	}

	_, err := k.GenerateRandom(k.session+1, 1)
	wantCode(t, err, pkcs11.CKR_SESSION_HANDLE_INVALID)
	wantCode(t, k.SeedRandom(k.session, []byte("seed")), pkcs11.CKR_RANDOM_SEED_NOT_SUPPORTED)
}
