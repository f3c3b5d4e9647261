// Package envelope implements the ciphertext format: it encrypts data under a data encryption key (DEK) into a
// self-describing frame, and parses and decrypts such frames. Callers are responsible for authorization and key lookup.
//
// All formats share one frame layout (sizes in bytes, integers big-endian):
//
//	header length (2) || header (compact JSON, fields in the order shown, 4096 at most) || body
//
// lp(x) is x with a two-byte length prefix (package lp). Base64 is standard with padding.
//
// # Format 4 (default)
//
//	header = {"v":4,"ctx":C,"kid":K,"alg":A,"salt":base64(32),"kc":base64(32)}
//	okm    = HKDF-Expand-SHA256(DEK (32), lp("cryptoserve/4") lp(A) lp(salt), key bytes of A + 32)    RFC 5869 section 2.3
//	body   = nonce || ciphertext || tag, encrypted by package aead with the first bytes of okm as key
//	kc     = the last 32 bytes of okm, compared in constant time before anything is decrypted
//	AAD    = header length || header || associated data of the caller
//
// The header is authenticated. Each message has its own key, so the limit of 2^32 messages per key for random nonces
// does not apply. C is the context name and K the key ID. A is any algorithm of class aead that is not decrypt-only.
// The key of AES-CBC and AES-CTR is the cipher key followed by a 32-byte MAC key.
//
// In a hybrid frame, A is an algorithm of class hybrid and the DEK is the 32-byte secret encapsulated for this message:
//
//	header = {"v":4,"ctx":C,"kid":K,"alg":A,"kem_ct_len":L,"salt":base64(32),"kc":base64(32)}    L decimal, 1 to 16384
//	okm    = HKDF-Expand-SHA256(secret, lp("cryptoserve/4") lp(A) lp(salt) lp(KEM ciphertext), 64)
//	body   = KEM ciphertext (L) || nonce (12) || ciphertext || tag (16)        AES-256-GCM
//
// The caller that decapsulates must check that L is the KEM's ciphertext length.
//
// A stream frame uses AES-256-GCM and encrypts data of any size in constant memory. Its header ends in
// "kc":base64(32),"seg":65536}. The derived key material okm and the AAD are computed as for any format 4 frame, and
// okm[0:32] is the input key for package stream. Open rejects stream frames. A hybrid stream has the header of a hybrid
// frame with the same ending. Its KEM ciphertext follows the header, and also follows the header in the AAD.
//
// # Format 3 (for older readers)
//
//	header = {"v":3,"ctx":C,"kid":K,"alg":A,"mode":M,"nonce":base64(12 or 16),"kc":base64(32),"aad":true|false}
//	kc     = HMAC-SHA256(DEK, "key-commitment-v1")    over the whole DEK, before any split
//	AAD    = associated data of the caller
//
//	A                    M        DEK         nonce  body
//	AES-128/192/256-GCM  gcm      16, 24, 32  12     ciphertext || tag (16)
//	ChaCha20-Poly1305    gcm      32          12     ciphertext || tag (16)
//	AES-256-CCM          ccm      32          12     ciphertext || tag (16)
//	AES-256-CBC          cbc      32, split   16     ciphertext || HMAC-SHA256(mac key, nonce || ciphertext)
//	AES-256-CTR          ctr      32, split   12     ciphertext || HMAC-SHA256(mac key, nonce || ciphertext)
//
//	split: enc = HKDF-SHA256(DEK, salt "crypto-serve-v1", info "encryption", length of the DEK), mac = the same with
//	info "authentication", 32 bytes
//
// The header is not authenticated, so its fields can only be compared with the stored record of the key. "aad"
// indicates whether associated data was used and defaults to false. CBC and CTR cannot authenticate associated data in
// this format, so Seal rejects it. Seal never writes AES-256-GCM-SIV in format 3, because upstream CryptoServe used
// that label for plain AES-256-GCM and existing readers interpret it that way.
//
// # Upstream formats 1 to 3
//
// OpenImported decrypts frames written by upstream CryptoServe, and is used only with imported keys. Open accepts only
// formats 3 and 4, so the appliance's frames cannot be downgraded to an older format. Upstream frames add these
// variants to the table above:
//
//	v 1, 2               the header has no kc and no aad; v 1 has no mode either and is GCM or ChaCha20-Poly1305
//	v 3                  kc is required; "aad" is present only if true
//	AES-256-GCM-SIV      mode gcm-siv: the bytes are plain AES-256-GCM
//	ChaCha20-Poly1305    mode ctr: the nonce has 16 bytes, of which the first 12 are used
//	AES-128-GCM          modes cbc, ccm and gcm-siv: the mode decides the construction, the name the size of the key
//	AES-256-XTS          mode xts: DEK 64 = XTS key; tweak = nonce (12) || 0^4; body = ciphertext || HMAC-SHA256(mac key,
//	                     tweak || ciphertext), mac key split from the first 32 bytes of the DEK
//	hybrid               {"v":1,"mode":A,"kid":K,"nonce":base64(12),"kem_ct_len":L}, body = KEM ciphertext (1088 or 1568) ||
//	                     ciphertext || tag, key = HKDF-SHA256(KEM secret, no salt, "cryptoserve-hybrid-v1" || K, 32)
//
// If the header of an imported frame indicates that associated data was used, the caller must supply it. GCM, CCM and
// ChaCha20-Poly1305 authenticate associated data. Upstream rejected it for CBC and CTR, so passing any is an error. For
// XTS, upstream accepted associated data but ignored it. OpenImported therefore checks only that its presence matches
// the header's "aad" field, and only in format 3. Formats 1 and 2 have no key commitment.
//
// # Strict parsing
//
// The parser accepts only the exact bytes that this package or upstream CryptoServe produces. It returns ErrFrame for
// any other field order, spacing or escaping, for unknown, missing or repeated fields, for leading zeros, and for a
// mode or nonce length that the algorithm does not use. A well-formed frame with the wrong algorithm or key takes as
// long to reject as a wrong key. ErrFrame, ErrCommitment and ErrTag are distinguished only in the audit log; API
// callers see a single error.
package envelope
