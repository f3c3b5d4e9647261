package mac

import (
	"crypto/hmac"
	"crypto/sha1" // #nosec G505 -- HMAC does not depend on collision resistance
	"crypto/sha256"
	"crypto/sha3"
	"crypto/sha512"
	"fmt"
	"hash"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
)

// The limits of tags and customization strings, in bytes.
const (
	MinTagBytes           = 16
	MaxTagBytes           = 64 << 10 // KMAC only
	MaxCustomizationBytes = 1024
	// MaxKeyBytes is the maximum length of an HMAC or KMAC key. SoftHSM2 has the same limit.
	MaxKeyBytes = 512
)

// Options holds optional MAC parameters. The zero value is valid for every algorithm.
type Options struct {
	// Customization is the KMAC customization string (S in SP 800-185). It must be empty for other algorithms.
	Customization []byte
	// OutputBytes is the tag length in bytes; 0 selects the default. The minimum is MinTagBytes. The maximum is the
	// hash size for HMAC, 16 for CMAC and MaxTagBytes for KMAC.
	OutputBytes int
}

// algorithm describes one MAC algorithm.
type algorithm struct {
	tagBytes        int // default tag length
	maxBytes        int
	custom          bool
	allowsLongerKey bool // accepts keys longer than KeyBytes
	// start begins computing a tag of n bytes.
	start func(key, customization []byte, n int) (computation, error)
}

// computation is a MAC computation in progress. Its sum method may be called only once. The result is at least as long
// as the tag length that was passed to algorithm.start.
type computation interface {
	write(p []byte)
	sum() []byte
}

// algorithms is built once to avoid allocating closures for each tag.
var algorithms = map[algs.Name]algorithm{
	algs.HMACSHA256:   {tagBytes: 32, maxBytes: 32, allowsLongerKey: true, start: startHMAC(sha256.New)},
	algs.HMACSHA384:   {tagBytes: 48, maxBytes: 48, allowsLongerKey: true, start: startHMAC(sha512.New384)},
	algs.HMACSHA512:   {tagBytes: 64, maxBytes: 64, allowsLongerKey: true, start: startHMAC(sha512.New)},
	algs.HMACSHA3_256: {tagBytes: 32, maxBytes: 32, allowsLongerKey: true, start: startHMAC(newSHA3)},
	algs.HMACSHA3_384: {tagBytes: 48, maxBytes: 48, allowsLongerKey: true, start: startHMAC(hmacHashes[algs.SHA3_384])},
	algs.HMACSHA3_512: {tagBytes: 64, maxBytes: 64, allowsLongerKey: true, start: startHMAC(hmacHashes[algs.SHA3_512])},
	algs.AES128CMAC:   {tagBytes: 16, maxBytes: 16, start: startCMAC},
	algs.AES256CMAC:   {tagBytes: 16, maxBytes: 16, start: startCMAC},
	algs.KMAC128:      {tagBytes: 32, maxBytes: MaxTagBytes, custom: true, allowsLongerKey: true, start: startKMAC(sha3.NewCSHAKE128)},
	algs.KMAC256:      {tagBytes: 64, maxBytes: MaxTagBytes, custom: true, allowsLongerKey: true, start: startKMAC(sha3.NewCSHAKE256)},
}

// KeyBytes returns the size of a newly generated key, or 0 if name is not a MAC.
func KeyBytes(name algs.Name) int {
	row, ok := algs.Of(name, algs.ClassMAC)
	if !ok {
		return 0
	}
	return int(row.KeyBits) / 8
}

// KeyLengths returns the minimum and maximum key size in bytes, or zeros if name is not a MAC. For HMAC and KMAC, the
// range is KeyBytes(name) to MaxKeyBytes; RFC 2104 section 3 discourages shorter keys. CMAC requires the cipher's key
// size.
func KeyLengths(name algs.Name) (least, most int) {
	least = KeyBytes(name)
	if algorithms[name].allowsLongerKey {
		return least, MaxKeyBytes
	}
	return least, least
}

// Sum returns the tag of a message. The key size must be within KeyLengths. Invalid input yields fault.Malformed with
// the field name.
func Sum(name algs.Name, key, message []byte, o Options) ([]byte, error) {
	const op = "mac.sum"
	a, ok := algorithms[name]
	if !ok {
		return nil, malformed(op, "algorithm", "is not a supported MAC algorithm")
	}
	if least, most := KeyLengths(name); len(key) < least || len(key) > most {
		return nil, malformed(op, "key", fmt.Sprintf("%s requires a key of %d to %d bytes", name, least, most))
	}
	n, err := Length(name, o)
	if err != nil {
		return nil, err
	}
	c, err := a.start(key, o.Customization, n)
	if err != nil {
		return nil, fault.Wrap(fault.Internal, op, "", err)
	}
	c.write(message)
	return c.sum()[:n], nil
}

// hmacHashes lists the hash functions that HMAC accepts.
var hmacHashes = map[algs.Name]func() hash.Hash{
	algs.SHA256: sha256.New, algs.SHA384: sha512.New384, algs.SHA512: sha512.New,
	algs.SHA1: sha1.New, algs.SHA224: sha256.New224,
	algs.SHA3_224: func() hash.Hash { return sha3.New224() },
	algs.SHA3_256: newSHA3,
	algs.SHA3_384: func() hash.Hash { return sha3.New384() },
	algs.SHA3_512: func() hash.Hash { return sha3.New512() },
}

// HMAC returns the HMAC of a message for a key that is not bound to one hash function. The key must have at least 32
// bytes, whatever the hash. Invalid input yields fault.Malformed with the field name.
func HMAC(hashName algs.Name, key, message []byte) ([]byte, error) {
	const op = "mac.hmac"
	newHash, ok := hmacHashes[hashName]
	if !ok {
		return nil, malformed(op, "algorithm", "must be SHA-1, SHA-2 or SHA-3")
	}
	if len(key) < sha256.Size {
		return nil, malformed(op, "key", "must have at least 32 bytes")
	}
	h := hmac.New(newHash, key)
	h.Write(message)
	return h.Sum(nil), nil
}

// Length returns the tag length for the given options. It returns the same errors as Sum.
func Length(name algs.Name, o Options) (int, error) {
	const op = "mac.length"
	a, ok := algorithms[name]
	switch {
	case !ok:
		return 0, malformed(op, "algorithm", "is not a supported MAC algorithm")
	case !a.custom && len(o.Customization) > 0:
		return 0, malformed(op, "customization", fmt.Sprintf("is not supported by %s", name))
	case len(o.Customization) > MaxCustomizationBytes:
		return 0, malformed(op, "customization", fmt.Sprintf("must be at most %d bytes", MaxCustomizationBytes))
	case o.OutputBytes == 0:
		return a.tagBytes, nil
	case o.OutputBytes < MinTagBytes || o.OutputBytes > a.maxBytes:
		return 0, malformed(op, "output_bytes", fmt.Sprintf("must be %d to %d", MinTagBytes, a.maxBytes))
	default:
		return o.OutputBytes, nil
	}
}

func malformed(op, field, detail string) *fault.Error {
	return &fault.Error{
		Kind: fault.Malformed, Op: op, Detail: "invalid MAC parameters",
		Fields: []fault.Field{{Name: field, Detail: detail}},
	}
}

// hmacComputation adapts crypto/hmac to the computation interface.
type hmacComputation struct{ h hash.Hash }

func startHMAC(newHash func() hash.Hash) func(key, _ []byte, _ int) (computation, error) {
	return func(key, _ []byte, _ int) (computation, error) { return hmacComputation{hmac.New(newHash, key)}, nil }
}

func (m hmacComputation) write(p []byte) { _, _ = m.h.Write(p) } // hash.Hash documents that it never fails
func (m hmacComputation) sum() []byte    { return m.h.Sum(nil) }

func newSHA3() hash.Hash { return sha3.New256() }
