// Package jwks parses the JWK Sets (RFC 7517) of workload issuers, and decides which JWS algorithms a key may verify.
package jwks

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"strings"

	"encoding/json/v2"
	"github.com/go-jose/go-jose/v4"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/record/entity"
)

const (
	// maxKeyIDBytes is the maximum length of a JWK's kid.
	maxKeyIDBytes = 256
	// maxKeyWarnings limits the skipped keys that are named.
	maxKeyWarnings = 64
)

// ErrNoKeys means that a JWK Set has no usable key.
var ErrNoKeys = errors.New("must contain a signing key: RSA with 2048, 3072 or 4096 bits, P-256, P-384, P-521 or " +
	"Ed25519")

// Ed25519 is the fully specified name of EdDSA with Ed25519 (RFC 9864 section 2.2).
const Ed25519 = "Ed25519"

// Algorithms lists the accepted JWS algorithms. It has neither "none" nor HMAC (RFC 8725 sections 3.1 and 3.2).
var Algorithms = []string{
	"RS256", "RS384", "RS512", "PS256", "PS384", "PS512", "ES256", "ES384", "ES512", "EdDSA", Ed25519,
}

// Parse returns the signature verification keys of a JWK Set (RFC 7517) or a SPIFFE bundle, and a warning for each key
// that it skips because the key is unsupported or has another purpose (RFC 7517 section 5). It rejects a set that
// contains a private or symmetric key, and returns ErrNoKeys if no key is usable. Warnings and errors contain no part
// of the document other than key IDs.
func Parse(document []byte) (keys []entity.IssuerKey, warnings []string, err error) {
	var set struct {
		Keys []any `json:"keys"`
	}
	if err := json.Unmarshal(document, &set); err != nil || set.Keys == nil {
		return nil, nil, errors.New(`must be a JWK Set: a JSON object with a "keys" array`)
	}
	for i, element := range set.Keys {
		members, _ := element.(map[string]any)
		if members["d"] != nil || members["k"] != nil {
			return nil, nil, errors.New("must contain only public keys")
		}
		switch key, err := parseKey(members); {
		case err == nil && len(keys) == entity.IssuerKeysMax:
			return nil, nil, fmt.Errorf("must contain at most %d signing keys", entity.IssuerKeysMax)
		case err == nil:
			keys = append(keys, key)
		case len(warnings) < maxKeyWarnings:
			warnings = append(warnings, fmt.Sprintf("skipped %s: %v", keyName(i, members), err))
		}
	}
	if more := len(set.Keys) - len(keys) - len(warnings); more > 0 {
		warnings = append(warnings, fmt.Sprintf("skipped %d more key(s)", more))
	}
	switch {
	case len(keys) > 0:
		return keys, warnings, nil
	case len(warnings) > 0:
		return nil, nil, fmt.Errorf("%w; %s", ErrNoKeys, strings.Join(warnings, "; "))
	}
	return nil, nil, ErrNoKeys
}

// keyName identifies the JWK at an index of its set.
func keyName(index int, members map[string]any) string {
	if id, _ := members["kid"].(string); id != "" {
		return fmt.Sprintf("key %d (kid %.100q)", index+1, id)
	}
	return fmt.Sprintf("key %d", index+1)
}

// parseKey converts a JWK, or returns why it is not a supported signature verification key.
func parseKey(members map[string]any) (key entity.IssuerKey, err error) {
	var use string
	for _, m := range []struct {
		name   string
		target *string
	}{{"kid", &key.ID}, {"alg", &key.Algorithm}, {"use", &use}} {
		var ok bool
		if *m.target, ok = members[m.name].(string); !ok && members[m.name] != nil {
			return key, fmt.Errorf("%s is not a string", m.name)
		}
	}
	operations, isList := members["key_ops"].([]any)
	switch {
	case len(key.ID) > maxKeyIDBytes:
		return key, fmt.Errorf("kid is longer than %d bytes", maxKeyIDBytes)
	case !slices.Contains([]string{"", "sig", "jwt-svid"}, use):
		return key, errors.New("use is neither sig nor jwt-svid")
	case !isList && members["key_ops"] != nil, len(operations) > 0 && !slices.Contains(operations, any("verify")):
		return key, errors.New("key_ops does not list verify")
	}
	if key.PublicKey, err = publicKeyOf(members); err != nil {
		return key, err
	}
	switch {
	case !isUsable(&entity.IssuerKey{PublicKey: key.PublicKey}):
		return key, fmt.Errorf("the size of %s is not supported", KeyType(&key))
	case !isUsable(&key):
		return key, fmt.Errorf("alg is not a supported signature algorithm for %s", KeyType(&key))
	}
	return key, nil
}

func isUsable(key *entity.IssuerKey) bool {
	return slices.ContainsFunc(Algorithms, func(alg string) bool {
		_, _, ok := VerificationKey(key, alg)
		return ok
	})
}

// coordinateBytes is the size of x and y on each supported curve.
var coordinateBytes = map[string]int{"P-256": 32, "P-384": 48, "P-521": 66}

// publicKeyOf returns the SubjectPublicKeyInfo of a JWK. It reads only the members that define the key, so that others,
// such as x5c and x5t, cannot invalidate it. It accepts the unambiguous deviations that issuers publish: padding, the
// standard base64 alphabet, and missing or extra leading zeros.
func publicKeyOf(members map[string]any) ([]byte, error) {
	kty, _ := members["kty"].(string)
	crv, _ := members["crv"].(string)
	canonical := map[string]string{"kty": kty, "crv": crv}
	var names []string
	switch {
	case kty == "RSA":
		names, canonical["crv"] = []string{"n", "e"}, ""
	case kty == "EC" && coordinateBytes[crv] > 0:
		names = []string{"x", "y"}
	case kty == "OKP" && crv == Ed25519:
		names = []string{"x"}
	default:
		return nil, errors.New("kty or crv is missing or not supported")
	}
	for _, name := range names {
		text, _ := members[name].(string)
		value, err := base64.RawURLEncoding.DecodeString(toBase64URL.Replace(strings.TrimRight(text, "=")))
		if err != nil || len(value) == 0 {
			return nil, fmt.Errorf("%s is missing or not base64url", name)
		}
		if kty != "OKP" { // the value is a big-endian integer
			value = bytes.TrimLeft(value, "\x00")
			value = append(make([]byte, max(coordinateBytes[canonical["crv"]]-len(value), 0)), value...)
		}
		if name == "e" && !validExponent(value) || kty == "OKP" && len(value) != ed25519.PublicKeySize {
			return nil, errInvalidKey
		}
		canonical[name] = base64.RawURLEncoding.EncodeToString(value)
	}
	var jwk jose.JSONWebKey
	if text, err := json.Marshal(canonical); err != nil || jwk.UnmarshalJSON(text) != nil {
		return nil, errInvalidKey
	}
	return x509.MarshalPKIXPublicKey(jwk.Key)
}

var (
	toBase64URL   = strings.NewReplacer("+", "-", "/", "_")
	errInvalidKey = errors.New("the values are not a valid public key")
)

// validExponent reports whether crypto/rsa verifies signatures with a public exponent.
func validExponent(value []byte) bool {
	e := new(big.Int).SetBytes(value)
	return e.Bit(0) == 1 && e.BitLen() > 1 && e.BitLen() < 32
}

// KeyType describes an issuer's key for display, such as "RSA-2048".
func KeyType(key *entity.IssuerKey) string {
	parsed, _ := x509.ParsePKIXPublicKey(key.PublicKey) // validated by Parse
	switch public := parsed.(type) {
	case *rsa.PublicKey:
		return fmt.Sprintf("RSA-%d", public.N.BitLen())
	case *ecdsa.PublicKey:
		return public.Params().Name
	default:
		return string(algs.Ed25519)
	}
}

// ecdsaAlgorithms maps each JWS algorithm to its only permitted curve (RFC 7518 section 3.4).
var ecdsaAlgorithms = map[string]struct {
	curve elliptic.Curve
	name  algs.Name
}{
	"ES256": {elliptic.P256(), algs.ECDSAP256},
	"ES384": {elliptic.P384(), algs.ECDSAP384},
	"ES512": {elliptic.P521(), algs.ECDSAP521},
}

// VerificationKey returns the public key and its row in the algorithm table, if the key can verify signatures of the
// JWS algorithm alg, which must be in Algorithms.
func VerificationKey(key *entity.IssuerKey, alg string) (crypto.PublicKey, algs.Row, bool) {
	parsed, err := x509.ParsePKIXPublicKey(key.PublicKey)
	if err != nil || key.Algorithm != "" && key.Algorithm != alg && (!isEdDSA(key.Algorithm) || !isEdDSA(alg)) {
		return nil, algs.Row{}, false
	}
	var name algs.Name
	switch public := parsed.(type) {
	case *rsa.PublicKey: // the table has rows for 2048, 3072 and 4096 bits
		if strings.HasPrefix(alg, "RS") {
			name = algs.Name(fmt.Sprintf("RSA-PKCS1-%d", public.N.BitLen()))
		} else if strings.HasPrefix(alg, "PS") {
			name = algs.Name(fmt.Sprintf("RSA-PSS-%d", public.N.BitLen()))
		}
	case *ecdsa.PublicKey:
		if a := ecdsaAlgorithms[alg]; a.curve == public.Curve {
			name = a.name
		}
	case ed25519.PublicKey:
		if isEdDSA(alg) {
			name = algs.Ed25519
		}
	}
	row, ok := algs.Lookup(name)
	return parsed, row, ok
}

func isEdDSA(alg string) bool { return alg == "EdDSA" || alg == Ed25519 }
