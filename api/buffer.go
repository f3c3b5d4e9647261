package api

import (
	"math/bits"
	"sync"
)

const (
	// largestOwn is the largest buffer that stays with an exchange. Whoever sends a small request slowly holds it, and is counted for little more.
	largestOwn = 16 << 10
	// largestPooled is the largest buffer that is kept for another request at all.
	largestPooled = 1 << maxSizeClass
	maxSizeClass  = 21
)

// largeBuffers are for requests that need them, by the power of two for which they have room.
var largeBuffers [maxSizeClass + 1]sync.Pool

// grow returns an empty buffer with room for n bytes: b when it is large enough. It never copies.
func grow(b []byte, n int) []byte {
	if cap(b) >= n {
		return b[:0]
	}
	if n <= largestOwn || n > largestPooled {
		return make([]byte, 0, max(n, 512))
	}
	class := bits.Len(uint(n - 1)) // #nosec G115 -- n is above 0
	if pooled, ok := largeBuffers[class].Get().(*[]byte); ok {
		return *pooled
	}
	return make([]byte, 0, 1<<class)
}

// extend returns b with room for n more bytes. What it copies away from is overwritten.
func extend(b []byte, n int) []byte {
	if cap(b)-len(b) >= n {
		return b
	}
	longer := grow(nil, max(len(b)+n, 2*cap(b)))[:len(b)]
	copy(longer, b)
	clear(b)
	return longer
}

// poolable returns b emptied when it is small enough to stay with its exchange. A larger one goes to whoever needs it next: nobody may use it any more.
func poolable(b []byte) []byte {
	if b = b[:0]; cap(b) <= largestOwn {
		return b
	}
	if cap(b) <= largestPooled {
		largeBuffers[bits.Len(uint(cap(b)))-1].Put(&b)
	}
	return nil
}
