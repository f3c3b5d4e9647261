// Package testkeys provides fixed RSA keys for tests. Generating an RSA key is a random search for primes, which takes
// seconds on a busy host and has no upper bound.
//
// The keys are public, so only tests may import this package. They were generated with
//
//	openssl genpkey -algorithm RSA -pkeyopt rsa_keygen_bits:BITS >> testdata/rsaBITS.pem
//
// For keys that SoftHSM2 generates, see softhsmtest.PreloadRSAKeys.
package testkeys

import (
	"crypto/rsa"
	"crypto/x509"
	"embed"
	"encoding/pem"
	"fmt"
)

//go:embed testdata/*.pem
var files embed.FS

// RSA returns the key with the given modulus size and index. There is one key of 1024 bits, and there are two each of
// 2048, 3072 and 4096 bits. Each call returns a new copy, which the caller may modify or zeroize.
func RSA(bits, index int) *rsa.PrivateKey { return load(fmt.Sprint("rsa", bits), index) }

// RSAExponent3 returns an RSA-2048 key whose public exponent is 3.
func RSAExponent3() *rsa.PrivateKey { return load("rsa2048-e3", 0) }

// RSAThreePrimes returns an RSA-2048 key whose modulus has three prime factors.
func RSAThreePrimes() *rsa.PrivateKey { return load("rsa2048-3primes", 0) }

// load panics instead of taking a testing.TB, so that examples and package variables can use the keys.
func load(name string, index int) *rsa.PrivateKey {
	rest, err := files.ReadFile("testdata/" + name + ".pem")
	if err != nil {
		panic(err)
	}
	var block *pem.Block
	for range index + 1 {
		block, rest = pem.Decode(rest)
	}
	if block == nil {
		panic(fmt.Sprintf("testkeys: %s.pem has no key with index %d; append one", name, index))
	}
	key, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	if err != nil {
		panic(err)
	}
	return key.(*rsa.PrivateKey)
}
