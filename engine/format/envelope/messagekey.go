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

// A message key is what format 4 derives from the DEK for one salt: the AES key of the messages that have it. Seal uses each salt
// once. Many messages can be sealed with one, each with a random nonce: those of a batch, and those of whoever is given the key.
//
//	head  = header length || header || KEM ciphertext of a hybrid
//	frame = head || nonce (12) || ciphertext || tag (16)
//	AAD   = header length || header || associated data of the caller

// HasMessageKeys reports whether messages of an algorithm can be sealed with a message key: AES-GCM, alone or in a hybrid.
func HasMessageKeys(alg algs.Name) bool {
	l := layouts4[alg]
	return l != nil && strings.HasSuffix(string(l.body), "-GCM")
}

// NewMessageKey returns a new message key and the head of its frames. The DEK is that of Seal.
func NewMessageKey(p Params, dek []byte) (head, key []byte, err error) {
	var salt [SaltBytes]byte
	_, _ = rand.Read(salt[:]) // never returns an error: crypto/rand documents that it ends the program instead
	return messageKey(&p, dek, &salt)
}

func messageKey(p *Params, dek []byte, salt *[SaltBytes]byte) (head, key []byte, err error) {
	l := layouts4[p.Algorithm]
	if p.Format != 4 || !HasMessageKeys(p.Algorithm) || l.hybrid != (len(p.Encapsulated) > 0) {
		return nil, nil, fmt.Errorf("envelope: no message key of %q in format %d", p.Algorithm, p.Format)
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

// Messages seals many messages under one message key. Goroutines may not share it.
type Messages struct {
	head []byte
	gcm  cipher.AEAD
}

// NewMessages returns what seals messages under a new message key. The DEK is that of Seal, and no hybrid's.
func NewMessages(p Params, dek []byte) (*Messages, error) {
	head, key, err := NewMessageKey(p, dek)
	if err != nil {
		return nil, err
	}
	defer clear(key)
	gcm, err := aead.NewGCM(key)
	return &Messages{head, gcm}, err
}

// Seal appends the frame of a message to dst, which must not overlap the other arguments. Frames under one key can be told to be so.
func (m *Messages) Seal(dst, plaintext, associated []byte) []byte {
	dst = append(slices.Grow(dst, len(m.head)+len(plaintext)+aeadRoom), m.head...)
	return m.gcm.Seal(dst, nil, plaintext, concat(m.head, associated)) //nolint:gosec // G407: it draws the nonce itself
}

// ParseHead reads the head of a frame of format 4 that is no stream. Anything else, and a byte too many, is ErrFrame.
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

// MessageKey returns the message key of a frame, after it has checked the commitment in constant time. A frame that has none, or a
// DEK that does not fit, costs the work of a wrong key and is ErrCommitment.
func (f *Frame) MessageKey(dek []byte) ([]byte, error) {
	if f.Format != 4 || f.Stream || !HasMessageKeys(f.Algorithm) || len(dek) != KeyBytes {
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
