package transitcipher

import (
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/sha256"

	"cryptoserve/engine/crypto/aead"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
)

const (
	nonceBytes    = 12
	tagBytes      = 16
	nonceKeyBytes = 32
)

// Overhead is the difference between the lengths of a body and its plaintext.
const Overhead = nonceBytes + tagBytes

// Params holds the properties of a key that determine its ciphertexts.
type Params struct {
	Algorithm  algs.Name // AES-128-GCM, AES-256-GCM or ChaCha20-Poly1305
	Derived    bool      // each derivation context has its own key
	Convergent bool      // equal plaintexts in a derivation context have equal ciphertexts; requires Derived
}

var (
	errNoContext = fault.BadField("context", "is required, because the key is derived")
	// The nonce does not depend on the associated data. Two messages that differ only there would share a nonce, which
	// reveals the authentication key.
	errConvergent = fault.BadField("associated_data", "cannot be used with convergent encryption")
)

// CheckContext returns fault.Malformed if the key requires a derivation context and there is none. A key that is not
// derived ignores the context.
func (p Params) CheckContext(context []byte) error {
	if (p.Derived || p.Convergent) && len(context) == 0 {
		return errNoContext
	}
	return nil
}

// Seal encrypts plaintext and appends the body to dst. It returns fault.Malformed for a missing derivation context, and
// for associated data with convergent encryption.
func (p Params) Seal(dst, key, context, plaintext, associated []byte) ([]byte, error) {
	if !p.Derived && !p.Convergent {
		return aead.Seal(dst, p.Algorithm, key, plaintext, associated)
	}
	if p.Convergent && len(associated) != 0 {
		return nil, errConvergent
	}
	okm, err := p.derive(key, context)
	if err != nil {
		return nil, err
	}
	defer clear(okm)
	key, nonceKey := okm[:len(key)], okm[len(key):]
	if !p.Convergent {
		return aead.Seal(dst, p.Algorithm, key, plaintext, associated)
	}
	h := hmac.New(sha256.New, nonceKey)
	h.Write(plaintext)
	return aead.SealWithNonce(dst, p.Algorithm, key, h.Sum(nil)[:nonceBytes], plaintext)
}

// SharedCipher returns an AEAD that produces the same bodies as Seal, without repeating the key setup for each message.
// It generates its own nonces. SharedCipher returns nil unless the key is an AES key that is not derived.
func (p Params) SharedCipher(key []byte) (cipher.AEAD, error) {
	if p.Derived || p.Convergent || p.Algorithm == algs.ChaCha20Poly1305 || len(key) != aead.KeyBytes(p.Algorithm) {
		return nil, nil
	}
	return aead.NewGCM(key)
}

// Open decrypts a body and appends the plaintext to dst. It returns fault.Malformed for a missing derivation context,
// and aead.ErrOpen if authentication fails.
func (p Params) Open(dst, key, context, body, associated []byte) ([]byte, error) {
	if p.Derived || p.Convergent {
		okm, err := p.derive(key, context)
		if err != nil {
			return nil, err
		}
		defer clear(okm)
		key = okm[:len(key)]
	}
	return aead.Open(dst, p.Algorithm, key, body, associated)
}

// derive returns the encryption key of a derivation context, followed by its key for convergent nonces.
func (p Params) derive(key, context []byte) ([]byte, error) {
	if err := p.CheckContext(context); err != nil {
		return nil, err
	}
	return hkdf.Key(sha256.New, key, nil, string(context), len(key)+nonceKeyBytes)
}
