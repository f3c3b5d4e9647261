package transitbackup

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rsa"
	"crypto/x509"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"time"
)

// entry is one key version in a backup.
type entry struct {
	Key               []byte    `json:"key"`
	HMACKey           []byte    `json:"hmac_key"`
	Time              time.Time `json:"time"`
	CreationTime      int64     `json:"creation_time"` // Unix seconds; older releases have only this
	ConvergentVersion int       `json:"convergent_version"`
	X                 *integer  `json:"ec_x"`
	Y                 *integer  `json:"ec_y"`
	D                 *integer  `json:"ec_d"`
	RSA               *struct {
		N, D   *integer
		E      int
		Primes []*integer
	} `json:"rsa_key"`
	PublicKey    string    `json:"public_key"`
	RSAPublicKey *struct{} `json:"rsa_public_key"`
}

func (e *entry) createdAt() time.Time {
	if e.Time.IsZero() && e.CreationTime > 0 {
		return time.Unix(e.CreationTime, 0)
	}
	return e.Time
}

// integer is a positive JSON number of arbitrary precision.
type integer struct{ big.Int }

// maxDigits bounds the time spent on a number. It is enough for an RSA-8192 modulus.
const maxDigits = 2500

// UnmarshalJSON leaves i zero if the value is not a positive integer, so that the error can name the version.
func (i *integer) UnmarshalJSON(text []byte) error {
	if len(text) > maxDigits || i.UnmarshalText(text) != nil || i.Sign() < 0 {
		i.SetInt64(0)
	}
	return nil
}

func invalidInteger(i *integer) bool { return i == nil || i.Sign() == 0 }

// keyType describes a supported key type.
type keyType struct {
	name      string
	derivable bool
	// material validates an entry and returns the value of Version.Key. Its errors continue the phrase "version N".
	material func(*entry) ([]byte, error)
}

const (
	typeHMAC     = "hmac"
	hmacKeyBytes = 32
)

// keyTypes lists the type numbers that Vault and OpenBao share.
var keyTypes = map[int]keyType{
	0: {"aes256-gcm96", true, secretKey(32, 32)},
	1: {"ecdsa-p256", false, ecdsaKey(elliptic.P256())},
	2: {"ed25519", true, ed25519Key},
	3: {"rsa-2048", false, rsaKey(2048)},
	4: {"rsa-4096", false, rsaKey(4096)},
	5: {"chacha20-poly1305", true, secretKey(32, 32)},
	6: {"ecdsa-p384", false, ecdsaKey(elliptic.P384())},
	7: {"ecdsa-p521", false, ecdsaKey(elliptic.P521())},
	8: {"aes128-gcm96", true, secretKey(16, 16)},
	9: {"rsa-3072", false, rsaKey(3072)},
}

// keyType returns the type of the key. The products disagree on two numbers: 10 is a managed key in Vault and an HMAC
// key in OpenBao, and 11 is an HMAC key in Vault and XChaCha20-Poly1305 in OpenBao. Only HMAC keys have a key_size.
func (p *policy) keyType() (keyType, error) {
	number := *p.Type
	if t, ok := keyTypes[number]; ok {
		return t, nil
	}
	switch {
	case (number == 10 || number == 11) && p.KeySize != 0:
		return keyType{typeHMAC, false, secretKey(32, 512)}, nil
	case number == 10:
		return keyType{}, failf(hintReencrypt, "the key is a managed key, whose material is not in the backup")
	case number == 11:
		return keyType{}, failf(hintReencrypt, "key type xchacha20-poly1305 is not supported")
	}
	return keyType{}, failf(hintReencrypt, "key type %d is not supported; the supported types are AES-GCM, "+
		"ChaCha20-Poly1305, ECDSA, Ed25519, RSA and HMAC", number)
}

var (
	errPublicOnly = errors.New("has only a public key")
	// Tools that hold JSON numbers as floating point, such as jq 1.6, round the integers of a decoded backup.
	errKeyPair = errors.New("has an invalid private key; the backup is corrupt, or a JSON tool rounded its numbers")
)

func secretKey(least, most int) func(*entry) ([]byte, error) {
	return func(e *entry) ([]byte, error) {
		if len(e.Key) < least || len(e.Key) > most {
			return nil, fmt.Errorf("has a key of %d bytes, which is invalid for its type", len(e.Key))
		}
		return e.Key, nil
	}
}

// ed25519Key converts a seed that is followed by its public key.
func ed25519Key(e *entry) ([]byte, error) {
	defer clear(e.Key)
	if len(e.Key) == 0 && e.PublicKey != "" {
		return nil, errPublicOnly
	}
	if len(e.Key) != ed25519.PrivateKeySize {
		return nil, errKeyPair
	}
	key := ed25519.NewKeyFromSeed(e.Key[:ed25519.SeedSize])
	defer clear(key)
	if !bytes.Equal(key, e.Key) {
		return nil, errKeyPair
	}
	return pkcs8(key)
}

func ecdsaKey(curve elliptic.Curve) func(*entry) ([]byte, error) {
	size := (curve.Params().BitSize + 7) / 8
	return func(e *entry) ([]byte, error) {
		if e.D == nil && e.X != nil {
			return nil, errPublicOnly
		}
		if slices.ContainsFunc([]*integer{e.D, e.X, e.Y}, func(i *integer) bool {
			return invalidInteger(i) || i.BitLen() > 8*size
		}) {
			return nil, errKeyPair
		}
		raw := func(i *integer) []byte { return i.FillBytes(make([]byte, size)) }
		d := raw(e.D)
		defer clear(d)
		key, err := ecdsa.ParseRawPrivateKey(curve, d)
		if err != nil {
			return nil, errKeyPair
		}
		// The uncompressed point of SEC 1 section 2.3.3.
		if public, err := key.PublicKey.Bytes(); err != nil || !bytes.Equal(public, slices.Concat([]byte{4}, raw(e.X), raw(e.Y))) {
			return nil, errKeyPair
		}
		return pkcs8(key)
	}
}

func rsaKey(bits int) func(*entry) ([]byte, error) {
	return func(e *entry) ([]byte, error) {
		r := e.RSA
		switch {
		case r == nil && e.RSAPublicKey != nil:
			return nil, errPublicOnly
		case r == nil || len(r.Primes) != 2 || slices.ContainsFunc(append([]*integer{r.N, r.D}, r.Primes...), invalidInteger):
			return nil, errKeyPair
		case r.N.BitLen() != bits:
			return nil, fmt.Errorf("has a %d-bit modulus, not %d bits", r.N.BitLen(), bits)
		}
		key := &rsa.PrivateKey{
			PublicKey: rsa.PublicKey{N: &r.N.Int, E: r.E}, D: &r.D.Int, Primes: []*big.Int{&r.Primes[0].Int, &r.Primes[1].Int},
		}
		if key.Precompute(); key.Validate() != nil {
			return nil, errKeyPair
		}
		return pkcs8(key)
	}
}

func pkcs8(key any) ([]byte, error) {
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, errKeyPair
	}
	return der, nil
}
