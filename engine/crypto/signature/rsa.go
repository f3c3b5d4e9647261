package signature

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha512"
	"crypto/x509"
	"errors"
	"math/big"
	"strconv"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/strength"
)

// rsaScheme is RSASSA-PSS or RSASSA-PKCS1-v1_5 with a modulus of one size.
type rsaScheme struct {
	bits int
	hash algs.Name // default hash
	pss  bool      // default padding
	both bool      // Options.Padding may select the other padding
}

// pssOptions defaults the salt length to the hash length, which FIPS 186-5 section 5.4 allows and RFC 7518 section 3.5
// requires.
func (s settings) pssOptions(anySalt bool) *rsa.PSSOptions {
	if anySalt {
		return &rsa.PSSOptions{SaltLength: rsa.PSSSaltLengthAuto}
	}
	return &rsa.PSSOptions{SaltLength: cmp.Or(s.saltBytes, rsa.PSSSaltLengthEqualsHash)}
}

// maxRSA is the maximum size in bytes of an encoded RSA key. A 4096-bit private key is about 2,350 bytes.
const maxRSA = 4096

func (c rsaScheme) generate() (public, private []byte, err error) {
	key, err := rsa.GenerateKey(rand.Reader, c.bits)
	if err != nil {
		return nil, nil, err
	}
	defer destroyRSA(key)
	return x509.MarshalPKCS1PublicKey(&key.PublicKey), x509.MarshalPKCS1PrivateKey(key), nil
}

func (c rsaScheme) private(encoded []byte) (signer, error) {
	if len(encoded) > maxRSA {
		return nil, errors.New("is too long for an RSA private key")
	}
	key, err := x509.ParsePKCS1PrivateKey(encoded) // validates and precomputes
	if err != nil {
		return nil, errors.New("is not an RSA private key in PKCS#1 DER")
	}
	if err := c.check(&key.PublicKey); err != nil {
		return nil, err
	}
	if len(key.Primes) != 2 {
		return nil, errors.New("must have exactly two primes")
	}
	if !bytes.Equal(x509.MarshalPKCS1PrivateKey(key), encoded) {
		return nil, errors.New("is not a canonically encoded RSA private key")
	}
	return &rsaPrivate{key: key}, nil
}

func (c rsaScheme) public(encoded []byte) (verifier, error) {
	if len(encoded) > maxRSA {
		return nil, errors.New("is too long for an RSA public key")
	}
	key, err := x509.ParsePKCS1PublicKey(encoded)
	if err != nil || !bytes.Equal(x509.MarshalPKCS1PublicKey(key), encoded) {
		return nil, errors.New("is not an RSA public key in PKCS#1 DER")
	}
	if err := c.check(key); err != nil {
		return nil, err
	}
	return &rsaPublic{key: key}, nil
}

// check validates the modulus size and the exponent (FIPS 186-5 appendix A.1.1).
func (c rsaScheme) check(key *rsa.PublicKey) error {
	switch {
	case key.N.BitLen() != c.bits:
		return errors.New("has the wrong modulus size for this algorithm")
	case key.N.Bit(0) == 0:
		return errors.New("has an even modulus")
	case key.E < strength.MinRSAExponent || key.E&1 == 0:
		return errors.New("has a public exponent that is even or below 65537")
	}
	return nil
}

func (c rsaScheme) supports(p Padding) bool {
	return c.both || p == PaddingDefault || c.pss == (p == PaddingPSS)
}

// SupportsPadding reports whether name is an RSA algorithm that signs with a padding.
func SupportsPadding(name algs.Name, p Padding) bool {
	c, ok := schemes[name].(rsaScheme)
	return ok && c.supports(p)
}

func (c rsaScheme) resolveOptions(op string, o Options) (settings, error) {
	if o.Format == FormatDER {
		return settings{}, malformed(op, "signature_format", `can be "der" only for ECDSA`)
	}
	if o.Hash == algs.NoHash && o.LegacyHash && o.Prehashed && o.Padding == PaddingPKCS1 && c.both {
		return settings{prehashed: true}, nil
	}
	s, err := prehashSettings(op, o, c.hash)
	s.pss, s.anySalt = o.Padding == PaddingPSS || o.Padding == PaddingDefault && c.pss, o.AnySalt
	if err == nil && !c.supports(o.Padding) {
		return settings{}, malformed(op, "padding", "is not the padding scheme of this key")
	}
	if s.saltBytes = o.SaltBytes; err == nil && s.pss {
		if most := c.bits/8 - s.hash.Size() - 2; s.saltBytes < 0 || s.saltBytes > most { // RFC 8017 section 9.1.1
			return settings{}, malformed(op, "salt_length", "must be at most "+strconv.Itoa(most)+" for this key and hash")
		}
	}
	return s, err
}

// longDigestInfos maps the DigestInfo prefixes of SHA-384, SHA-512, SHA3-384 and SHA3-512 to their digest sizes.
var longDigestInfos = map[string]int{
	"\x30\x41\x30\x0d\x06\x09\x60\x86\x48\x01\x65\x03\x04\x02\x02\x05\x00\x04\x30": 48,
	"\x30\x51\x30\x0d\x06\x09\x60\x86\x48\x01\x65\x03\x04\x02\x03\x05\x00\x04\x40": 64,
	"\x30\x41\x30\x0d\x06\x09\x60\x86\x48\x01\x65\x03\x04\x02\x09\x05\x00\x04\x30": 48,
	"\x30\x51\x30\x0d\x06\x09\x60\x86\x48\x01\x65\x03\x04\x02\x0a\x05\x00\x04\x40": 64,
}

// checkUnhashed lets the caller of algs.NoHash choose no more bytes than a prehashed SHA-512 signature does. RSA is
// multiplicative, so signatures of longer inputs can be combined to decrypt a ciphertext of the same key.
func checkUnhashed(op string, message []byte) error {
	const prefix = 19
	if n := len(message); n == 0 || n > sha512.Size && longDigestInfos[string(message[:prefix])] != n-prefix {
		return malformed(op, "message", "must be a DigestInfo, or have 1 to 64 bytes")
	}
	return nil
}

type rsaPrivate struct {
	key *rsa.PrivateKey
}

func (k *rsaPrivate) sign(message []byte, s settings) ([]byte, error) {
	var buf [sha512.Size]byte
	digest := s.digest(&buf, message)
	if s.pss {
		return rsa.SignPSS(rand.Reader, k.key, s.hash, digest, s.pssOptions(false))
	}
	return rsa.SignPKCS1v15(rand.Reader, k.key, s.hash, digest)
}

func (k *rsaPrivate) public() ([]byte, error) {
	return x509.MarshalPKCS1PublicKey(&k.key.PublicKey), nil
}

func (k *rsaPrivate) destroy() { destroyRSA(k.key) }

// destroyRSA zeroizes the key's exported values. The internal copy in crypto/rsa cannot be reached.
func destroyRSA(key *rsa.PrivateKey) {
	for _, n := range append([]*big.Int{key.D, key.Precomputed.Dp, key.Precomputed.Dq, key.Precomputed.Qinv}, key.Primes...) {
		if n != nil {
			clear(n.Bits())
		}
	}
}

type rsaPublic struct {
	key *rsa.PublicKey
}

func (k *rsaPublic) verify(message, signature []byte, s settings) bool {
	var buf [sha512.Size]byte
	digest := s.digest(&buf, message)
	if !s.pss {
		return rsa.VerifyPKCS1v15(k.key, s.hash, digest, signature) == nil
	}
	return rsa.VerifyPSS(k.key, s.hash, digest, signature, s.pssOptions(s.anySalt)) == nil
}
