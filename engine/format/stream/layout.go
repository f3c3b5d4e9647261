package stream

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"

	"cryptoserve/engine/fault"
)

// Sizes in bytes, and the maximum number of segments.
const (
	KeyBytes     = 32
	SegmentBytes = 65536 // ciphertext size including the tag and, for segment 0, the header
	HeaderBytes  = 1 + saltBytes + prefixBytes
	MaxSegments  = 1<<32 - 1

	saltBytes   = 32
	prefixBytes = 7
	tagBytes    = 16
	nonceBytes  = 12
)

// ErrDamaged is returned for every stream that fails authentication, whether it was modified, truncated, extended or
// spliced, has an invalid length, or uses a different key or associated data.
var ErrDamaged = errors.New("stream: the ciphertext is damaged, or the key or associated data is wrong")

// ErrRange means that the requested byte range has a negative start, ends before it starts, or starts past the end of
// the plaintext. The last case is reported only after the final segment has been authenticated.
var ErrRange error = &fault.Error{Kind: fault.Malformed, Op: "stream", Detail: "the range is outside the plaintext",
	Fields: []fault.Field{{Name: "range", Detail: "starts past the end of the plaintext or ends before it starts"}}}

// ErrTooLong means that the plaintext would need more than MaxSegments segments.
var ErrTooLong error = fault.New(fault.TooLarge, "stream", "a stream must be at most 256 TiB")

// CiphertextLength returns the stream length for a plaintext length. It returns -1 if the length is negative or needs
// more than MaxSegments segments.
func CiphertextLength(plaintextLength int64) int64 { return standard.ciphertextLength(plaintextLength) }

// PlaintextLength returns the plaintext length for a stream length, or ErrDamaged if no valid stream has that length.
// The result is unauthenticated until the last segment is decrypted.
func PlaintextLength(ciphertextLength int64) (int64, error) {
	return standard.plaintextLength(ciphertextLength)
}

// layout holds the segment and header sizes. Only tests use nonstandard values.
type layout struct {
	segment int64
	header  int64
}

var standard = layout{segment: SegmentBytes, header: HeaderBytes}

// firstCapacity and capacity return the plaintext size of a full first segment and of a full later segment.
func (l layout) firstCapacity() int64 { return l.segment - l.header - tagBytes }
func (l layout) capacity() int64      { return l.segment - tagBytes }

func (l layout) ciphertextLength(plaintext int64) int64 {
	if plaintext < 0 {
		return -1
	}
	count := int64(1)
	if plaintext > l.firstCapacity() {
		count += (plaintext-l.firstCapacity()-1)/l.capacity() + 1
	}
	if count > MaxSegments {
		return -1
	}
	return l.header + plaintext + count*tagBytes // at most MaxSegments*segment: no overflow
}

func (l layout) plaintextLength(ciphertext int64) (int64, error) {
	count, err := l.segments(ciphertext)
	if err != nil {
		return 0, err
	}
	return ciphertext - l.header - count*tagBytes, nil
}

// segments returns the number of segments in a stream of the given length. The header counts toward the first segment,
// so segment i starts at i times the segment size.
func (l layout) segments(ciphertext int64) (int64, error) {
	if ciphertext < l.header+tagBytes {
		return 0, ErrDamaged
	}
	count := (ciphertext-1)/l.segment + 1
	if count > MaxSegments || count > 1 && ciphertext-(count-1)*l.segment <= tagBytes {
		return 0, ErrDamaged
	}
	return count, nil
}

// index returns the segment that would contain plaintext offset p.
func (l layout) index(p int64) int64 {
	if p < l.firstCapacity() {
		return 0
	}
	return (p-l.firstCapacity())/l.capacity() + 1
}

// start returns the plaintext offset of a segment. The segment number must be less than MaxSegments.
func (l layout) start(segment int64) int64 {
	if segment == 0 {
		return 0
	}
	return l.firstCapacity() + (segment-1)*l.capacity()
}

// newAEAD returns AES-256-GCM under the key of one stream.
func newAEAD(key, salt, associated []byte) (cipher.AEAD, error) {
	if len(key) != KeyBytes {
		return nil, fmt.Errorf("stream: key is %d bytes, expected %d", len(key), KeyBytes)
	}
	streamKey, err := hkdf.Key(sha256.New, key, salt, string(associated), KeyBytes)
	if err != nil {
		return nil, fmt.Errorf("stream: derive stream key: %w", err)
	}
	defer clear(streamKey)
	block, err := aes.NewCipher(streamKey)
	if err != nil {
		return nil, fmt.Errorf("stream: %w", err)
	}
	aead, err := cipher.NewGCM(block)
	if err != nil {
		return nil, fmt.Errorf("stream: %w", err)
	}
	return aead, nil
}

// nonce is prefix || segment number || last flag. It is stored in the Writer or Reader so that slicing it does not
// allocate.
type nonce [nonceBytes]byte

func newNonce(prefix []byte) nonce {
	var n nonce
	copy(n[:prefixBytes], prefix)
	return n
}

// at returns the nonce for the given segment number, which must be less than MaxSegments.
func (n *nonce) at(segment int64, last bool) []byte {
	binary.BigEndian.PutUint32(n[prefixBytes:], uint32(segment)) //nolint:gosec // G115: below MaxSegments
	n[nonceBytes-1] = 0
	if last {
		n[nonceBytes-1] = 1
	}
	return n[:]
}
