package transitcipher

import (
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

// UsesContext reports whether each derivation context has its own key.
func (p Params) UsesContext() bool { return p.Derived || p.Convergent }

// CheckContext returns fault.Malformed if the key requires a derivation context and there is none. A key that is not
// derived ignores the context.
func (p Params) CheckContext(context []byte) error {
	if p.UsesContext() && len(context) == 0 {
		return errNoContext
	}
	return nil
}

// CheckAssociatedData returns fault.Malformed if the key cannot encrypt with the associated data.
func (p Params) CheckAssociatedData(associated []byte) error {
	if p.Convergent && len(associated) != 0 {
		return errConvergent
	}
	return nil
}

// Seal encrypts one message; see NewCipher and Cipher.Seal.
func (p Params) Seal(dst, key, context, plaintext, associated []byte) ([]byte, error) {
	if err := p.CheckAssociatedData(associated); err != nil {
		return nil, err
	}

	c, err := p.NewCipher(key, context)
	if err != nil {
		return nil, err
	}
	defer c.Destroy()

	return c.Seal(dst, plaintext, associated)
}

// Open decrypts one message; see NewCipher and Cipher.Open.
func (p Params) Open(dst, key, context, body, associated []byte) ([]byte, error) {
	c, err := p.NewCipher(key, context)
	if err != nil {
		return nil, err
	}
	defer c.Destroy()

	return c.Open(dst, body, associated)
}
