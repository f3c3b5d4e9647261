package aead

import (
	"crypto/rand"
	"errors"
	"fmt"
	"slices"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
)

// Sizes in bytes.
const (
	nonceBytes = 12
	tagBytes   = 16
	blockBytes = 16 // AES block and CBC IV
	macBytes   = 32 // HMAC-SHA256 tag and key
)

// CCMMaxPlaintext is the appliance's plaintext size limit for AES-CCM.
const CCMMaxPlaintext = 64 << 10

// ErrOpen is returned for every decryption failure: a truncated or modified ciphertext, a wrong key or wrong associated
// data.
var ErrOpen = errors.New("aead: authentication failed")

// suite implements one AEAD algorithm. seal appends nonce || ciphertext || tag to dst, and open appends the plaintext.
// Callers must pass a key of the correct length. The input to open must be at least as long as a nonce plus a tag.
type suite struct {
	key      int
	nonce    int
	tag      int
	padding  int // maximum padding in bytes
	max      uint64
	tooLarge string // error detail for a plaintext longer than max
	seal     func(dst, key, plaintext, associated []byte) ([]byte, error)
	open     func(dst, key, sealed, associated []byte) ([]byte, error)
}

func (s *suite) overhead() int { return s.nonce + s.padding + s.tag }

// aes256GCM is the most common suite, so find returns it without a map lookup.
var aes256GCM = gcmSuite(32)

var suites = map[algs.Name]*suite{
	algs.AES128GCM: gcmSuite(16),
	algs.AES192GCM: gcmSuite(24),
	algs.AES256GCM: aes256GCM,
	algs.AES128CBC: cbcSuite(16),
	algs.AES192CBC: cbcSuite(24),
	algs.AES256CBC: cbcSuite(32),
	algs.AES128CTR: ctrSuite(16),
	algs.AES192CTR: ctrSuite(24),
	algs.AES256CTR: ctrSuite(32),
	algs.AES128CCM: ccmSuite(16),
	algs.AES192CCM: ccmSuite(24),
	algs.AES256CCM: ccmSuite(32),
	algs.AES256GCMSIV: {
		key: 32, nonce: nonceBytes, tag: tagBytes, max: gcmSIVMaxPlaintext, tooLarge: "AES-256-GCM-SIV plaintext must be at most 2 GiB",
		seal: sealGCMSIV, open: openGCMSIV,
	},
	algs.ChaCha20Poly1305: {
		key: 32, nonce: nonceBytes, tag: tagBytes, max: chachaMaxPlaintext, tooLarge: "ChaCha20-Poly1305 plaintext must be at most 256 GiB",
		seal: withRandomNonce(nonceBytes, sealChaCha), open: openChaCha,
	},
}

// withRandomNonce wraps seal so that each call uses a new random nonce of n bytes.
func withRandomNonce(
	n int, seal func(dst, key, nonce, plaintext, associated []byte) ([]byte, error),
) func(dst, key, plaintext, associated []byte) ([]byte, error) {
	return func(dst, key, plaintext, associated []byte) ([]byte, error) {
		var nonce [blockBytes]byte
		_, _ = rand.Read(nonce[:n]) // crypto/rand.Read never returns an error
		return seal(dst, key, nonce[:n], plaintext, associated)
	}
}

// KeyBytes returns the key length in bytes for Seal and Open, or 0 for an unknown algorithm.
func KeyBytes(name algs.Name) int {
	if s := suites[name]; s != nil {
		return s.key
	}
	return 0
}

// Overhead returns the maximum difference between ciphertext and plaintext length, or 0 for an unknown algorithm. It is
// exact except for AES-CBC, which adds 1 to 16 bytes of padding.
func Overhead(name algs.Name) int {
	if s := suites[name]; s != nil {
		return s.overhead()
	}
	return 0
}

// Seal encrypts plaintext with a random nonce, appends nonce || ciphertext || tag to dst and returns the result. dst
// must not overlap plaintext or associated. Seal returns fault.TooLarge if plaintext exceeds the algorithm's limit. An
// unknown algorithm or a wrong key length is a programming error.
func Seal(dst []byte, name algs.Name, key, plaintext, associated []byte) ([]byte, error) {
	s, err := find(name, key)
	if err != nil {
		return nil, err
	}
	if uint64(len(plaintext)) > s.max {
		return nil, tooLarge(s.tooLarge)
	}
	return s.seal(slices.Grow(dst, len(plaintext)+s.overhead()), key, plaintext, associated)
}

// Open decrypts the output of Seal, appends the plaintext to dst and returns the result. If authentication fails, it
// returns ErrOpen and leaves no plaintext in dst. dst must not overlap the other arguments.
func Open(dst []byte, name algs.Name, key, sealed, associated []byte) ([]byte, error) {
	s, err := find(name, key)
	if err != nil {
		return nil, err
	}
	if len(sealed) < s.nonce+s.tag {
		return nil, ErrOpen
	}
	return s.open(dst, key, sealed, associated)
}

func find(name algs.Name, key []byte) (*suite, error) {
	s := aes256GCM
	if name != algs.AES256GCM {
		s = suites[name]
	}
	if s == nil || len(key) != s.key {
		return nil, fmt.Errorf("aead: unsupported algorithm %q or key length %d", name, len(key))
	}
	return s, nil
}

func tooLarge(detail string) error {
	return &fault.Error{
		Kind: fault.TooLarge, Op: "aead.seal", Detail: detail,
		Fields: []fault.Field{{Name: "plaintext", Detail: "exceeds the algorithm's size limit"}},
	}
}
