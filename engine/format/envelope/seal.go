package envelope

import (
	"crypto/rand"
	"errors"
	"fmt"

	"cryptoserve/engine/crypto/aead"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
)

// Errors returned by Open. They are recorded in the audit log and never shown to API callers.
var (
	ErrCommitment = errors.New("envelope: key commitment mismatch")
	ErrTag        = errors.New("envelope: authentication failed")
)

// KeyBytes is the length of a format 4 data key and of the shared secret in hybrid encryption. Most format 3 data keys
// also have this length.
const KeyBytes = 32

// Params holds the header fields of a new ciphertext.
type Params struct {
	Format    int
	Context   string
	KeyID     string
	Algorithm algs.Name
	// Encapsulated is the KEM ciphertext of a hybrid algorithm, at most MaxEncapsulated bytes. It is empty for other
	// algorithms.
	Encapsulated []byte
}

// Seal encrypts plaintext and appends the ciphertext, including its header, to dst, which must not overlap the other
// arguments. dek is the data key. It is KeyBytes long in format 4 and has the cipher's key length in format 3. For a
// hybrid algorithm, dek is the KEM shared secret.
//
// Seal returns fault.TooLarge if plaintext exceeds the algorithm's limit, and fault.Malformed if format 3 does not
// support the algorithm or cannot authenticate the associated data. Any other error is a programming error.
func Seal(dst []byte, params Params, dek, plaintext, associated []byte) ([]byte, error) {
	switch params.Format {
	case 4:
		return params.sealFormat4(dst, dek, plaintext, associated)
	case 3:
		return params.sealFormat3(dst, dek, plaintext, associated)
	default:
		return nil, params.unsupportedError()
	}
}

func (p *Params) sealFormat4(dst, dek, plaintext, associated []byte) ([]byte, error) {
	layout := layouts4[p.Algorithm]
	if layout == nil {
		return nil, p.unsupportedError()
	}

	if err := p.check(dek, KeyBytes); err != nil {
		return nil, err
	}
	if err := p.checkEncapsulated(layout); err != nil {
		return nil, err
	}

	var salt [SaltBytes]byte
	_, _ = rand.Read(salt[:]) // crypto/rand.Read never returns an error
	return seal4(dst, p, layout, dek, &salt, plaintext, associated, aead.Seal)
}

func (p *Params) sealFormat3(dst, dek, plaintext, associated []byte) ([]byte, error) {
	scheme := format3Scheme(p.Algorithm)
	if scheme == nil {
		if layouts4[p.Algorithm] == nil {
			return nil, p.unsupportedError()
		}
		return nil, &fault.Error{
			Kind: fault.Malformed, Op: "envelope.seal", Detail: "format 3 does not support this algorithm",
			Fields: []fault.Field{{Name: "algorithm", Detail: "requires format 4"}},
		}
	}

	if err := p.check(dek, scheme.dek); err != nil {
		return nil, err
	}
	return seal3(dst, p, scheme, dek, plaintext, associated, aead.SealUpstream)
}

func (p *Params) unsupportedError() error {
	return fmt.Errorf("envelope: %q cannot encrypt in format %d", p.Algorithm, p.Format)
}

// checkEncapsulated checks that there is a KEM ciphertext if and only if the algorithm is hybrid.
func (p *Params) checkEncapsulated(l *layout4) error {
	if l.hybrid != (len(p.Encapsulated) > 0) || len(p.Encapsulated) > MaxEncapsulated {
		return fmt.Errorf("envelope: %q does not accept a %d-byte encapsulated key", p.Algorithm, len(p.Encapsulated))
	}
	return nil
}

// check validates the key length and the names in the header.
func (p *Params) check(dek []byte, want int) error {
	if len(dek) != want {
		return fmt.Errorf("envelope: %q in format %d does not accept a %d-byte key", p.Algorithm, p.Format, len(dek))
	}
	if !validName(p.Context) || !validName(p.KeyID) {
		return errors.New("envelope: invalid context name or key ID")
	}
	return nil
}

// Open verifies the key commitment of a format 3 or 4 ciphertext written by Seal, decrypts it with the data key dek and
// appends the plaintext to dst. It returns ErrCommitment or ErrTag on failure.
//
// Open cannot decrypt streams or the variants that only upstream CryptoServe writes. For those, and for a dek of the
// wrong length, it returns ErrCommitment after doing the same work as for a wrong key, so that timing does not reveal
// the cause.
func (f *Frame) Open(dst, dek, associated []byte) ([]byte, error) {
	switch f.Format {
	case 4:
		if f.layout != nil && !f.Stream && len(dek) == KeyBytes {
			return f.open4(dst, dek, associated)
		}
	case 3:
		if s := f.scheme; s != nil && s.writable && len(dek) == s.dek {
			return f.open3(dst, s, dek, associated)
		}
	}
	f.OpenDecoy(associated)
	return nil, ErrCommitment
}

// decoy is the dummy key that OpenDecoy uses. It is random for each process, so an attacker cannot craft a ciphertext
// that decrypts under it.
var decoy = func() (key [64]byte) {
	_, _ = rand.Read(key[:])
	return key
}()

// OpenDecoy does the same work as decrypting the ciphertext with a wrong key. Call it when no key is available, so that
// the response time does not reveal whether the key exists.
func (f *Frame) OpenDecoy(associated []byte) {
	switch {
	case f.Format == 4:
		l := f.layout
		if l == nil {
			l = unknown4
		}
		if okm, err := messageKeys(decoy[:KeyBytes], f.Algorithm, f.Encapsulated, &f.Salt, l.keys); err == nil {
			f.committed(okm)
		}
	case f.Format == 3:
		f.committed(commitment3(decoy[:f.LegacyKeyBytes()]))
	case f.OriginalHybrid:
		_, _ = f.openHybrid1(nil, decoy[:KeyBytes], associated)
	default:
		s := f.scheme
		if s == nil {
			s = &schemes[0]
		}
		_, _ = f.openBody(nil, s, decoy[:s.dek], associated)
	}
}

// concat returns a || b. It returns a itself if b is empty.
func concat(a, b []byte) []byte {
	if len(b) == 0 {
		return a
	}
	return append(append(make([]byte, 0, len(a)+len(b)), a...), b...)
}
