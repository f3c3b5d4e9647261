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
	MaxPooledBytes = 1 << maxSizeBits
	maxSizeBits    = 21
)

// largeBuffers pools large buffers by size class. Class 2k holds buffers of at least 2^k bytes, and class 2k+1 buffers
// of at least 1.5 * 2^k bytes. The intermediate classes fit messages of 2^k bytes after base64 encoding.
var largeBuffers [2*maxSizeBits + 1]sync.Pool

// classOf returns the largest size class whose buffers are no larger than n bytes. n must be at least 2.
func classOf(n int) int {
	k := bits.Len(uint(n)) - 1 // #nosec G115 -- n is positive
	return 2*k + n>>(k-1)&1
}

// classBytes returns the buffer capacity of a size class.
func classBytes(class int) int { return (2 + class&1) << (class/2 - 1) }

// Grow returns an empty buffer with capacity for n bytes, reusing b if it is large enough. It never copies.
func Grow(b []byte, n int) []byte {
	if cap(b) >= n {
		return b[:0]
	}
	if n <= MaxRetainedBytes || n > MaxPooledBytes {
		return make([]byte, 0, max(n, 512))
	}
	class := classOf(n-1) + 1
	if pooled, ok := largeBuffers[class].Get().(*[]byte); ok {
		return *pooled
	}
	return make([]byte, 0, classBytes(class))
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
		largeBuffers[classOf(cap(b))].Put(&b)
	}
	return nil
}
