// Package signature generates and parses signing keys, signs and verifies messages, and supports detached JWS.
//
// Keys and signatures each have one canonical encoding (sizes in bytes, integers big-endian):
//
//	algorithm          public                     private                   signature
//	Ed25519            32, RFC 8032 5.1.2         32, the seed              64, RFC 8032 5.1.6
//	ECDSA-P256         65, 04 || X || Y           32, the scalar            DER, or raw r || s of 64
//	ECDSA-P384         97                         48                        DER, or raw 96
//	ECDSA-P521         133                        66                        DER, or raw 132
//	RSA-PSS-b          RSAPublicKey in DER        RSAPrivateKey in DER      b/8, RFC 8017 8.1
//	RSA-PKCS1-b        the same                   the same                  b/8, RFC 8017 8.2
//	RSA-b              the same                   the same                  either, by Options.Padding
//	ML-DSA-44          1312, FIPS 204 algorithm 22  32, the seed xi         2420
//	ML-DSA-65          1952                       32                        3309
//	ML-DSA-87          2592                       32                        4627
//	SLH-DSA-*-128      32, PK.seed || PK.root     64, SK.seed || SK.prf || PK  7856 (s), 17088 (f)
//	SLH-DSA-*-192      48                         96                        16224 (s), 35664 (f)
//	SLH-DSA-*-256      64                         128                       29792 (s), 49856 (f)
//	Ed25519+ML-DSA-65  1984, Ed25519 || ML-DSA    64, Ed25519 || ML-DSA     3373, Ed25519 (64) || ML-DSA (3309)
//
// # Validation
//
// Public keys are validated when parsed. An EC point must be on its curve and not at infinity (SP 800-56A section
// 5.6.2.3.3). An Ed25519 key must be a canonical point of large order. An RSA key must have exactly the named size and
// an odd exponent of at least 65537 (FIPS 186-5 appendix A.1.1). All lengths must be exact.
//
// ECDSA accepts SHA-256, SHA-384, SHA-512, SHA3-256, SHA3-384 or SHA3-512 on every curve, and defaults to the SHA-2
// function that matches the curve. DER parsing is strict. Both (r, s) and (r, n-s) verify, as in FIPS 186-5, so a
// signature must not be used as a unique message identifier.
//
// RSA accepts the same hashes and defaults to SHA-256, or SHA-384 for 4096-bit keys. RSA-PSS uses the same hash for
// MGF1, and a salt of the hash's length for both signing and verification. ML-DSA and SLH-DSA use hedged signing and
// accept a context string (FIPS 204 section 5.2, FIPS 205 section 10.2).
//
// With Prehashed, the message is a digest. ECDSA and RSA signatures are interchangeable with those over the full
// message. Ed25519 becomes Ed25519ph with SHA-512 (RFC 8032 section 5.1), which plain Ed25519 cannot verify. HashML-DSA
// and HashSLH-DSA are not supported.
//
// # Hybrid signatures
//
// Ed25519+ML-DSA-65 is MLDSA65-Ed25519-SHA512 from draft-ietf-lamps-pq-composite-sigs with the two components of keys
// and signatures in reverse order; swapping them converts between the formats. Both components sign
//
//	M' = "CompositeAlgorithmSignatures2025" || "COMPSIG-MLDSA65-Ed25519-SHA512" ||
//	     len(context) (1) || context || SHA-512(message)
//
// ML-DSA uses the second string as its context, and Ed25519 uses none. A component taken on its own is therefore not a
// valid signature of the message. Verification always checks both components and requires both to be valid.
package signature
