//go:build realtoken

package hsmtest

import (
	"errors"
	"os"
	"testing"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/secret"
	"cryptoserve/hsm"
)

// TestRealStore uses the token that testdata/tokens/run.sh set up as a store, with a key that is created after the
// store has connected.
func TestRealStore(t *testing.T) {
	if os.Getenv("PKCS11_PARAMETERS") != "" {
		t.Log("not applicable: crypto11 cannot pass this module its C_Initialize parameters")
		return
	}
	c := hsm.Config{
		Module: os.Getenv("PKCS11_MODULE"), TokenLabel: Label, PIN: secret.New([]byte(os.Getenv("PKCS11_PIN"))),
	}
	s := openStore(t, c, nil)
	if _, err := s.List(t.Context()); err != nil {
		t.Fatal(err)
	}
	t.Run("Generate", func(t *testing.T) { openRaw(t, c).foreignPair("ca", "1", curveP256) })
	key := findStored(t, s, "ca")
	err := errors.Join(s.Check(t.Context(), key.URI, algs.ECDSAP256, key.Public), signStored(t, s, key, algs.ECDSAP256))
	if err != nil {
		t.Error(err)
	}
}
