// Package strength holds the minimum key sizes and parameters of FIPS 140, which the name of an algorithm does not
// imply. Every check of a key or parameter that a caller supplies goes through this package.
//
// Each function returns a weakness, or "" if there is none. A weakness completes a sentence such as "the certificate
// has", and contains nothing of its input.
//
// Mode enabled rejects a weak key that would authenticate a caller or protect new data. Verifying an existing signature
// or password hash only warns.
package strength

import (
	"crypto/ecdsa"
	"crypto/rsa"
	"crypto/x509"

	"cryptoserve/engine/crypto/algs"
)

// The minimums. Unless noted, they are those of SP 800-131A Rev. 2 for 112 bits of strength.
const (
	MinRSABits     = 2048
	MinRSAExponent = 65537 // FIPS 186-5 section 5.4, SP 800-56B section 6.2
	MinCurveBits   = 224
	MinSecretBytes = 14   // of an HMAC key, and of the input and output of a key derivation
	MinSaltBytes   = 16   // of PBKDF2: SP 800-132 section 5.1
	MinIterations  = 1000 // of PBKDF2: SP 800-132 section 5.2
)

// GoodKey describes a replacement for a key in which Key finds a weakness.
const GoodKey = "a P-256 key, or an RSA key of 2048, 3072 or 4096 bits with the public exponent 65537"

// Key returns the weakness of a public or private key. Only RSA and ECDSA keys can have one, because the algorithm
// determines the size of the others.
func Key(key any) string {
	switch key := key.(type) {
	case *rsa.PrivateKey:
		return Key(&key.PublicKey)
	case *ecdsa.PrivateKey:
		return Key(&key.PublicKey)
	case *rsa.PublicKey:
		return rsaKey(key)
	case *ecdsa.PublicKey:
		return Curve(key.Params().BitSize)
	default:
		return ""
	}
}

func rsaKey(key *rsa.PublicKey) string {
	switch bits := key.N.BitLen(); {
	case bits < MinRSABits:
		return "an RSA key shorter than 2048 bits"
	case bits%2 != 0: // FIPS 186-5 section 5.1
		return "an RSA key with an odd number of bits"
	case key.E < MinRSAExponent:
		return "an RSA key with a public exponent below 65537"
	default:
		return ""
	}
}

// Curve returns the weakness of a key on an elliptic curve of the given size.
func Curve(bits int) string {
	if bits < MinCurveBits {
		return "an elliptic curve key shorter than 224 bits"
	}
	return ""
}

// EncodedKey is like Key for a SubjectPublicKeyInfo in DER. An invalid encoding has no weakness, since it is unusable.
func EncodedKey(spki []byte) string {
	key, _ := x509.ParsePKIXPublicKey(spki) // nil after an error
	return Key(key)
}

// RejectedKey is like Key for a key that authenticates a caller, and returns "" unless the mode rejects the key.
func RejectedKey(mode algs.Mode, key any) string {
	if mode != algs.Enabled {
		return ""
	}
	return Key(key)
}

// Secret returns the weakness of an HMAC key, or of the input or output of a key derivation, with the given length.
func Secret(bytes int) string {
	if bytes < MinSecretBytes {
		return "a key shorter than 14 bytes"
	}
	return ""
}

// PBKDF2 returns the weakness of a password-based derivation. The length of the password is not restricted.
func PBKDF2(saltBytes, iterations, outputBytes int) string {
	switch {
	case iterations < MinIterations:
		return "fewer than 1000 iterations"
	case saltBytes < MinSaltBytes:
		return "a salt shorter than 16 bytes"
	default:
		return Secret(outputBytes)
	}
}

// PSSSalt returns the weakness of an RSA-PSS salt (FIPS 186-5 section 5.4).
func PSSSalt(saltBytes, digestBytes int) string {
	if saltBytes > digestBytes {
		return "a PSS salt longer than the digest"
	}
	return ""
}
