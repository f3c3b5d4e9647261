package hsm

import (
	"context"
	"fmt"

	"cryptoserve/engine/fault"
)

const (
	// maxRandom is the maximum number of bytes that Random returns.
	maxRandom = 1 << 20
	// randomChunk is the maximum size of one C_GenerateRandom request, small enough for every HSM.
	randomChunk = 1024
	// minRandom is the smallest C_GenerateRandom request, in bytes, that libkmsp11 (Google Cloud KMS) accepts.
	minRandom = 8
)

// Random returns n bytes, at most 1 MiB, from the HSM's random number generator (C_GenerateRandom). It returns
// fault.Malformed if n is out of range and fault.HSMUnavailable if the HSM is unavailable.
func (t *Token) Random(ctx context.Context, n int) ([]byte, error) {
	const op = "hsm.Random"
	if n < 0 || n > maxRandom {
		return nil, fault.New(fault.Malformed, op, "length must be between 0 and 1048576 bytes")
	}
	out := make([]byte, 0, n)
	err := t.do(ctx, op, func(s *session) error {
		out = out[:0]
		for len(out) < n {
			want := max(minRandom, min(randomChunk, n-len(out)))
			b, err := t.module.GenerateRandom(s.handle, want)
			if err != nil {
				return err
			}
			if len(b) != want {
				return fmt.Errorf("the HSM returned %d random bytes, expected %d", len(b), want)
			}
			out = append(out, b[:min(want, n-len(out))]...)
			clear(b)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return out, nil
}
