// Package hash implements the hash and extendable-output functions in the algorithm table.
//
//	SHA-224, SHA-256, SHA-384, SHA-512, SHA-512/256    28, 32, 48, 64, 32 bytes    FIPS 180-4       crypto/sha256, crypto/sha512
//	SHA3-224, SHA3-256, SHA3-384, SHA3-512             28, 32, 48, 64 bytes        FIPS 202         crypto/sha3
//	SHAKE128, SHAKE256                                 1 to 65536 bytes, usually   FIPS 202         crypto/sha3
//	                                                   32 and 64
//	BLAKE2b-256, BLAKE2b-512                           32, 64 bytes, without key   RFC 7693         golang.org/x/crypto/blake2b
//
// The default SHAKE output length is twice the security strength, which gives full collision resistance (FIPS 202 table
// 4). A shorter SHAKE output is a prefix of a longer one. The caller must check FIPS mode with package algs.
package hash
