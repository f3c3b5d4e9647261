package hsm

import (
	"context"
	"crypto/sha256"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/sensitive"
	"cryptoserve/hsm/internal/hkdf"
)

// MaxExpand is the maximum output length of Expand: 255 blocks of 32 bytes.
const MaxExpand = 255 * sha256.Size

// Expand returns n bytes, 1 to MaxExpand, of HKDF-Expand-SHA256 (RFC 5869 section 2.3) with the master key as PRK. Each
// 32-byte block takes one C_Sign call with CKM_SHA256_HMAC, so the master key never leaves the HSM. The extract step is
// skipped because the master key is uniformly random (RFC 5869 section 3.3).
//
// It returns fault.Malformed if n is out of range, fault.HSMUnavailable if the HSM is unavailable, and
// fault.Unavailable if no keys are loaded or ctx is canceled.
func (t *Token) Expand(ctx context.Context, info []byte, n int) (sensitive.Bytes, error) {
	return t.ExpandWith(ctx, 1, info, n)
}

// ExpandWith is like Expand but uses the master key of the given generation. Each master key rotation adds a
// generation, and 0 means generation 1. If the HSM lacks that master key, ExpandWith returns fault.HSMUnavailable
// wrapping ErrNoGeneration.
func (t *Token) ExpandWith(ctx context.Context, generation uint32, info []byte, n int) (sensitive.Bytes, error) {
	const op = "hsm.Expand"
	if n < 1 || n > MaxExpand {
		return sensitive.Bytes{}, fault.New(fault.Malformed, op, "length must be between 1 and 8160 bytes")
	}

	var derived []byte
	err := t.do(ctx, op, func(borrowed *session) error {
		loaded, err := t.loadedKeys(op)
		if err != nil {
			return err
		}

		handles, err := t.generation(op, loaded, generation)
		if err != nil {
			return err
		}

		hmacInHSM := func(message []byte) ([]byte, error) {
			return t.hmac(borrowed, handles.master, message)
		}
		derived, err = hkdf.Expand(hmacInHSM, info, n)
		return err
	})
	if err != nil {
		return sensitive.Bytes{}, err
	}

	return sensitive.New(derived), nil
}
