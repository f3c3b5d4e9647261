package auth

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/base64"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/golang-jwt/jwt/v5"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/format/jwks"
	"cryptoserve/engine/record/entity"
	"cryptoserve/tools/dev/testenv"
	"cryptoserve/tools/dev/testkeys"
)

func TestWorkloadAlgorithms(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	generated := func(key crypto.Signer, err error) crypto.Signer {
		if err != nil {
			t.Fatal(err)
		}
		return key
	}
	verifier := newWorkloadVerifier(&WorkloadConfig{FIPS: algs.Enabled}, time.Now)
	for names, key := range map[string]crypto.Signer{
		"RS256 RS384 RS512 PS256 PS384 PS512": testkeys.RSA(2048, 0),
		"ES256":                               generated(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)),
		"ES384":                               generated(ecdsa.GenerateKey(elliptic.P384(), rand.Reader)),
		"ES512":                               generated(ecdsa.GenerateKey(elliptic.P521(), rand.Reader)),
		"EdDSA Ed25519":                       ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)),
	} {
		jwk, err := jose.JSONWebKey{Key: key.Public()}.MarshalJSON()
		if err != nil {
			t.Fatal(err)
		}
		keys, _, err := jwks.Parse([]byte(`{"keys":[` + string(jwk) + `]}`))
		if err != nil || len(keys) != 1 {
			t.Fatalf("%s: %d keys, %v", names, len(keys), err)
		}
		for _, alg := range jwks.Algorithms {
			suitable := slices.Contains(strings.Fields(names), alg)
			if _, _, ok := jwks.VerificationKey(&keys[0], alg); ok != suitable {
				t.Errorf("key for %s with %s: accepted = %v", names, alg, ok)
			}
			if !suitable {
				continue
			}
			token := jwt.NewWithClaims(jwt.GetSigningMethod(alg), jwt.MapClaims{"iss": "https://example.org"})
			token.Header["alg"] = alg
			signed, err := token.SignedString(key)
			if err != nil {
				t.Fatal(err)
			}
			issuer := &entity.WorkloadIssuer{Keys: keys}
			if _, reason := verifier.checkSignature(issuer, parseWorkloadToken(signed)); reason != "" {
				t.Errorf("%s: got %s, want a valid signature", alg, reason)
			}
		}
	}
}

func TestFIPSModeIgnoresWeakIssuerKeys(t *testing.T) {
	key := testkeys.RSAExponent3()
	spki, err := x509.MarshalPKIXPublicKey(key.Public())
	if err != nil {
		t.Fatal(err)
	}
	signed, err := jwt.NewWithClaims(jwt.SigningMethodRS256, jwt.MapClaims{"iss": "https://example.org"}).SignedString(key)
	if err != nil {
		t.Fatal(err)
	}

	issuer := &entity.WorkloadIssuer{Keys: []entity.IssuerKey{{PublicKey: spki}}}
	for mode, want := range map[algs.Mode]fault.Cause{algs.Preferred: "", algs.Enabled: errUnknownKey} {
		verifier := newWorkloadVerifier(&WorkloadConfig{FIPS: mode}, time.Now)
		if _, reason := verifier.checkSignature(issuer, parseWorkloadToken(signed)); reason != want {
			t.Errorf("mode %s: got %q, want %q", mode, reason, want)
		}
	}
}

func FuzzWorkloadToken(f *testing.F) {
	f.Add(`{"alg":"RS256"}`, `{"iss":"a","sub":"b","aud":["c"],"exp":1,"k":{"n":["v"]}}`, "/k/n")
	f.Add(`{"alg":"ES256"}`, `{"sub":"spiffe://example.org/web"}`, "/sub")
	f.Fuzz(func(t *testing.T, header, payload, pointer string) {
		encode := base64.RawURLEncoding.EncodeToString
		token := parseWorkloadToken(encode([]byte(header)) + "." + encode([]byte(payload)) + ".AA")
		if token == nil {
			return
		}
		if token.claims.Issuer == "" || token.claims.Issuer == issuer {
			t.Fatalf("issuer %q", token.claims.Issuer)
		}
		hasValue(token.claim(pointer), "v")
	})
}
