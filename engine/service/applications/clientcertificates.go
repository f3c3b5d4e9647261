package applications

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/fips140"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"strings"
	"time"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/strength"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/sys/certfile"
)

// ClientCA is the CA that signs the certificates of KMIP clients.
type ClientCA interface {
	// APIIssuer returns the certificate and the key of the active API CA.
	APIIssuer() (*x509.Certificate, crypto.Signer)
	// TrustPEM returns the CA certificates that a client needs to verify this cluster's nodes.
	TrustPEM() []byte
}

const (
	// DefaultClientLifetime is the default validity of a client certificate.
	DefaultClientLifetime = 730 * 24 * time.Hour
	// clientBackdate allows for nodes and clients whose clocks are behind.
	clientBackdate = time.Hour
	// maxSubjectBytes limits the encoded subject of an issued certificate.
	maxSubjectBytes = 2048
	// maxClientRSA is the size in bits of the largest RSA client key that crypto/tls accepts.
	maxClientRSA = 8192
	// maxRequestRSA bounds the CPU time for verifying a signing request.
	maxRequestRSA = 16384
)

// ClientKeyProblem returns why no application may register a certificate for a public key, or "" if one may. The text
// completes a sentence about a certificate or signing request.
func ClientKeyProblem(public crypto.PublicKey) string {
	switch key := public.(type) {
	case *rsa.PublicKey:
		if key.N.BitLen() < strength.MinRSABits {
			return "has an RSA key shorter than 2048 bits"
		}
	case *ecdsa.PublicKey, ed25519.PublicKey:
	default:
		return "has an unsupported key type; use RSA, ECDSA or Ed25519"
	}
	return ""
}

// RequestProblem verifies the self-signature of a signing request, and returns the problem or "". Outside FIPS mode it
// accepts SHA-1, which is all that some appliances offer.
func RequestProblem(request *x509.CertificateRequest, mode algs.Mode) string {
	sha1 := request.SignatureAlgorithm == x509.SHA1WithRSA || request.SignatureAlgorithm == x509.ECDSAWithSHA1
	rsaKey, isRSA := request.PublicKey.(*rsa.PublicKey)
	switch {
	case isRSA && rsaKey.N.BitLen() > maxRequestRSA:
		return "has an RSA key longer than 16384 bits"
	case sha1 && fips140.Enforced():
		return "is signed with SHA-1, which GODEBUG=fips140=only forbids; use SHA-256"
	case sha1 && mode == algs.Enabled:
		return "is signed with SHA-1, which FIPS mode forbids; use SHA-256"
	}
	err := request.CheckSignature()
	_, insecure := errors.AsType[x509.InsecureAlgorithmError](err)
	switch {
	case insecure || errors.Is(err, x509.ErrUnsupportedAlgorithm):
		return "has an unsupported signature algorithm; use SHA-256"
	case err != nil:
		return "has a signature that does not match its public key"
	}
	return ""
}

// ProofOf returns the proof of possession in a signing request whose signature has been verified.
func ProofOf(request *x509.CertificateRequest) KeyProof {
	proof := KeyProof{Key: sha256.Sum256(request.RawSubjectPublicKeyInfo), Application: request.Subject.CommonName}
	if len(request.Subject.Organization) == 1 {
		proof.Tenant = request.Subject.Organization[0]
	}
	return proof
}

// checkKeyStrength rejects a public key with which no caller could authenticate in this node's FIPS mode.
func (s *Service) checkKeyStrength(field string, public crypto.PublicKey) error {
	if weakness := s.rejectedWeakness(public); weakness != "" {
		return weakKeyError(field, weakness)
	}
	return nil
}

// rejectedWeakness returns "" if this node's FIPS mode accepts the key.
func (s *Service) rejectedWeakness(public crypto.PublicKey) string {
	mode := s.fips
	if fips140.Enforced() { // Go verifies no signature of such a key
		mode = algs.Enabled
	}
	return strength.RejectedKey(mode, public)
}

func weakKeyError(field, weakness string) error {
	return fault.BadField(field, "has "+weakness+", which FIPS mode forbids; use "+strength.GoodKey)
}

// checkClientKey is ClientKeyProblem and checkKeyStrength with the additional rules of crypto/tls, for KMIP clients.
// The application routes cannot have those, for compatibility.
func (s *Service) checkClientKey(field string, public crypto.PublicKey) error {
	if problem := ClientKeyProblem(public); problem != "" {
		return fault.BadField(field, problem)
	}
	switch key := public.(type) {
	case *ecdsa.PublicKey:
		if key.Curve == elliptic.P224() {
			return fault.BadField(field, "has a P-224 key; use P-256, P-384 or P-521")
		}
	case *rsa.PublicKey:
		if key.N.BitLen() > maxClientRSA {
			return fault.BadField(field, "has an RSA key longer than 8192 bits")
		}
	}
	return s.checkKeyStrength(field, public)
}

// parseRequest parses and verifies a signing request.
func (s *Service) parseRequest(data []byte) (*x509.CertificateRequest, error) {
	request, err := certfile.Request(data)
	if err != nil {
		return nil, fault.BadField("csr", "is not valid: "+err.Error())
	}
	if err := s.checkClientKey("csr", request.PublicKey); err != nil {
		return nil, err
	}
	if problem := RequestProblem(request, s.fips); problem != "" {
		return nil, fault.BadField("csr", problem)
	}
	return request, nil
}

// clientSubject is the subject of a client certificate.
type clientSubject struct {
	raw        []byte // DER; may be nil
	commonName string
}

// namedSubject returns the default subject for a client.
func namedSubject(name string) clientSubject {
	runes := []rune(name)
	return clientSubject{commonName: string(runes[:min(len(runes), certfile.MaxCommonName)])}
}

// issueClient signs a certificate that is valid only for client authentication.
//
// The API CA may also be the cluster CA, so nothing but the subject and the key is taken from the client. Nodes and
// clients identify a server or peer by its subject alternative names and require the extended key usage serverAuth,
// and this certificate has neither. The subject grants nothing, because applications are identified by their key.
func (s *Service) issueClient(subject clientSubject, public crypto.PublicKey, lifetime time.Duration) (*x509.Certificate, error) {
	if s.clientCA == nil {
		return nil, fault.New(fault.Unavailable, opKMIP, "this node has no CA to sign client certificates")
	}
	ca, signer := s.clientCA.APIIssuer()
	now := s.now()
	switch {
	case !now.Before(ca.NotAfter):
		return nil, fault.New(fault.Conflict, opKMIP, "the API CA has expired; an operator must run 'cryptoserve "+
			"cluster rotate-ca'")
	case len(subject.raw) > maxSubjectBytes:
		return nil, fault.BadField("csr", fmt.Sprintf("has a subject longer than %d bytes", maxSubjectBytes))
	case strings.EqualFold(subject.commonName, ca.Subject.CommonName):
		return nil, fault.BadField("csr", "has the common name of the CA; choose another one")
	}
	template := &x509.Certificate{
		RawSubject: subject.raw, Subject: pkix.Name{CommonName: subject.commonName},
		NotBefore: now.Add(-clientBackdate), NotAfter: now.Add(lifetime),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
		BasicConstraintsValid: true,
	}
	if template.NotAfter.After(ca.NotAfter) {
		template.NotAfter = ca.NotAfter
	}
	der, err := x509.CreateCertificate(rand.Reader, template, ca, public, signer)
	if err != nil {
		return nil, fault.Wrap(fault.Of(err), opKMIP, "the CA failed to sign the certificate", err)
	}
	certificate, err := x509.ParseCertificate(der)
	if err != nil { // the parser for requests accepts more string types
		return nil, fault.BadField("csr", "has a subject that is not valid in a certificate; use UTF-8 strings")
	}
	return certificate, nil
}

// StoredCertificate returns the record of a certificate, or nil if it is nil.
func StoredCertificate(c *x509.Certificate) *entity.KMIPCertificate {
	if c == nil {
		return nil
	}
	return &entity.KMIPCertificate{DER: c.Raw, NotAfter: c.NotAfter.UnixMilli()}
}

// keyHash returns the value of entity.Application.Certificate for a certificate.
func keyHash(c *x509.Certificate) []byte {
	hash := sha256.Sum256(c.RawSubjectPublicKeyInfo)
	return hash[:]
}
