package hash

import (
	"crypto/sha256"
	"crypto/sha3"
	"crypto/sha512"
	"fmt"

	"golang.org/x/crypto/blake2b"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
)

// MaxOutputBytes is the maximum SHAKE output length.
const MaxOutputBytes = 64 << 10

// OutputBytes returns the default digest length in bytes and reports whether the length is variable. It returns 0 if
// name is not a hash function.
func OutputBytes(name algs.Name) (n int, variable bool) {
	switch name {
	case algs.SHA224, algs.SHA3_224:
		return 28, false
	case algs.SHA256, algs.SHA512_256, algs.SHA3_256, algs.BLAKE2b256:
		return 32, false
	case algs.SHA384, algs.SHA3_384:
		return 48, false
	case algs.SHA512, algs.SHA3_512, algs.BLAKE2b512:
		return 64, false
	case algs.SHAKE128:
		return 32, true
	case algs.SHAKE256:
		return 64, true
	default:
		return 0, false
	}
}

// Sum returns the digest of data. outputBytes selects the length, and 0 means the default. Only the SHAKE functions
// accept other lengths, from 1 to MaxOutputBytes. Sum returns fault.Malformed for an unknown algorithm or an
// unsupported length.
func Sum(name algs.Name, data []byte, outputBytes int) ([]byte, error) {
	n, err := length(name, outputBytes)
	if err != nil {
		return nil, err
	}
	// The one-shot functions avoid allocating hash state on the heap.
	switch name {
	case algs.SHA224:
		d := sha256.Sum224(data)
		return d[:], nil
	case algs.SHA256:
		d := sha256.Sum256(data)
		return d[:], nil
	case algs.SHA384:
		d := sha512.Sum384(data)
		return d[:], nil
	case algs.SHA512:
		d := sha512.Sum512(data)
		return d[:], nil
	case algs.SHA512_256:
		d := sha512.Sum512_256(data)
		return d[:], nil
	case algs.SHA3_224:
		d := sha3.Sum224(data)
		return d[:], nil
	case algs.SHA3_256:
		d := sha3.Sum256(data)
		return d[:], nil
	case algs.SHA3_384:
		d := sha3.Sum384(data)
		return d[:], nil
	case algs.SHA3_512:
		d := sha3.Sum512(data)
		return d[:], nil
	case algs.SHAKE128:
		return sha3.SumSHAKE128(data, n), nil
	case algs.SHAKE256:
		return sha3.SumSHAKE256(data, n), nil
	case algs.BLAKE2b256:
		d := blake2b.Sum256(data)
		return d[:], nil
	case algs.BLAKE2b512:
		d := blake2b.Sum512(data)
		return d[:], nil
	default:
		return nil, fault.New(fault.Internal, "hash.sum", "the hash function is not implemented")
	}
}

// length validates the requested output length and applies the default.
func length(name algs.Name, asked int) (int, error) {
	n, variable := OutputBytes(name)
	switch {
	case n == 0:
		return 0, malformed("algorithm", "is not a supported hash function")
	case asked == 0 || asked == n:
		return n, nil
	case !variable:
		return 0, malformed("output_bytes", fmt.Sprintf("%s output is always %d bytes", name, n))
	case asked < 0 || asked > MaxOutputBytes:
		return 0, malformed("output_bytes", fmt.Sprintf("must be 1 to %d", MaxOutputBytes))
	default:
		return asked, nil
	}
}

func malformed(field, detail string) *fault.Error {
	return &fault.Error{
		Kind: fault.Malformed, Op: "hash.sum", Detail: "invalid hash parameters",
		Fields: []fault.Field{{Name: field, Detail: detail}},
	}
}
