package certfile

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/fips140"
	"crypto/rsa"
	_ "crypto/sha3" // registers the hashes
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"strings"
)

// maxLinkKeyBytes limits the work of checking a signature. It allows RSA keys of 8192 bits.
const maxLinkKeyBytes = 1100

const (
	oidPSS  = "1.2.840.113549.1.1.10"
	nistArc = "2.16.840.1.101.3.4."
)

// signatureHashes has the ECDSA and RSA PKCS#1 v1.5 algorithms that crypto/x509 lacks, by OID.
var signatureHashes = map[string]crypto.Hash{
	"1.2.840.10045.4.3.1": crypto.SHA224, "1.2.840.113549.1.1.14": crypto.SHA224,
	nistArc + "3.9": crypto.SHA3_224, nistArc + "3.13": crypto.SHA3_224,
	nistArc + "3.10": crypto.SHA3_256, nistArc + "3.14": crypto.SHA3_256,
	nistArc + "3.11": crypto.SHA3_384, nistArc + "3.15": crypto.SHA3_384,
	nistArc + "3.12": crypto.SHA3_512, nistArc + "3.16": crypto.SHA3_512,
}

var pssHashes = map[string]crypto.Hash{
	nistArc + "2.1": crypto.SHA256, nistArc + "2.2": crypto.SHA384, nistArc + "2.3": crypto.SHA512,
	nistArc + "2.4": crypto.SHA224,
}

var errSignature = errors.New("the signature is invalid")

func sameName(a, b []byte) bool { return bytes.Equal(a, b) || strings.EqualFold(Name(a), Name(b)) }

// signed is like issued, for certificates that other TLS and signature libraries will verify. If it cannot check the
// signature, as with Ed448, it compares the key identifiers. It detects mistakes, and establishes no trust.
func signed(parent, child *x509.Certificate) bool {
	if !sameName(parent.RawSubject, child.RawIssuer) {
		return false
	}

	err := x509.ErrUnsupportedAlgorithm
	if len(parent.RawSubjectPublicKeyInfo) <= maxLinkKeyBytes {
		fips140.WithoutEnforcement(func() { err = checkSignature(parent, child) })
	}
	_, insecure := errors.AsType[x509.InsecureAlgorithmError](err)
	if !insecure && !errors.Is(err, x509.ErrUnsupportedAlgorithm) {
		return err == nil
	}

	identified := len(parent.SubjectKeyId) > 0 && len(child.AuthorityKeyId) > 0
	return !identified || bytes.Equal(parent.SubjectKeyId, child.AuthorityKeyId)
}

// checkSignature adds SHA-224, SHA-3 and PSS with any salt length to the algorithms of crypto/x509.
func checkSignature(parent, child *x509.Certificate) error {
	hash, pss := signatureHash(child)
	if hash == 0 {
		return parent.CheckSignature(child.SignatureAlgorithm, child.RawTBSCertificate, child.Signature)
	}

	h := hash.New()
	h.Write(child.RawTBSCertificate)
	digest := h.Sum(nil)

	switch key := parent.PublicKey.(type) {
	case *rsa.PublicKey:
		if pss {
			return rsa.VerifyPSS(key, hash, digest, child.Signature, nil)
		}
		return rsa.VerifyPKCS1v15(key, hash, digest, child.Signature)
	case *ecdsa.PublicKey:
		if !ecdsa.VerifyASN1(key, digest, child.Signature) {
			return errSignature
		}
		return nil
	default:
		return x509.ErrUnsupportedAlgorithm
	}
}

// signatureHash returns 0 for an algorithm that is in neither table.
func signatureHash(c *x509.Certificate) (hash crypto.Hash, pss bool) {
	var outer struct {
		Signed    asn1.RawValue
		Algorithm pkix.AlgorithmIdentifier
	}
	if _, err := asn1.Unmarshal(c.Raw, &outer); err != nil {
		return 0, false
	}
	if oid := outer.Algorithm.Algorithm.String(); oid != oidPSS {
		return signatureHashes[oid], false
	}

	var parameters struct { // RFC 4055 section 3.1
		Hash pkix.AlgorithmIdentifier `asn1:"explicit,tag:0"`
		Mask struct {
			Function asn1.ObjectIdentifier
			Hash     pkix.AlgorithmIdentifier
		} `asn1:"explicit,tag:1"`
	}
	_, err := asn1.Unmarshal(outer.Algorithm.Parameters.FullBytes, &parameters)
	if err != nil || !parameters.Hash.Algorithm.Equal(parameters.Mask.Hash.Algorithm) {
		return 0, false
	}
	return pssHashes[parameters.Hash.Algorithm.String()], true
}
