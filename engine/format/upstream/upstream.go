// Package upstream knows how the public original of the system derived and stored its keys: what an import of a deployment needs,
// and what can be tried before one.
package upstream

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/sha256"
	"errors"
	"fmt"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/kem"
	"cryptoserve/engine/format/envelope"
)

// DefaultSalt is the salt of a deployment that set none.
const DefaultSalt = "cryptoserve-local-salt"

// Master is what all keys of a deployment are expanded from: HKDF-Extract (RFC 5869 section 2.2) of its master string and salt.
type Master [sha256.Size]byte

// Extract returns the master of two strings.
func Extract(master, salt []byte) *Master {
	mac := hmac.New(sha256.New, salt)
	mac.Write(master)
	var prk Master
	mac.Sum(prk[:0])
	return &prk
}

// Version is a row of its table of keys: a data key that it derives.
type Version struct {
	KeyID   string
	Context string
	Tenant  string
	Number  uint32
}

// Info is what the data key of so many bytes is expanded with.
func (v *Version) Info(size int) []byte {
	return fmt.Appendf(nil, "%s:%s:v%d:sz%d", v.Context, v.Tenant, v.Number, size)
}

// KeyPair is a row of its table of post-quantum keys: the private half of an ML-KEM pair, in the expanded form of FIPS 203, under
// AES-256-GCM with the associated data "{context}:{key id}:{algorithm}".
type KeyPair struct {
	KeyID     string
	Context   string
	Algorithm string // of the hybrid ciphertexts
	Nonce     []byte
	Encrypted []byte
	// WrapInfo is what the wrapping key is expanded with; empty means the context's version 1 without a tenant, as the later
	// versions of the original have it.
	WrapInfo string
}

// WrappingBytes is the length of the key that private halves are under.
const WrappingBytes = 32

// Info is what the wrapping key is expanded with.
func (p *KeyPair) Info() string {
	if p.WrapInfo != "" {
		return p.WrapInfo
	}
	return fmt.Sprintf("%s:v1:sz%d", p.Context, WrappingBytes)
}

// Open returns the private half, which the caller overwrites.
func (p *KeyPair) Open(wrapping []byte) ([]byte, error) {
	block, err := aes.NewCipher(wrapping)
	if err != nil {
		return nil, err
	}
	gcm, err := cipher.NewGCM(block)
	if err != nil {
		return nil, err
	}
	if len(p.Nonce) != gcm.NonceSize() {
		return nil, errors.New("the nonce has not 12 bytes")
	}
	return gcm.Open(nil, p.Nonce, p.Encrypted, []byte(p.Context+":"+p.KeyID+":"+p.Algorithm))
}

// Ciphertext is one that the original or its SDK wrote.
type Ciphertext struct{ frame envelope.Frame }

// Parse reads a ciphertext, whose bytes it keeps.
func Parse(b []byte) (*Ciphertext, error) {
	f, err := envelope.Parse(b)
	if err != nil || f.Format > 3 {
		return nil, errors.New("it is no ciphertext of the public original")
	}
	return &Ciphertext{f}, nil
}

// KeyID returns the id of the key that it names.
func (c *Ciphertext) KeyID() string { return c.frame.KeyID }

// Verdict is what a try has shown.
type Verdict uint8

// The verdicts.
const (
	Mismatch     Verdict = iota + 1 // the master, or the row of the key, is another's
	Match                           // the key is the one that it was encrypted with
	Inconclusive                    // it does not open without its associated data, and commits to no key
)

// Try reports whether a ciphertext was encrypted with the data key of a version.
func (m *Master) Try(c *Ciphertext, v *Version) (Verdict, error) {
	size := c.frame.LegacyKeyBytes()
	key, err := hkdf.Expand(sha256.New, m[:], string(v.Info(size)), size)
	if err != nil {
		return 0, err
	}
	defer clear(key)
	plaintext, err := c.frame.OpenImported(nil, key, nil)
	clear(plaintext)
	switch {
	case err == nil, errors.Is(err, envelope.ErrTag) && c.frame.Format == 3:
		return Match, nil // format 3 commits to its key, which comes before the tag
	case errors.Is(err, envelope.ErrTag):
		return Inconclusive, nil
	default:
		return Mismatch, nil
	}
}

// TryKeyPair reports whether the private half of a pair opens under the master.
func (m *Master) TryKeyPair(p *KeyPair) (Verdict, error) {
	wrapping, err := hkdf.Expand(sha256.New, m[:], p.Info(), WrappingBytes)
	if err != nil {
		return 0, err
	}
	defer clear(wrapping)
	private, err := p.Open(wrapping)
	if err != nil {
		return Mismatch, nil //nolint:nilerr // which is the answer
	}
	defer clear(private)
	key, err := kem.ParseExpanded(algs.Canonical(p.Algorithm), private)
	if err != nil {
		return Mismatch, nil //nolint:nilerr // which is the answer
	}
	key.Destroy()
	return Match, nil
}
