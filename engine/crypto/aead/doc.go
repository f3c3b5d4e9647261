// Package aead implements authenticated symmetric encryption for each algorithm of class aead. Framing and key
// derivation are left to package envelope.
//
// For every algorithm, Seal generates a nonce and returns (sizes in bytes):
//
//	nonce || ciphertext || tag
//
//	name               key             nonce  tag  construction
//	AES-N-GCM          N/8             12     16   SP 800-38D, nonce by section 8.2.2; N is 128, 192 or 256
//	AES-N-CCM          N/8             12     16   SP 800-38C, 65536 bytes of plaintext at most
//	AES-256-GCM-SIV    32              12     16   RFC 8452
//	ChaCha20-Poly1305  32              12     16   RFC 8439 section 2.8
//	AES-N-CBC          enc||mac        16     32   SP 800-38A section 6.2, PKCS#7 padding (RFC 5652 section 6.3), then the MAC
//	AES-N-CTR          enc||mac        12     32   SP 800-38A section 6.5, then the MAC; counter block = nonce || uint32 from 0
//
// For CBC and CTR, enc has N/8 bytes and mac 32.
// The tag is HMAC-SHA256(mac, uint64 big-endian length of the associated data || associated data ||
// nonce || ciphertext). It is verified in constant time before decryption, and therefore before the padding is checked.
// The tag does not depend on the encryption key, so the encryption and MAC keys must be derived from one secret. The
// key commitment in package envelope then covers both.
//
// AES-GCM nonces are generated inside the Go Cryptographic Module, as FIPS mode requires. All other nonces come from
// crypto/rand. A random 12-byte nonce limits a key to 2^32 messages (SP 800-38D section 8.3), so callers must use each
// key once or count its uses.
//
// # Formats 1 to 3
//
// SealUpstream and OpenUpstream implement the constructions of upstream CryptoServe. These include CBC and CTR with a
// MAC that omits the associated data, and decrypt-only XTS (SP 800-38E) with a MAC. The caller must already have split
// the key into encryption and MAC keys. See Construction.
package aead
