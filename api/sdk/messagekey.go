package sdk

import (
	"crypto/aes"
	"crypto/cipher"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"sync/atomic"
	"time"
)

// Sizes in bytes of the parts of a format 4 ciphertext, which is called a frame. Package envelope documents the full
// format:
//
//	head  = header length (2) || header (JSON) || KEM ciphertext, if the header has "kem_ct_len"
//	frame = head || nonce (12) || ciphertext || tag (16)
const (
	lengthBytes    = 2
	nonceBytes     = 12
	tagBytes       = 16
	maxHeaderBytes = 4096
)

var errInvalidFrame = errors.New("sdk: not a CryptoServe ciphertext")

// messageKey is a short-lived key that a node issued for local encryption and decryption. All ciphertexts under the key
// start with the same header bytes, which are stored in the head field. A messageKey is safe for concurrent use.
type messageKey struct {
	head      []byte
	prefixLen int // length of the part of head that is authenticated: length field and header
	aead      cipher.AEAD
	expires   time.Time
	remaining atomic.Int64 // number of messages that the key may still process
}

func newMessageKey(head, key []byte, messages int, expires time.Time) (*messageKey, error) {
	prefix, ok := framePrefixLen(head)
	if !ok {
		return nil, errInvalidFrame
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, fmt.Errorf("sdk: invalid message key: %w", err)
	}
	aead, err := cipher.NewGCMWithRandomNonce(block)
	if err != nil {
		return nil, fmt.Errorf("sdk: invalid message key: %w", err)
	}
	k := &messageKey{head: head, prefixLen: prefix, aead: aead, expires: expires}
	k.remaining.Store(int64(messages))
	return k, nil
}

// tryUse counts one message against the key's quota. It returns false if the key is exhausted or expired.
func (k *messageKey) tryUse(now time.Time) bool {
	return k != nil && now.Before(k.expires) && k.remaining.Add(-1) >= 0
}

func (k *messageKey) seal(plaintext, associated []byte) []byte {
	frame := make([]byte, len(k.head), len(k.head)+nonceBytes+len(plaintext)+tagBytes)
	copy(frame, k.head)
	return k.aead.Seal(frame, nil, plaintext, k.additionalData(associated)) //nolint:gosec // the AEAD generates a random nonce
}

// open decrypts body, the part of a ciphertext that follows k.head.
func (k *messageKey) open(body, associated []byte) ([]byte, error) {
	return k.aead.Open(nil, nil, body, k.additionalData(associated))
}

func (k *messageKey) additionalData(associated []byte) []byte {
	prefix := k.head[:k.prefixLen:k.prefixLen]
	if len(associated) == 0 {
		return prefix
	}
	return append(prefix, associated...)
}

func framePrefixLen(frame []byte) (int, bool) {
	if len(frame) < lengthBytes {
		return 0, false
	}
	n := lengthBytes + int(binary.BigEndian.Uint16(frame))
	return n, n <= lengthBytes+maxHeaderBytes && n <= len(frame)
}

// splitFrame splits a ciphertext into its head (the header and any KEM ciphertext) and its body (nonce, encrypted data
// and tag). It returns false for streams and for ciphertext formats older than format 4, which cannot be decrypted
// locally.
func splitFrame(frame []byte) (head, body []byte, ok bool) {
	n, ok := framePrefixLen(frame)
	if !ok {
		return nil, nil, false
	}
	var header struct {
		Version      int  `json:"v"`
		Encapsulated int  `json:"kem_ct_len"`
		Segment      *int `json:"seg"`
		Salt         string
	}
	if json.Unmarshal(frame[lengthBytes:n], &header) != nil || header.Version != 4 || header.Segment != nil || header.Salt == "" ||
		header.Encapsulated < 0 || header.Encapsulated > len(frame)-n-nonceBytes-tagBytes || len(frame) < n+nonceBytes+tagBytes {
		return nil, nil, false
	}
	n += header.Encapsulated
	return frame[:n:n], frame[n:], true
}
