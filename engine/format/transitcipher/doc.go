// Package transitcipher implements the ciphertext format of the Vault-compatible API, and the text form of its
// ciphertexts, signatures and HMACs:
//
//	text       = "vault:v" || decimal key version || ":" || base64(body)
//	body       = nonce (12) || AEAD(k, nonce, plaintext, associated data) || tag (16)
//	k          = the key; for a derived key of n bytes, okm[:n]
//	okm        = HKDF-SHA256(key, no salt, info = derivation context, n + 32 bytes)
//	nonce      = random; with convergent encryption, HMAC-SHA256(okm[n:], plaintext)[:12]
//
// Unlike package envelope, the format has no header and no key commitment, so the algorithm must come from the key's
// record. It uses the key directly with 96-bit nonces, so callers must count messages.
package transitcipher
