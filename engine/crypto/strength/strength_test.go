package strength

import (
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rsa"
	"crypto/x509"
	"math/big"
	"strings"
	"testing"

	"cryptoserve/engine/crypto/algs"
)

func rsaOf(bits uint, exponent int) *rsa.PublicKey {
	return &rsa.PublicKey{N: new(big.Int).Lsh(big.NewInt(1), bits-1), E: exponent}
}

func TestMinimums(t *testing.T) {
	encoded, err := x509.MarshalPKIXPublicKey(rsaOf(2048, 3))
	if err != nil {
		t.Fatal(err)
	}

	for name, c := range map[string]struct{ got, want string }{
		"RSA-1024":                 {Key(rsaOf(1024, 65537)), "shorter than 2048 bits"},
		"RSA-2046":                 {Key(rsaOf(2046, 65537)), "shorter than 2048 bits"},
		"RSA-2048":                 {Key(rsaOf(2048, 65537)), ""},
		"RSA-2049":                 {Key(rsaOf(2049, 65537)), "odd number of bits"},
		"RSA-2560":                 {Key(rsaOf(2560, 65537)), ""},
		"RSA-8192":                 {Key(rsaOf(8192, 65537)), ""},
		"exponent 3":               {Key(rsaOf(2048, 3)), "below 65537"},
		"exponent 65535":           {Key(rsaOf(2048, 65535)), "below 65537"},
		"exponent 65539":           {Key(rsaOf(2048, 65539)), ""},
		"private key":              {Key(&rsa.PrivateKey{PublicKey: *rsaOf(2048, 3)}), "below 65537"},
		"encoded key":              {EncodedKey(encoded), "below 65537"},
		"P-192":                    {Curve(192), "shorter than 224 bits"},
		"P-224":                    {Key(&ecdsa.PublicKey{Curve: elliptic.P224()}), ""},
		"Ed25519":                  {Key(make(ed25519.PublicKey, ed25519.PublicKeySize)), ""},
		"mode disabled":            {RejectedKey(algs.Disabled, rsaOf(1024, 3)), ""},
		"mode preferred":           {RejectedKey(algs.Preferred, rsaOf(1024, 3)), ""},
		"mode enabled":             {RejectedKey(algs.Enabled, rsaOf(1024, 3)), "shorter than 2048 bits"},
		"13-byte secret":           {Secret(13), "shorter than 14 bytes"},
		"14-byte secret":           {Secret(14), ""},
		"PBKDF2 at the minimums":   {PBKDF2(16, 1000, 14), ""},
		"PBKDF2, 999 iterations":   {PBKDF2(16, 999, 14), "fewer than 1000"},
		"PBKDF2, 15-byte salt":     {PBKDF2(15, 1000, 14), "shorter than 16 bytes"},
		"PBKDF2, 13-byte output":   {PBKDF2(16, 1000, 13), "shorter than 14 bytes"},
		"PSS salt like the digest": {PSSSalt(32, 32), ""},
		"longer PSS salt":          {PSSSalt(33, 32), "longer than the digest"},
	} {
		if (c.got == "") != (c.want == "") || !strings.Contains(c.got, c.want) {
			t.Errorf("%s: got the weakness %q, want %q", name, c.got, c.want)
		}
	}
}
