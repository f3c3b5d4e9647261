package codec

import "testing"

// A pooled buffer must be large enough for every request that maps to its size class.
func TestSizeClasses(t *testing.T) {
	for n, want := range map[int]int{
		MaxRetainedBytes + 1: 24 << 10, 1 << 20: 1 << 20, 1<<20 + 1: 3 << 19, 3 << 19: 3 << 19, 3<<19 + 1: 2 << 20,
		MaxPooledBytes: MaxPooledBytes,
	} {
		class := classOf(n-1) + 1
		if got := classBytes(class); got != want || classOf(got) != class || classOf(got-1) != class-1 {
			t.Errorf("%d bytes: class %d holds %d bytes, want %d", n, class, got, want)
		}
		Recycle(make([]byte, 0, n-1))
		if got := cap(Grow(nil, n)); got < n {
			t.Errorf("%d bytes: got a buffer of %d", n, got)
		}
	}
}
