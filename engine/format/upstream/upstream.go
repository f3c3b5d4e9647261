// Package upstream implements the key derivation and key storage of upstream CryptoServe, for importing a deployment
// and for checking its keys beforehand.
package upstream

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/kem"
	"cryptoserve/engine/format/envelope"
)

const (
	// DefaultSalt is the salt of an upstream deployment that did not configure one.
	DefaultSalt = "cryptoserve-local-salt"
	// SpecifiedSalt is the salt in section 4.2 of upstream's specification.
	SpecifiedSalt = "crypto-serve-v1"
)

// Derivation names a form of the HKDF info of a data key.
type Derivation string

// Values of Derivation.
const (
	WithTenant    Derivation = "with-tenant"    // "{context}:{tenant}:v{version}:sz{bytes}", as upstream's code has it
	WithoutTenant Derivation = "without-tenant" // "{context}:{version}:{bytes}", as section 4.2 of its specification has it
)

// Derivations returns all derivations.
func Derivations() []Derivation { return []Derivation{WithTenant, WithoutTenant} }

// Master is the HKDF pseudorandom key (PRK) from which an upstream deployment's keys are derived. It is the result of
// HKDF-Extract (RFC 5869 section 2.2) on the deployment's master key string and salt.
type Master [sha256.Size]byte

// Extract computes the Master from a deployment's master string and salt.
func Extract(master, salt []byte) *Master {
	mac := hmac.New(sha256.New, salt)
	mac.Write(master)
	var prk Master
	mac.Sum(prk[:0])
	return &prk
}

// Version is a row of upstream CryptoServe's key table. It identifies one version of a data key, which is derived from
// the master key.
type Version struct {
	KeyID      string
	Context    string
	Tenant     string
	Number     uint32
	Derivation Derivation // empty means WithTenant
}

// Info returns the HKDF info for a data key of size bytes.
func (v *Version) Info(size int) []byte {
	if v.Derivation == WithoutTenant {
		return fmt.Appendf(nil, "%s:%d:%d", v.Context, v.Number, size)
	}
	return fmt.Appendf(nil, "%s:%s:v%d:sz%d", v.Context, v.Tenant, v.Number, size)
}

// KeyPair is a row of the upstream post-quantum key table. It holds an ML-KEM private key in the expanded form of FIPS
// 203, encrypted with AES-256-GCM and the associated data "{context}:{key id}:{algorithm}".
type KeyPair struct {
	KeyID     string
	Context   string
	Algorithm string // hybrid algorithm name
	Nonce     []byte
	Encrypted []byte
	// WrapInfo is the HKDF info for deriving the AES key that encrypts the private key. If it is empty, the Info method
	// uses the default of later upstream releases, "{context}:v1:sz32".
	WrapInfo string
}

// WrappingBytes is the length of the key that encrypts private keys.
const WrappingBytes = 32

// Info returns the HKDF info of the wrapping key.
func (p *KeyPair) Info() string {
	if p.WrapInfo != "" {
		return p.WrapInfo
	}
	return fmt.Sprintf("%s:v1:sz%d", p.Context, WrappingBytes)
}

// Open decrypts the private key. The caller must zeroize it.
func (p *KeyPair) Open(wrapping []byte) ([]byte, error) {
	block, err := aes.NewCipher(wrapping)
	if err != nil {
		return nil, err
	}
	gcm, err := cipher.NewGCMWithRandomNonce(block) // takes the nonce from the input, and works under fips140=only
	if err != nil {
		return nil, err
	}
	if len(p.Nonce) != 12 {
		return nil, errors.New("the nonce must be 12 bytes")
	}
	return gcm.Open(nil, nil, slices.Concat(p.Nonce, p.Encrypted), []byte(p.Context+":"+p.KeyID+":"+p.Algorithm))
}

// Ciphertext is a ciphertext written by upstream CryptoServe or its SDK.
type Ciphertext struct{ frame envelope.Frame }

// Parse parses a ciphertext. The result retains b.
func Parse(b []byte) (*Ciphertext, error) {
	f, err := envelope.Parse(b)
	if err != nil || f.Format > 3 {
		return nil, errors.New("not an upstream CryptoServe ciphertext, whose header is compact JSON with the fields in their specified order")
	}
	return &Ciphertext{f}, nil
}

// KeyID returns the key ID in the ciphertext's header.
func (c *Ciphertext) KeyID() string { return c.frame.KeyID }

// Verdict is the result of testing a master key against upstream data.
type Verdict uint8

// Values of Verdict.
const (
	Mismatch     Verdict = iota + 1 // wrong master key or key row
	Match                           // correct key
	Inconclusive                    // the key may be right, since missing associated data fails the same way
)

// Try tests whether ciphertext c was encrypted under master key m. It derives the data key for key version v and
// attempts to decrypt c.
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
		return Match, nil // in format 3, a tag error means that the key commitment matched
	case errors.Is(err, envelope.ErrTag):
		return Inconclusive, nil
	default:
		return Mismatch, nil
	}
}

// TryKeyPair reports whether the master key decrypts the private key of p.
func (m *Master) TryKeyPair(p *KeyPair) (Verdict, error) {
	wrapping, err := hkdf.Expand(sha256.New, m[:], p.Info(), WrappingBytes)
	if err != nil {
		return 0, err
	}
	defer clear(wrapping)
	private, err := p.Open(wrapping)
	if err != nil {
		return Mismatch, nil //nolint:nilerr // a decryption failure means a mismatch
	}
	defer clear(private)
	key, err := kem.ParseExpanded(algs.Canonical(p.Algorithm), private)
	if err != nil {
		return Mismatch, nil //nolint:nilerr // a decryption failure means a mismatch
	}
	key.Destroy()
	return Match, nil
}
