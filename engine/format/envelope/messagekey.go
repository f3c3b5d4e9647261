package envelope

import (
	"crypto/cipher"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"

	"cryptoserve/engine/crypto/aead"
	"cryptoserve/engine/crypto/algs"
)

// A message key is the AES key that ciphertext format 4 derives from the data key and one salt. Seal uses a new salt,
// and thus a new message key, for each message. Batch requests, and clients that were given a message key, instead
// encrypt many messages under one message key with random nonces.
//
//	head  = header length || header || KEM ciphertext (hybrid algorithms only)
//	frame = head || nonce (12 bytes) || ciphertext || tag (16 bytes)
//	AAD   = header length || header || caller's associated data

// HasMessageKeys reports whether the algorithm can encrypt many messages under one derived key (see NewMessageKey).
// This is true for AES-GCM and for the hybrid algorithms that use it.
func HasMessageKeys(alg algs.Name) bool {
	l := layouts4[alg]
	return l != nil && strings.HasSuffix(string(l.body), "-GCM")
}

// NewMessageKey derives an AES key from the data key dek and a new random salt. The derived key can encrypt many
// messages. The "head" result holds the bytes that precede the nonce in each of their ciphertexts.
func NewMessageKey(p Params, dek []byte) (head, key []byte, err error) {
	var salt [SaltBytes]byte
	_, _ = rand.Read(salt[:]) // crypto/rand.Read never returns an error
	return messageKey(&p, dek, &salt)
}

func messageKey(p *Params, dek []byte, salt *[SaltBytes]byte) (head, key []byte, err error) {
	l := layouts4[p.Algorithm]
	if p.Format != 4 || !HasMessageKeys(p.Algorithm) || l.hybrid != (len(p.Encapsulated) > 0) {
		return nil, nil, fmt.Errorf("envelope: message keys are not supported for %q in format %d", p.Algorithm, p.Format)
	}
	if err := p.check(dek, KeyBytes); err != nil {
		return nil, nil, err
	}
	okm, err := messageKeys(dek, p.Algorithm, p.Encapsulated, salt, l.keys)
	if err != nil {
		return nil, nil, err
	}
	key, kc := splitCommitment(okm)
	return append(appendHeader4(nil, p, salt, kc, false), p.Encapsulated...), key, nil
}

// Messages encrypts many messages under one message key. It is not safe for concurrent use.
type Messages struct {
	head []byte
	gcm  cipher.AEAD
}

// NewMessages returns a Messages with a new message key, derived from the data key dek. The algorithm must not be
// hybrid.
func NewMessages(p Params, dek []byte) (*Messages, error) {
	head, key, err := NewMessageKey(p, dek)
	if err != nil {
		return nil, err
	}
	defer clear(key)
	gcm, err := aead.NewGCM(key)
	return &Messages{head, gcm}, err
}

// Seal encrypts a message and appends the ciphertext frame to dst, which must not overlap the other arguments. All
// frames under one message key have the same header, so an observer can tell that they belong together.
func (m *Messages) Seal(dst, plaintext, associated []byte) []byte {
	dst = append(slices.Grow(dst, len(m.head)+len(plaintext)+aeadRoom), m.head...)
	return m.gcm.Seal(dst, nil, plaintext, concat(m.head, associated)) //nolint:gosec // G407: the AEAD generates a random nonce
}

// ParseHead parses the head of a non-stream format 4 frame: the header length, the header and, for a hybrid algorithm,
// the KEM ciphertext. It returns ErrFrame for any other input, including trailing bytes.
func ParseHead(b []byte) (Frame, error) {
	f, rest, err := ParseHeader(b)
	if err != nil || f.Format != 4 || f.Stream || len(rest) != f.encapsulated {
		return Frame{}, ErrFrame
	}
	if len(rest) > 0 {
		f.Encapsulated = rest
	}
	return f, nil
}

// MessageKey verifies the key commitment in constant time and returns the AES key that was derived for this ciphertext
// from the data key dek. If the ciphertext's format or algorithm does not support message keys, or dek has the wrong
// length, it returns ErrCommitment after doing the same work as for a wrong key.
func (f *Frame) MessageKey(dek []byte) ([]byte, error) {
	if !f.MayShareKey() || len(dek) != KeyBytes {
		f.OpenDecoy(nil)
		return nil, ErrCommitment
	}
	okm, err := messageKeys(dek, f.Algorithm, f.Encapsulated, &f.Salt, f.layout.keys)
	if err != nil {
		return nil, err
	}
	if !f.committed(okm) {
		clear(okm)
		return nil, ErrCommitment
	}
	key, _ := splitCommitment(okm)
	return key, nil
}

// MayShareKey reports whether other ciphertexts may have the same message key. They then have the same Head.
func (f *Frame) MayShareKey() bool { return f.Format == 4 && !f.Stream && HasMessageKeys(f.Algorithm) }

// Head returns the bytes that precede the nonce, which together with the key version determine the message key. The
// caller must not modify them.
func (f *Frame) Head() []byte { return concat(f.prefix, f.Encapsulated) }

// MessageCipher is like MessageKey, but returns the cipher for OpenWith.
func (f *Frame) MessageCipher(dek []byte) (cipher.AEAD, error) {
	key, err := f.MessageKey(dek)
	if err != nil {
		return nil, err
	}
	defer clear(key)

	return aead.NewGCM(key)
}

// OpenWith is Open with the MessageCipher of a ciphertext that has the same Head. It returns ErrTag on failure.
func (f *Frame) OpenWith(dst []byte, messageCipher cipher.AEAD, associated []byte) ([]byte, error) {
	plaintext, err := messageCipher.Open(dst, nil, f.body, concat(f.prefix, associated))
	if err != nil {
		return nil, ErrTag
	}
	return plaintext, nil
}
