// Package kdf derives keys from high-entropy secrets (HKDF, KBKDF) and from passwords (PBKDF2, Argon2id, scrypt).
// Password-based derivation is deliberately expensive.
//
//	HKDF-SHA256, -SHA384, -SHA512         RFC 5869, crypto/hkdf: extract with the salt, expand with the info
//	KBKDF-HMAC-SHA256, -SHA384, -SHA512   SP 800-108r1 section 4.1 over crypto/hmac, see below
//	PBKDF2-SHA256, -SHA512                RFC 8018 section 5.2 with HMAC, crypto/pbkdf2
//	Argon2id                              RFC 9106, version 0x13, without secret and associated data, golang.org/x/crypto/argon2
//	scrypt                                RFC 7914, golang.org/x/crypto/scrypt
//
// KBKDF uses counter mode with a 32-bit counter before the fixed input. All integers are big-endian:
//
//	K(i)        = HMAC(secret, uint32(i) || fixed input)    i = 1, 2, ...
//	fixed input = label || 0x00 || context || uint32(bits of output)
//
// Labels must not contain a zero byte, so that the fixed input is unambiguous.
//
// # Limits
//
//	                what                                least      most
//	all             output bytes                        1          1024; HKDF 255 hashes: 8160, 12240, 16320
//	HKDF, KBKDF     secret bytes                        16         4096
//	HKDF            salt bytes, info bytes              0          1024
//	KBKDF           label bytes, context bytes          0          1024
//	passwords       password bytes                      1          4096
//	                salt bytes                          8          1024
//	PBKDF2          iterations                          1,000      10,000,000
//	                iterations x blocks of output       -          10,000,000 SHA-256, 4,000,000 SHA-512
//	Argon2id        memory in KiB                       8,192      262,144
//	                time                                1          10
//	                parallelism                         1          16
//	                memory in KiB x time                -          1,048,576
//	scrypt          N, a power of two                   1,024      1,048,576
//	                r                                   1          32
//	                p                                   1          16
//	                128 x N x r x p in bytes            -          256 MiB
//
// A running computation cannot be canceled, so the products of cost parameters are also limited. At the limits, one
// call on one core of a 2-core host took 2.1 s for PBKDF2-SHA256, 3.1 s for PBKDF2-SHA512, 1.6 s for Argon2id and 1.8 s
// for scrypt. PBKDF2-SHA256 takes about four times as long without SHA instructions.
//
// # Concurrency
//
// The package is safe for concurrent use. Password-based derivations share two process-wide limits: at most GOMAXPROCS
// run concurrently, and Argon2id and scrypt use at most 256 MiB in total. A queued call fails with fault.Unavailable
// after 10 seconds or when its context is canceled.
package kdf
