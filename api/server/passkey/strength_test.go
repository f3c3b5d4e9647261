package passkey

import (
	"crypto/rsa"
	"math/big"
	"testing"

	"github.com/go-webauthn/webauthn/protocol/webauthncbor"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/tools/dev/testkeys"
)

func TestFIPSModeRejectsWeakPasskeys(t *testing.T) {
	for key, weak := range map[*rsa.PrivateKey]bool{testkeys.RSA(2048, 0): false, testkeys.RSAExponent3(): true, testkeys.RSA(1024, 0): true} {
		const keyTypeRSA, rs256 = 3, -257
		padded := key.N.FillBytes(make([]byte, 256))
		encoded, err := webauthncbor.Marshal(map[int]any{1: keyTypeRSA, 3: rs256, -1: padded, -2: big.NewInt(int64(key.E)).Bytes()})
		if err != nil {
			t.Fatal(err)
		}

		for mode, want := range map[algs.Mode]bool{algs.Preferred: false, algs.Enabled: weak} {
			party := &RelyingParty{fips: mode}
			if err := party.checkStrength(encoded); (err != nil) != want {
				t.Errorf("mode %s, %d bits, exponent %d: got %v, want rejected = %t", mode, key.N.BitLen(), key.E, err, want)
			}
		}
	}
}
