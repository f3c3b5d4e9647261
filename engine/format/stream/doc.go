// Package stream implements segmented authenticated encryption for data of any size in constant memory. It detects
// truncation, reordering and modification, and can decrypt any byte range independently. The caller supplies the key
// and associated data.
//
// The format is interoperable with Tink's AES-GCM-HKDF streaming AEAD using a 32-byte derived key, HKDF-SHA256 and
// 65,536-byte ciphertext segments (https://developers.google.com/tink/streaming-aead/aes_gcm_hkdf_streaming). Sizes are
// in bytes and integers are big-endian:
//
//	stream      = header (40) || segment 0 || segment 1 || ... || segment n-1
//	header      = header length (1) = 40 || salt (32) || nonce prefix (7)          salt and prefix are random
//	stream key  = HKDF-SHA256(ikm = key, salt, info = associated data, 32)         RFC 5869
//	segment i   = AES-256-GCM(stream key, nonce i, plaintext i, no AAD) || tag (16) SP 800-38D
//	nonce i     = nonce prefix (7) || i (4) || 1 if i is the last segment, else 0 (1)
//
//	segment 0   = 65,496 bytes with its tag (65,536 with the header before it): 65,480 of plaintext
//	segment i>0 = 65,536 bytes with its tag: 65,520 of plaintext
//
// Only the last segment may be shorter. It is never empty, except that an empty plaintext encrypts to header || tag (56
// bytes). Plaintext and ciphertext lengths therefore determine each other; see CiphertextLength and PlaintextLength. A
// stream has at most 2^32-1 segments (256 TiB minus one segment), because tink-go rejects segment number 2^32-1.
//
// # Security
//
// This is the STREAM construction of Hoang, Reyhanitabar, Rogaway and Vizar, "Online Authenticated-Encryption and its
// Nonce-Reuse Misuse-Resistance" (CRYPTO 2015, https://eprint.iacr.org/2015/189). The nonce contains the segment number
// and a last-segment flag, so reordering, repeating, dropping, truncating or appending segments fails authentication.
// Tink's variant with a per-stream key is analyzed in Hoang and Shen, "Security of Streaming Encryption in Google's
// Tink Library" (CCS 2020, https://eprint.iacr.org/2020/1019). Nonces follow the deterministic construction of SP
// 800-38D section 8.2.1, with the prefix as the fixed field and the number and flag as a strictly increasing invocation
// field. Changing the salt or associated data changes the stream key, and changing the prefix changes the nonces.
//
// A stream of 2^32 segments has 2^44 blocks under one key, which makes the dominant term of GCM's security bound
// 2^88/2^129.
//
// # Limitations
//
// GCM is not key-committing, so a stream can be crafted to decrypt under two keys. Callers that need key commitment
// must check one first, as package envelope does.
//
// Decrypting a range that excludes the last segment does not detect truncation after that range. Every returned byte is
// still authentic and correctly positioned, and a range that reaches the end verifies the end.
//
// A Reader returns each segment before it has seen the last one. Callers that must not act on a truncated stream have
// to wait for io.EOF.
//
// Unlike tink-go, this package rejects an empty final segment after another segment (tink-go accepts but never writes
// one), distinguishes input errors from the end of the stream, and makes a Writer reject all further calls after an
// error.
//
// # FIPS 140
//
// All operations run in the Go Cryptographic Module and work with GODEBUG=fips140=on. HKDF-SHA256 and decryption
// (GCM.Open) are approved services. Encryption uses an approved algorithm but is not an approved service: FIPS 140-3 IG
// C.H requires the module to generate the nonce or verify that it is a counter, so GCM.Seal with a caller-supplied
// nonce sets the service indicator to non-approved (crypto/internal/fips140/aes/gcm/gcm.go). These nonces would pass
// the checks in the module's NewGCMWithCounterNonce (IG C.H scenario 3), but the standard library uses that constructor
// and its variants only in crypto/tls and crypto/hpke and does not export them. With GODEBUG=fips140=only,
// NewWriter therefore fails.
package stream
