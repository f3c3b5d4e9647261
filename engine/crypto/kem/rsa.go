package kem

import (
	"bytes"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/subtle"
	"crypto/x509"
	"math/big"

	"cryptoserve/engine/crypto/strength"
	"cryptoserve/engine/fault"
)

// oaep is RSAES-OAEP with SHA-256, MGF1 with SHA-256 and aad as the label, for keys of one size.
type oaep struct{ bits int }

func (s oaep) size() Size {
	n := s.bits / 8
	return Size{Ciphertext: n, MaxPlaintext: n - 2*sha256.Size - 2} // RFC 8017 section 7.1.1
}

func (s oaep) generate() (public, private []byte, err error) {
	key, err := rsa.GenerateKey(rand.Reader, s.bits)
	if err != nil {
		return nil, nil, err
	}
	return x509.MarshalPKCS1PublicKey(&key.PublicKey), x509.MarshalPKCS1PrivateKey(key), nil
}

// check validates the key's size and exponent.
func (s oaep) check(key *rsa.PublicKey) error {
	if key.N.BitLen() != s.bits {
		return reason("the modulus size does not match the algorithm")
	}
	if key.E < strength.MinRSAExponent || key.E%2 == 0 {
		return reason("the public exponent must be odd and at least 65537")
	}
	return nil
}

// parsePublic parses an RSA public key. It re-encodes the key and compares the result with the input, because
// crypto/x509 ignores trailing fields.
func (s oaep) parsePublic(b []byte) (publicKey, error) {
	const notDER reason = "not a DER-encoded RSAPublicKey"
	if len(b) > s.bits/8+64 {
		return nil, notDER
	}
	key, err := x509.ParsePKCS1PublicKey(b)
	if err != nil {
		return nil, notDER
	}
	if err := s.check(key); err != nil {
		return nil, err
	}
	if !bytes.Equal(x509.MarshalPKCS1PublicKey(key), b) {
		return nil, notDER
	}
	return oaepPublic{key}, nil
}

func (s oaep) parsePrivate(b []byte) (privateKey, error) {
	key, err := s.parse(b)
	if err != nil {
		return nil, err
	}
	canonical := x509.MarshalPKCS1PrivateKey(key)
	defer clear(canonical)
	if subtle.ConstantTimeCompare(canonical, b) != 1 {
		return nil, notPrivateDER
	}
	return oaepPrivate{key}, nil
}

const notPrivateDER reason = "not a valid DER-encoded RSAPrivateKey"

func (s oaep) parse(b []byte) (*rsa.PrivateKey, error) {
	if len(b) > s.bits/8*5 { // a valid key is about 4.5 times as long as its modulus
		return nil, notPrivateDER
	}
	key, err := x509.ParsePKCS1PrivateKey(b)
	if err != nil {
		return nil, notPrivateDER
	}
	if len(key.Primes) != 2 {
		return nil, reason("multi-prime RSA keys are not supported")
	}
	if err := s.check(&key.PublicKey); err != nil {
		return nil, err
	}
	return key, nil
}

func (s oaep) fromPKCS8(k pkcs8Key) ([]byte, error) {
	b, err := k.rsa()
	if err != nil {
		return nil, err
	}
	key, err := s.parse(b)
	if err != nil {
		return nil, err
	}
	return x509.MarshalPKCS1PrivateKey(key), nil
}

type oaepPublic struct{ key *rsa.PublicKey }

func (p oaepPublic) encrypt(plaintext, info, aad []byte) ([]byte, error) {
	const op = "kem.Encrypt"
	if len(info) != 0 {
		return nil, oaepInfo(op)
	}
	ciphertext, err := rsa.EncryptOAEP(sha256.New(), rand.Reader, p.key, plaintext, aad)
	if err != nil {
		return nil, fault.Wrap(fault.Internal, op, "", err)
	}
	return ciphertext, nil
}

type oaepPrivate struct{ key *rsa.PrivateKey }

func (k oaepPrivate) public() []byte { return x509.MarshalPKCS1PublicKey(&k.key.PublicKey) }

func (k oaepPrivate) decrypt(ciphertext, info, aad []byte) ([]byte, error) {
	const op = "kem.Decrypt"
	if len(info) != 0 {
		return nil, oaepInfo(op)
	}
	if len(ciphertext) != k.key.Size() {
		return nil, decryptFailed(op, causeFrame)
	}
	plaintext, err := rsa.DecryptOAEP(sha256.New(), nil, k.key, ciphertext, aad)
	if err != nil {
		return nil, decryptFailed(op, causePadding)
	}
	return plaintext, nil
}

func oaepInfo(op string) error { return malformed(op, "info", "must be empty with RSA-OAEP") }

// CheckOAEPRange returns fault.DecryptFailed unless a ciphertext is less than the modulus of a DER RSAPublicKey (RFC 8017
// section 5.1.2). An HSM that omits this check would accept a second spelling of a ciphertext, with another fingerprint.
func CheckOAEPRange(public, ciphertext []byte) error {
	const op = "kem.Decrypt"
	key, err := x509.ParsePKCS1PublicKey(public)
	if err != nil {
		return badKey(op, "public_key", err)
	}
	if new(big.Int).SetBytes(ciphertext).Cmp(key.N) >= 0 {
		return decryptFailed(op, causeFrame)
	}
	return nil
}
