// Package lp encodes length-prefixed byte strings, so that a concatenation of them is unambiguous. It is used wherever
// KDF input or associated data has several parts.
package lp

import (
	"encoding/binary"
	"math"
)

// Append appends uint16 big-endian len(x) || x to dst. It panics if x is longer than 65535 bytes, so callers must
// validate lengths first.
func Append[T string | []byte](dst []byte, x T) []byte {
	if len(x) > math.MaxUint16 {
		panic("lp: part longer than 65535 bytes")
	}
	dst = binary.BigEndian.AppendUint16(dst, uint16(len(x))) //nolint:gosec // checked above
	return append(dst, x...)
}
