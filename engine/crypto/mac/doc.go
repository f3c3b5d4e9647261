// Package mac computes the message authentication codes in the algorithm table.
//
//	HMAC-SHA256, -SHA384, -SHA512               key 32, 48, 64 bytes        tag 32, 48, 64 bytes, truncatable to 16
//	HMAC-SHA3-256, -SHA3-384, -SHA3-512         key 32, 48, 64 bytes        tag 32, 48, 64 bytes, truncatable to 16
//	                                            FIPS 198-1 (truncation: SP 800-107r1 section 5.3.3), crypto/hmac
//	AES-128-CMAC, AES-256-CMAC                  key 16, 32 bytes            tag 16 bytes
//	                                            SP 800-38B, RFC 4493, tink-go and crypto/aes
//	KMAC128, KMAC256                            key 32 bytes                tag 16 to 65536 bytes, usually 32 and 64
//	                                            SP 800-185 section 4, over crypto/sha3's cSHAKE
//
// Options sets the tag length, and its zero value selects the default. A verifier must compare a tag of the expected
// length, or an attacker could truncate the tag until it is guessable. KMAC authenticates its output length, so a short
// KMAC tag is not a prefix of a longer one.
//
// KMAC (SP 800-185 section 4.3), with a rate of 168 or 136 bytes:
//
//	KMAC(K, X, L, S)  = cSHAKE(bytepad(encode_string(K), rate) || X || right_encode(L), L, "KMAC", S)
//	encode_string(K)  = left_encode(bits of K) || K
//	bytepad(B, w)     = left_encode(w) || B || zero bytes up to a multiple of w
//	left_encode(n)    = count of the bytes of n (1) || n, big-endian without leading zeros, at least one byte
//	right_encode(n)   = n || count
//
// Incremental CMAC: for M = M1 || ... || Mn and CBC chaining values Ci = E(Ci-1 xor Mi) with C0 = 0, the tag is
//
//	CMAC(M) = CMAC((Cn-2 xor Mn-1) || Mn)
//
// because CMAC encrypts its first block unmodified. The package therefore runs crypto/cipher's CBC over all but the
// last two blocks, and tink-go's CMAC over those two.
package mac
