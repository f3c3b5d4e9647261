// Package ticket encrypts state that a browser stores between two requests, so that any node can handle the second
// request.
package ticket

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"strings"

	"encoding/json/v2"

	"cryptoserve/engine/sensitive"
)

const (
	saltBytes = 32
	keyBytes  = 32
)

// Seal encrypts the JSON encoding of value with AES-256-GCM and returns the ticket: base64url(32-byte salt || 12-byte
// nonce || ciphertext || 16-byte tag). Each ticket is encrypted under its own key, HKDF-SHA256(key, salt, purpose), so
// the number of tickets is not subject to GCM's per-key limit (SP 800-38D section 8.3).
func Seal(key sensitive.Bytes, purpose string, value any) (string, error) {
	plain, err := json.Marshal(value)
	if err != nil {
		return "", err
	}
	salt := make([]byte, saltBytes)
	rand.Read(salt)
	aead, err := aeadFor(key, salt, purpose)
	if err != nil {
		return "", err
	}
	sealed := aead.Seal(salt, nil, plain, nil) //nolint:gosec // G407: this AEAD generates its own random nonces
	return base64.RawURLEncoding.EncodeToString(sealed), nil
}

// Open decrypts a ticket into value. It returns false unless the ticket was created with the same key and purpose.
func Open(key sensitive.Bytes, purpose, ticket string, value any) bool {
	// Reject line breaks here, because the base64 decoder would silently skip them.
	if ticket == "" || strings.ContainsAny(ticket, "\r\n") {
		return false
	}
	raw, err := base64.RawURLEncoding.Strict().DecodeString(ticket)
	if err != nil || len(raw) < saltBytes {
		return false
	}
	aead, err := aeadFor(key, raw[:saltBytes], purpose)
	if err != nil {
		return false
	}
	plain, err := aead.Open(nil, nil, raw[saltBytes:], nil)
	return err == nil && json.Unmarshal(plain, value) == nil
}

func aeadFor(key sensitive.Bytes, salt []byte, purpose string) (cipher.AEAD, error) {
	k, err := hkdf.Key(sha256.New, key.Reveal(), salt, purpose, keyBytes)
	if err != nil {
		return nil, err
	}
	defer clear(k)
	block, err := aes.NewCipher(k)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}
