package hsm

import (
	"cmp"
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/rsa"
	_ "crypto/sha256" // the hashes of the table
	_ "crypto/sha3"
	_ "crypto/sha512"
	"encoding/asn1"
	"fmt"

	"github.com/miekg/pkcs11"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/signature"
	"cryptoserve/engine/fault"
	"cryptoserve/hsm/internal/p11"
)

// hashSpec describes a hash function that SignDigest supports.
type hashSpec struct {
	host crypto.Hash
	// arc is the last component of the OID 2.16.840.1.101.3.4.2.arc (RFC 8017 appendix A.2.4, RFC 8702).
	arc int
	// mechanism and mgf are the CKM_RSA_PKCS_PSS parameters. They are zero if PKCS#11 v2.40 or miekg/pkcs11 does not
	// define them.
	mechanism, mgf uint
}

var hashes = map[algs.Name]*hashSpec{
	algs.SHA224:     {crypto.SHA224, 4, pkcs11.CKM_SHA224, pkcs11.CKG_MGF1_SHA224},
	algs.SHA256:     {crypto.SHA256, 1, pkcs11.CKM_SHA256, pkcs11.CKG_MGF1_SHA256},
	algs.SHA384:     {crypto.SHA384, 2, pkcs11.CKM_SHA384, pkcs11.CKG_MGF1_SHA384},
	algs.SHA512:     {crypto.SHA512, 3, pkcs11.CKM_SHA512, pkcs11.CKG_MGF1_SHA512},
	algs.SHA512_256: {host: crypto.SHA512_256, arc: 6},
	algs.SHA3_224:   {host: crypto.SHA3_224, arc: 7},
	algs.SHA3_256:   {host: crypto.SHA3_256, arc: 8},
	algs.SHA3_384:   {host: crypto.SHA3_384, arc: 9},
	algs.SHA3_512:   {host: crypto.SHA3_512, arc: 10},
}

// SignDigest signs a digest with an ECDSA or RSA key from GenerateKey or ImportWrapped. public is
// the key's DER SubjectPublicKeyInfo. An ECDSA signature is r || s, each 32, 48 or 66 bytes depending on the curve. An
// RSA signature has the length of the modulus (RFC 8017 section 8), and the PSS salt has the length of the digest.
// Every signature is verified against public before it is returned, because a faulty signature can leak the private key.
//
// SHA-2 and SHA-3 are supported, but RSA-PSS accepts only SHA-224, SHA-256, SHA-384 and SHA-512. SignDigest returns
// fault.AlgorithmDisallowed for other hashes, and fault.Malformed if the digest or the public key is invalid.
func (t *Token) SignDigest(ctx context.Context, name algs.Name, blob, public []byte, hashName algs.Name,
	padding signature.Padding, digest []byte) ([]byte, error) {
	const op = "hsm.SignDigest"
	k, err := kindOf(op, name, pkcs11.CKM_ECDSA, pkcs11.CKM_RSA_PKCS, pkcs11.CKM_RSA_PKCS_PSS)
	if err != nil {
		return nil, err
	}
	use, err := k.withPadding(op, padding)
	if err != nil {
		return nil, err
	}
	h := hashes[hashName]
	if h == nil || use.mechanism == pkcs11.CKM_RSA_PKCS_PSS && h.mechanism == 0 {
		return nil, fault.New(fault.AlgorithmDisallowed, op, "the HSM does not support this hash with "+string(use.name))
	}
	if len(digest) != h.host.Size() {
		return nil, fieldError(op, "digest", fmt.Sprintf("a %s digest must be %d bytes", hashName, h.host.Size()))
	}
	return t.sign(ctx, op, k, blob, use.digestSigning(h, digest), k.cachedPublic(op, public))
}

// withPadding returns the element of k.uses that signs with a padding.
func (k *keyKind) withPadding(op string, padding signature.Padding) (*keyKind, error) {
	switch {
	case padding != signature.PaddingDefault && !signature.SupportsPadding(k.name, padding):
		return nil, fieldError(op, "padding", string(k.name)+" keys do not sign with this padding")
	case padding == signature.PaddingPKCS1:
		return cmp.Or(k.pkcs1, k), nil
	default:
		return cmp.Or(k.pss, k), nil
	}
}

// fieldError returns a fault.Malformed error for one request field.
func fieldError(op, name, detail string) error {
	return &fault.Error{Kind: fault.Malformed, Op: op, Detail: detail, Fields: []fault.Field{{Name: name, Detail: detail}}}
}

// matchesPublicKey reports whether pub has the curve or RSA modulus size that k specifies.
func (k *keyKind) matchesPublicKey(pub crypto.PublicKey) bool {
	switch pub := pub.(type) {
	case *ecdsa.PublicKey:
		return k.curve != nil && pub.Curve == k.curve.elliptic
	case *rsa.PublicKey:
		return k.curve == nil && pub.N.BitLen() == k.bits
	default:
		return false
	}
}

func (k *keyKind) digestSigning(h *hashSpec, digest []byte) signing {
	mechanism, input := k.signingInput(h, digest)
	verify := func(pub crypto.PublicKey, signed []byte) error { return k.verify(pub, h, digest, signed) }
	return signing{mechanism, input, verify}
}

// signingInput returns the mechanism and the C_Sign input for a digest.
func (k *keyKind) signingInput(h *hashSpec, digest []byte) (mechanism p11.Mechanism, input []byte) {
	switch k.mechanism {
	case pkcs11.CKM_RSA_PKCS:
		return p11.Mechanism{Type: pkcs11.CKM_RSA_PKCS}, digestInfo(h, digest)
	case pkcs11.CKM_RSA_PKCS_PSS:
		salt := uint(h.host.Size()) // #nosec G115 -- a small constant
		return p11.Mechanism{Type: pkcs11.CKM_RSA_PKCS_PSS, Parameter: pkcs11.NewPSSParams(h.mechanism, h.mgf, salt)}, digest
	default:
		// ECDSA truncates the digest to the bit length of the curve order (FIPS 186-5 section 6.4.1 step 2). Truncating
		// to whole bytes is also correct for P-521, because no supported digest is long enough to be truncated on that
		// curve.
		return p11.Mechanism{Type: pkcs11.CKM_ECDSA}, digest[:min(len(digest), k.curve.bytes)]
	}
}

// digestInfo returns the DER DigestInfo, with NULL hash parameters (RFC 8017 section 9.2 step 2).
func digestInfo(h *hashSpec, digest []byte) []byte {
	type algorithm struct {
		ID         asn1.ObjectIdentifier
		Parameters asn1.RawValue
	}
	der, err := asn1.Marshal(struct {
		Algorithm algorithm
		Digest    []byte
	}{algorithm{asn1.ObjectIdentifier{2, 16, 840, 1, 101, 3, 4, 2, h.arc}, asn1.NullRawValue}, digest})
	if err != nil {
		panic(err) // cannot happen for these types
	}
	return der
}

// verify checks a signature produced by the HSM.
func (k *keyKind) verify(pub crypto.PublicKey, h *hashSpec, digest, signed []byte) (err error) {
	switch pub := pub.(type) {
	case *ecdsa.PublicKey:
		der, err := k.curve.derSignature(signed)
		if err != nil {
			return err
		}
		return checkSignature(pub, digest, der)
	case *rsa.PublicKey:
		if k.mechanism == pkcs11.CKM_RSA_PKCS_PSS {
			err = rsa.VerifyPSS(pub, h.host, digest, signed, &rsa.PSSOptions{SaltLength: rsa.PSSSaltLengthEqualsHash})
		} else {
			err = rsa.VerifyPKCS1v15(pub, h.host, digest, signed)
		}
		if err != nil {
			return errBadSignature
		}
		return nil
	default:
		return errKeyMismatch
	}
}
