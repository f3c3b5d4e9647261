package codec

import (
	"math/bits"
	"sync"
)

const (
	// MaxRetainedBytes is the capacity of the largest buffer that a pooled request object keeps for its next request.
	// It must not exceed quota.RequestBytes, the memory that every request reserves. Otherwise a slow client could tie
	// up more memory than its quota accounts for.
	MaxRetainedBytes = 16 << 10
	// MaxPooledBytes is the capacity of the largest buffer that is returned to the shared buffer pools. Larger buffers
	// are not reused.
	MaxPooledBytes = 1 << maxSizeClass
	maxSizeClass   = 21
)

// largeBuffers pools large buffers, indexed by the base-2 logarithm of their capacity.
var largeBuffers [maxSizeClass + 1]sync.Pool

// Grow returns an empty buffer with capacity for n bytes, reusing b if it is large enough. It never copies.
func Grow(b []byte, n int) []byte {
	if cap(b) >= n {
		return b[:0]
	}
	if n <= MaxRetainedBytes || n > MaxPooledBytes {
		return make([]byte, 0, max(n, 512))
	}
	class := bits.Len(uint(n - 1)) // #nosec G115 -- n is positive
	if pooled, ok := largeBuffers[class].Get().(*[]byte); ok {
		return *pooled
	}
	return make([]byte, 0, 1<<class)
}

// Extend returns b with capacity for n more bytes. If it reallocates, it zeroizes the old buffer.
func Extend(b []byte, n int) []byte {
	if cap(b)-len(b) >= n {
		return b
	}
	longer := Grow(nil, max(len(b)+n, 2*cap(b)))[:len(b)]
	copy(longer, b)
	clear(b)
	return longer
}

// Recycle returns b[:0] if b is small enough to retain. Otherwise it releases b for reuse and returns nil, and the
// caller must not use b again.
func Recycle(b []byte) []byte {
	if b = b[:0]; cap(b) <= MaxRetainedBytes {
		return b
	}
	if cap(b) <= MaxPooledBytes {
		largeBuffers[bits.Len(uint(cap(b)))-1].Put(&b)
	}
	return nil
}
