// Package hkdf implements HKDF-Expand (RFC 5869 section 2.3) over an external HMAC, so that the key can stay in an HSM.
package hkdf

import (
	"crypto/sha256"
	"fmt"
)

// MaxLength is the maximum output length of Expand: 255 blocks of 32 bytes.
const MaxLength = 255 * sha256.Size

// Expand returns n bytes of HKDF-Expand-SHA256 output, where n is between 1 and MaxLength. The mac function must
// compute HMAC-SHA256 keyed with the PRK, and return the 32-byte result in a slice that Expand may overwrite.
//
//	T(0) = empty, T(i) = mac(T(i-1) || info || byte(i)), output = first n bytes of T(1) || T(2) || ...
//
// This is also the feedback-mode KDF of SP 800-108r1 section 4.2 with an empty IV and an 8-bit counter after the fixed
// input. On error, any partial output is zeroized.
func Expand(mac func(message []byte) ([]byte, error), info []byte, n int) ([]byte, error) {
	if n < 1 || n > MaxLength {
		return nil, fmt.Errorf("hkdf: length %d is not between 1 and %d", n, MaxLength)
	}
	out := make([]byte, 0, (n+sha256.Size-1)/sha256.Size*sha256.Size)
	message := make([]byte, 0, sha256.Size+len(info)+1)
	defer func() { clear(message[:cap(message)]) }()
	for i := 1; len(out) < n; i++ {
		message = append(append(message, info...), byte(i))
		t, err := mac(message)
		if err == nil && len(t) != sha256.Size {
			err = fmt.Errorf("hkdf: MAC is %d bytes, expected %d", len(t), sha256.Size)
		}
		if err != nil {
			clear(t)
			clear(out)
			return nil, err
		}
		out = append(out, t...)
		message = append(message[:0], t...)
		clear(t)
	}
	clear(out[n:])
	return out[:n:n], nil
}
