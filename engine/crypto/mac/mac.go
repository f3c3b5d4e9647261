package mac

import (
	"crypto/hmac"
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
	MaxTagBytes           = 64 << 10 // of KMAC
	MaxCustomizationBytes = 1024
	// MaxKeyBytes is that of HMAC and KMAC, which take keys of any length; SoftHSM2 has the same limit.
	MaxKeyBytes = 512
)

// Options are what an algorithm takes besides key and message. The zero value is right for all of them.
type Options struct {
	// Customization separates uses of one KMAC key (S in SP 800-185). The other algorithms have none.
	Customization []byte
	// OutputBytes is the length of the tag; 0 means that of TagBytes. At least MinTagBytes; at most the length of the hash
	// for HMAC, 16 for CMAC, MaxTagBytes for KMAC.
	OutputBytes int
}

// algorithm is what the package knows of one row.
type algorithm struct {
	tagBytes        int // the usual length
	maxBytes        int
	custom          bool
	allowsLongerKey bool // takes keys of more than KeyBytes
	// start returns the computation for a key of any length that the algorithm can take, and a tag of n bytes.
	start func(key, customization []byte, n int) (computation, error)
}

// computation is one MAC being computed. sum may be called once and returns at least the n bytes that start was given.
type computation interface {
	write(p []byte)
	sum() []byte
}

// algorithms is made once: a tag should not pay for closures.
var algorithms = map[algs.Name]algorithm{
	algs.HMACSHA256:   {tagBytes: 32, maxBytes: 32, allowsLongerKey: true, start: startHMAC(sha256.New)},
	algs.HMACSHA384:   {tagBytes: 48, maxBytes: 48, allowsLongerKey: true, start: startHMAC(sha512.New384)},
	algs.HMACSHA512:   {tagBytes: 64, maxBytes: 64, allowsLongerKey: true, start: startHMAC(sha512.New)},
	algs.HMACSHA3_256: {tagBytes: 32, maxBytes: 32, allowsLongerKey: true, start: startHMAC(newSHA3)},
	algs.AES128CMAC:   {tagBytes: 16, maxBytes: 16, start: startCMAC},
	algs.AES256CMAC:   {tagBytes: 16, maxBytes: 16, start: startCMAC},
	algs.KMAC128:      {tagBytes: 32, maxBytes: MaxTagBytes, custom: true, allowsLongerKey: true, start: startKMAC(sha3.NewCSHAKE128)},
	algs.KMAC256:      {tagBytes: 64, maxBytes: MaxTagBytes, custom: true, allowsLongerKey: true, start: startKMAC(sha3.NewCSHAKE256)},
}

// KeyBytes returns how many bytes a new key of an algorithm has, that of its row; 0 for a name that is not a MAC.
func KeyBytes(name algs.Name) int {
	row, ok := algs.Of(name, algs.ClassMAC)
	if !ok {
		return 0
	}
	return int(row.KeyBits) / 8
}

// KeyLengths returns the shortest and the longest key in bytes that an algorithm takes, 0 for a name that is not a MAC. HMAC and KMAC
// take any from KeyBytes, below which RFC 2104 section 3 advises against it, to MaxKeyBytes; CMAC that of its cipher.
func KeyLengths(name algs.Name) (least, most int) {
	least = KeyBytes(name)
	if algorithms[name].allowsLongerKey {
		return least, MaxKeyBytes
	}
	return least, least
}

// Sum returns the tag of a message. The key must be as long as KeyLengths says. It returns fault.Malformed, naming the field, for
// anything that the algorithm does not take.
func Sum(name algs.Name, key, message []byte, o Options) ([]byte, error) {
	const op = "mac.sum"
	a, ok := algorithms[name]
	if !ok {
		return nil, malformed(op, "algorithm", "not a message authentication code that this service has")
	}
	if least, most := KeyLengths(name); len(key) < least || len(key) > most {
		return nil, malformed(op, "key", fmt.Sprintf("%s takes a key of %d to %d bytes", name, least, most))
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

// Length returns how many bytes a tag with these options has. Errors are those of Sum.
func Length(name algs.Name, o Options) (int, error) {
	const op = "mac.length"
	a, ok := algorithms[name]
	switch {
	case !ok:
		return 0, malformed(op, "algorithm", "not a message authentication code that this service has")
	case !a.custom && len(o.Customization) > 0:
		return 0, malformed(op, "customization", fmt.Sprintf("%s has none", name))
	case len(o.Customization) > MaxCustomizationBytes:
		return 0, malformed(op, "customization", fmt.Sprintf("%d bytes at most", MaxCustomizationBytes))
	case o.OutputBytes == 0:
		return a.tagBytes, nil
	case o.OutputBytes < MinTagBytes || o.OutputBytes > a.maxBytes:
		return 0, malformed(op, "output_bytes", fmt.Sprintf("%d to %d", MinTagBytes, a.maxBytes))
	default:
		return o.OutputBytes, nil
	}
}

func malformed(op, field, detail string) *fault.Error {
	return &fault.Error{
		Kind: fault.Malformed, Op: op, Detail: "the message authentication code cannot be computed as asked",
		Fields: []fault.Field{{Name: field, Detail: detail}},
	}
}

// hmacComputation is crypto/hmac as a computation.
type hmacComputation struct{ h hash.Hash }

func startHMAC(newHash func() hash.Hash) func(key, _ []byte, _ int) (computation, error) {
	return func(key, _ []byte, _ int) (computation, error) { return hmacComputation{hmac.New(newHash, key)}, nil }
}

func (m hmacComputation) write(p []byte) { _, _ = m.h.Write(p) } // hash.Hash documents that it never fails
func (m hmacComputation) sum() []byte    { return m.h.Sum(nil) }

func newSHA3() hash.Hash { return sha3.New256() }
