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

// What a frame of format 4 is made of (package envelope has the whole format), in bytes:
//
//	head  = header length (2) || header (JSON) || KEM ciphertext, if the header has "kem_ct_len"
//	frame = head || nonce (12) || ciphertext || tag (16)
const (
	lengthBytes    = 2
	nonceBytes     = 12
	tagBytes       = 16
	maxHeaderBytes = 4096
)

var errInvalidFrame = errors.New("sdk: the bytes are no ciphertext of CryptoServe")

// messageKey seals and opens the messages whose frames begin with its head. Goroutines may share it.
type messageKey struct {
	head      []byte
	prefixLen int // bytes of the head that are authenticated: length and header
	aead      cipher.AEAD
	expires   time.Time
	remaining atomic.Int64 // messages
}

func newMessageKey(head, key []byte, messages int, expires time.Time) (*messageKey, error) {
	prefix, ok := framePrefixLen(head)
	if !ok {
		return nil, errInvalidFrame
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, fmt.Errorf("sdk: the message key: %w", err)
	}
	aead, err := cipher.NewGCMWithRandomNonce(block)
	if err != nil {
		return nil, fmt.Errorf("sdk: the message key: %w", err)
	}
	k := &messageKey{head: head, prefixLen: prefix, aead: aead, expires: expires}
	k.remaining.Store(int64(messages))
	return k, nil
}

// tryUse consumes one of the key's messages, unless none is left or the key has expired.
func (k *messageKey) tryUse(now time.Time) bool {
	return k != nil && now.Before(k.expires) && k.remaining.Add(-1) >= 0
}

func (k *messageKey) seal(plaintext, associated []byte) []byte {
	frame := make([]byte, len(k.head), len(k.head)+nonceBytes+len(plaintext)+tagBytes)
	copy(frame, k.head)
	return k.aead.Seal(frame, nil, plaintext, k.additionalData(associated)) //nolint:gosec // the AEAD generates a random nonce
}

// open takes what follows the head.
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

// splitFrame returns the head of a frame and what follows it. It reports false for frames that have no message key: streams, and formats before 4.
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
