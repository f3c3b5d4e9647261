package signature

import (
	"cmp"
	"crypto"
	_ "crypto/sha1" // #nosec G505 -- only for Options.LegacyHash
	"crypto/sha256"
	_ "crypto/sha3" // registers SHA3-256, SHA3-384 and SHA3-512
	"crypto/sha512"
	"errors"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
)

// ErrInvalid is returned for every signature that fails verification, whatever the cause.
var ErrInvalid = errors.New("signature: not valid")

// maxContext is the longest context string: FIPS 204 section 5.2, FIPS 205 section 10.2.
const maxContext = 255

// Format is the encoding of an ECDSA signature. Other algorithms support only raw signatures.
type Format uint8

// Signature formats.
const (
	FormatDefault Format = iota // DER for ECDSA
	FormatDER                   // ECDSA-Sig-Value: RFC 3279 section 2.2.3
	FormatRaw                   // r || s, each as long as the curve's order: IEEE P1363, RFC 7518 section 3.4
)

func (f Format) String() string {
	switch f {
	case FormatDER:
		return "der"
	case FormatRaw:
		return "raw"
	default:
		return ""
	}
}

// ParseFormat parses a format name. An empty name selects the default, and an unknown name yields fault.Malformed.
func ParseFormat(s string) (Format, error) {
	switch s {
	case "":
		return FormatDefault, nil
	case "der":
		return FormatDER, nil
	case "raw":
		return FormatRaw, nil
	default:
		return FormatDefault, malformed("signature.ParseFormat", "signature_format", "must be 'der' or 'raw'")
	}
}

// Padding is the padding scheme of an RSA signature.
type Padding uint8

// Padding schemes.
const (
	PaddingDefault Padding = iota // the algorithm's own scheme; PSS if it supports both
	PaddingPSS
	PaddingPKCS1 // PKCS#1 v1.5
)

// ParsePadding parses a padding name. An empty name selects the default, and an unknown name yields fault.Malformed.
func ParsePadding(s string) (Padding, error) {
	switch s {
	case "":
		return PaddingDefault, nil
	case "pss":
		return PaddingPSS, nil
	case "pkcs1":
		return PaddingPKCS1, nil
	default:
		return PaddingDefault, malformed("signature.ParsePadding", "padding", "must be 'pss' or 'pkcs1'")
	}
}

const onlyRSA = "is supported only by RSA keys"

// Options controls signing and verification. The zero value is valid for every algorithm.
type Options struct {
	// Hash is the hash function for ECDSA and RSA; empty selects the algorithm's default. Other algorithms have a fixed
	// hash and reject any other value.
	Hash algs.Name
	// Prehashed means that the message is already the digest.
	Prehashed bool
	// Format is the encoding of an ECDSA signature.
	Format Format
	// Context is the optional context string of ML-DSA, SLH-DSA and Ed25519+ML-DSA-65, at most 255 bytes.
	Context []byte
	// Padding is the padding scheme for RSA. Other algorithms reject it.
	Padding Padding
	// AnySalt makes RSA-PSS verification accept every salt length. FIPS 186-5 section 5.4 approves only salts up to the
	// hash length.
	AnySalt bool
	// SaltBytes is the salt length of an RSA-PSS signature; 0 selects the hash length.
	SaltBytes int
	// LegacyHash allows SHA-1, the 224-bit hashes and, for prehashed PKCS#1 v1.5, algs.NoHash.
	LegacyHash bool
}

// settings holds validated Options with defaults applied.
type settings struct {
	hash      crypto.Hash // 0 if the algorithm hashes internally, and for algs.NoHash
	prehashed bool
	raw       bool
	pss       bool
	anySalt   bool
	saltBytes int
	context   []byte
	// deterministic disables randomized (hedged) signing in ML-DSA and SLH-DSA, so that tests can compare signatures
	// with test vectors.
	deterministic bool
}

// hashes lists the hash functions that ECDSA and RSA accept.
var hashes = map[algs.Name]crypto.Hash{
	algs.SHA256:   crypto.SHA256,
	algs.SHA384:   crypto.SHA384,
	algs.SHA512:   crypto.SHA512,
	algs.SHA3_256: crypto.SHA3_256,
	algs.SHA3_384: crypto.SHA3_384,
	algs.SHA3_512: crypto.SHA3_512,
}

// legacyHashes lists the additional hash functions of Options.LegacyHash.
var legacyHashes = map[algs.Name]crypto.Hash{algs.SHA1: crypto.SHA1, algs.SHA224: crypto.SHA224, algs.SHA3_224: crypto.SHA3_224}

// DigestBytes returns the digest size of a hash function for ECDSA and RSA, or 0 for any other name.
func DigestBytes(name algs.Name) int {
	if hash := cmp.Or(hashes[name], legacyHashes[name]); hash != 0 {
		return hash.Size()
	}
	return 0
}

// hashName returns the algorithm name of h, or "" if h is not in the hashes map.
func hashName(h crypto.Hash) algs.Name {
	for name, hash := range hashes {
		if hash == h {
			return name
		}
	}
	return ""
}

// prehashSettings resolves the options for ECDSA and RSA.
func prehashSettings(op string, o Options, defaultHash algs.Name) (settings, error) {
	name := o.Hash
	if name == "" {
		name = defaultHash
	}
	hash, ok := hashes[name]
	if !ok && o.LegacyHash {
		hash, ok = legacyHashes[name]
	}
	if !ok {
		return settings{}, malformed(op, "hash", "must be SHA-256, SHA-384, SHA-512, SHA3-256, SHA3-384 or SHA3-512")
	}
	if len(o.Context) != 0 {
		return settings{}, malformed(op, "signature_context", "is supported only by ML-DSA, SLH-DSA and Ed25519+ML-DSA-65")
	}
	return settings{hash: hash, prehashed: o.Prehashed}, nil
}

// pureSettings resolves the options for an algorithm with a fixed hash. The "digest" parameter names the hash function
// that is used with Options.Prehashed. It is empty if the algorithm cannot sign digests.
func pureSettings(op string, o Options, digest algs.Name, contexts bool) (settings, error) {
	switch {
	case o.Prehashed && digest == "":
		return settings{}, malformed(op, "prehashed", "is not supported by this algorithm; sign the full message")
	case o.Hash != "" && (o.Hash != digest || !o.Prehashed):
		return settings{}, malformed(op, "hash", "cannot be selected for this algorithm")
	case len(o.Context) != 0 && !contexts:
		return settings{}, malformed(op, "signature_context", "is supported only by ML-DSA, SLH-DSA and Ed25519+ML-DSA-65")
	case len(o.Context) > maxContext:
		return settings{}, malformed(op, "signature_context", "is longer than 255 bytes")
	case o.Padding != PaddingDefault:
		return settings{}, malformed(op, "padding", onlyRSA)
	case o.Format == FormatDER:
		return settings{}, malformed(op, "signature_format", `can be "der" only for ECDSA`)
	}
	s := settings{prehashed: o.Prehashed, raw: true, context: o.Context}
	if o.Prehashed {
		s.hash = hashes[digest]
	}
	return s, nil
}

// checkDigest checks the length of a prehashed message.
func (s settings) checkDigest(op string, message []byte) error {
	if s.prehashed && s.hash == 0 {
		return checkUnhashed(op, message)
	}
	if s.prehashed && len(message) != s.hash.Size() {
		return malformed(op, "message", "must have the length of a digest from "+s.hash.String())
	}
	return nil
}

// digest returns the digest that ECDSA or RSA signs. The result may alias buf.
func (s settings) digest(buf *[sha512.Size]byte, message []byte) []byte {
	if s.prehashed {
		return message
	}
	switch s.hash {
	case crypto.SHA256:
		d := sha256.Sum256(message)
		return append(buf[:0], d[:]...)
	case crypto.SHA512:
		*buf = sha512.Sum512(message)
		return buf[:]
	default:
		h := s.hash.New()
		h.Write(message)
		return h.Sum(buf[:0])
	}
}

func malformed(op, field, detail string) error {
	fields := []fault.Field{{Name: field, Detail: detail}}
	return &fault.Error{Kind: fault.Malformed, Op: op, Detail: field + " " + detail, Fields: fields}
}
