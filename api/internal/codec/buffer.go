package codec

import (
	"math/bits"
	"sync"
)

const (
	// MaxRetainedBytes is the capacity of the largest buffer that a pooled request keeps. Whoever sends a small request
	// slowly holds it, and is counted for little more.
	MaxRetainedBytes = 16 << 10
	// MaxPooledBytes is the capacity of the largest buffer that is reused at all.
	MaxPooledBytes = 1 << maxSizeClass
	maxSizeClass   = 21
)

// largeBuffers are for requests that need them, by the power of two for which they have room.
var largeBuffers [maxSizeClass + 1]sync.Pool

// Grow returns an empty buffer with room for n bytes: b when it is large enough. It never copies.
func Grow(b []byte, n int) []byte {
	if cap(b) >= n {
		return b[:0]
	}
	if n <= MaxRetainedBytes || n > MaxPooledBytes {
		return make([]byte, 0, max(n, 512))
	}
	class := bits.Len(uint(n - 1)) // #nosec G115 -- n is above 0
	if pooled, ok := largeBuffers[class].Get().(*[]byte); ok {
		return *pooled
	}
	return make([]byte, 0, 1<<class)
}

// Extend returns b with room for n more bytes. What it copies away from is overwritten.
func Extend(b []byte, n int) []byte {
	if cap(b)-len(b) >= n {
		return b
	}
	longer := Grow(nil, max(len(b)+n, 2*cap(b)))[:len(b)]
	copy(longer, b)
	clear(b)
	return longer
}

// Recycle returns b emptied if it is small enough to keep. A larger one goes to whoever needs it next: nobody may use
// it any more.
func Recycle(b []byte) []byte {
	if b = b[:0]; cap(b) <= MaxRetainedBytes {
		return b
	}
	if cap(b) <= MaxPooledBytes {
		largeBuffers[bits.Len(uint(cap(b)))-1].Put(&b)
	}
	return nil
}
