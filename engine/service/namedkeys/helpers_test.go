package namedkeys_test

import (
	"crypto/hkdf"
	"crypto/sha256"
	"testing"
)

func hkdfSHA256(t *testing.T, ikm, salt []byte, info string, n int) []byte {
	t.Helper()
	key, err := hkdf.Key(sha256.New, ikm, salt, info, n)
	if err != nil {
		t.Fatal(err)
	}
	return key
}
