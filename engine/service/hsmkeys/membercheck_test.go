package hsmkeys

import (
	"testing"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/record/keys"
)

func TestMembersCheckAFirstVersionThatSkippedNumbers(t *testing.T) {
	key := &keys.NamedKey{ActiveKey: "first", Versions: 20_001, Reserved: 20_000}
	first := &keys.Version{ID: "first", Number: 20_001, Algorithm: algs.Ed25519, Wrapped: []byte{1}}
	second := &keys.Version{ID: "second", Number: 20_002, Algorithm: algs.Ed25519, Wrapped: []byte{1}}

	if !needsMemberCheck(key, first) {
		t.Error("the first version is not checked")
	}
	if needsMemberCheck(key, second) {
		t.Error("a rotation is checked")
	}
}
