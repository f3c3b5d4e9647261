package signature

import (
	"bytes"
	"crypto/sha512"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
)

// Digest returns the digest that an HSM-protected key signs for a message, and the hash function used. It returns
// fault.Malformed for invalid options or an algorithm other than ECDSA and RSA. Truncating a long digest for ECDSA
// (FIPS 186-5 section 6.4.1) is left to the HSM or its driver.
func Digest(name algs.Name, message []byte, o Options) (digest []byte, hash algs.Name, err error) {
	const op = "signature.Digest"
	c, err := find(op, name)
	if err != nil {
		return nil, "", err
	}
	if !SignsDigests(name) {
		return nil, "", malformed(op, "algorithm", "does not support signing digests")
	}
	s, err := c.resolveOptions(op, o)
	if err != nil {
		return nil, "", err
	}
	if err := s.checkDigest(op, message); err != nil {
		return nil, "", err
	}
	if s.pss && s.saltBytes != 0 && s.saltBytes != s.hash.Size() {
		return nil, "", malformed(op, "salt_length", "must be the length of the digest for an HSM-protected key")
	}
	var buf [sha512.Size]byte
	return bytes.Clone(s.digest(&buf, message)), hashName(s.hash), nil
}

// FromHSM converts a signature from an HSM to the format that Sign would return, without verifying it. HSMs return
// ECDSA signatures as r || s (PKCS#11 v3.0 section 2.3.1), and RSA signatures need no conversion. A wrong length
// indicates an HSM fault and yields fault.HSMUnavailable.
func FromHSM(name algs.Name, raw []byte, format Format) ([]byte, error) {
	const op = "signature.FromToken"
	c, err := find(op, name)
	if err != nil {
		return nil, err
	}
	switch c := c.(type) {
	case *ecdsaScheme:
		if len(raw) != 2*c.order {
			return nil, fault.New(fault.HSMUnavailable, op, "the HSM returned a signature of the wrong length")
		}
		if format == FormatRaw {
			return bytes.Clone(raw), nil
		}
		return c.derFromRaw(raw)
	case rsaScheme:
		if format == FormatDER {
			return nil, malformed(op, "signature_format", `can be "der" only for ECDSA`)
		}
		if len(raw) != c.bits/8 {
			return nil, fault.New(fault.HSMUnavailable, op, "the HSM returned a signature of the wrong length")
		}
		return bytes.Clone(raw), nil
	default:
		return nil, malformed(op, "algorithm", "is not supported for HSM-protected keys")
	}
}

// SignsDigests reports whether an HSM signs the result of Digest for an algorithm, and not the whole message.
func SignsDigests(name algs.Name) bool {
	switch schemes[name].(type) {
	case *ecdsaScheme, rsaScheme:
		return true
	default:
		return false
	}
}

// CheckMessageOptions returns fault.Malformed unless an HSM that signs whole messages can honor the options. PKCS#11
// has no way to pass it the digest of Ed25519ph.
func CheckMessageOptions(name algs.Name, o Options) error {
	const op = "signature.CheckMessageOptions"
	c, err := find(op, name)
	if err != nil {
		return err
	}
	if _, err := c.resolveOptions(op, o); err != nil {
		return err
	}
	if o.Prehashed {
		return malformed(op, "prehashed", "is not supported by HSM-protected "+string(name)+" keys; sign the full message")
	}
	return nil
}
