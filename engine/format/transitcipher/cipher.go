package transitcipher

import (
	"bytes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/sha256"

	"cryptoserve/engine/crypto/aead"
	"cryptoserve/engine/crypto/algs"
)

// Cipher encrypts and decrypts the messages of one key and derivation context, without repeating the key derivation.
type Cipher struct {
	params        Params
	key, nonceKey []byte
	gcm           cipher.AEAD // generates its own nonces; nil unless the key is an AES key that is not convergent
}

// NewCipher returns fault.Malformed for a missing derivation context. It does not retain key. The caller must call Destroy.
func (p Params) NewCipher(key, context []byte) (Cipher, error) {
	material, err := p.derive(key, context)
	if err != nil {
		return Cipher{}, err
	}
	c := Cipher{params: p, key: material[:len(key)], nonceKey: material[len(key):]}

	isAES := p.Algorithm != algs.ChaCha20Poly1305 && len(key) == aead.KeyBytes(p.Algorithm)
	if !isAES || p.Convergent {
		return c, nil
	}

	if c.gcm, err = aead.NewGCM(c.key); err != nil {
		c.Destroy()
		return Cipher{}, err
	}
	return c, nil
}

// derive returns the encryption key of a derivation context, followed by its key for convergent nonces. For a key that is
// not derived, it returns a copy.
func (p Params) derive(key, context []byte) ([]byte, error) {
	if err := p.CheckContext(context); err != nil {
		return nil, err
	}
	if !p.UsesContext() {
		return bytes.Clone(key), nil
	}
	return hkdf.Key(sha256.New, key, nil, string(context), len(key)+nonceKeyBytes)
}

// Seal encrypts plaintext and appends the body to dst. It returns fault.Malformed for associated data with convergent
// encryption.
func (c *Cipher) Seal(dst, plaintext, associated []byte) ([]byte, error) {
	if err := c.params.CheckAssociatedData(associated); err != nil {
		return nil, err
	}

	switch {
	case c.gcm != nil:
		return c.gcm.Seal(dst, nil, plaintext, associated), nil //nolint:gosec // G407: the AEAD generates a random nonce
	case c.params.Convergent:
		mac := hmac.New(sha256.New, c.nonceKey)
		mac.Write(plaintext)
		return aead.SealWithNonce(dst, c.params.Algorithm, c.key, mac.Sum(nil)[:nonceBytes], plaintext)
	default:
		return aead.Seal(dst, c.params.Algorithm, c.key, plaintext, associated)
	}
}

// Open decrypts a body and appends the plaintext to dst. It returns aead.ErrOpen if authentication fails.
func (c *Cipher) Open(dst, body, associated []byte) ([]byte, error) {
	if c.gcm == nil {
		return aead.Open(dst, c.params.Algorithm, c.key, body, associated)
	}

	plaintext, err := c.gcm.Open(dst, nil, body, associated)
	if err != nil {
		return nil, aead.ErrOpen
	}
	return plaintext, nil
}

// Destroy zeroizes the keys. The cipher then fails instead of using a zero key.
func (c *Cipher) Destroy() {
	clear(c.key)
	clear(c.nonceKey)
	*c = Cipher{params: c.params}
}
