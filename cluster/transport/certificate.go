package transport

import (
	"crypto"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"math/big"
	"net/url"
	"time"
)

const (
	uriScheme = "cryptoserve"

	// CertificateLifetime is how long a node certificate is valid after issuance. CertificateBackdate is how long
	// before issuance its validity starts, to allow for peers whose clocks are behind.
	CertificateLifetime = 24 * time.Hour
	CertificateBackdate = 5 * time.Minute
)

// NodeURI returns the URI subject alternative name that identifies a node in its certificate.
func NodeURI(clusterID, nodeID string) *url.URL {
	return &url.URL{Scheme: uriScheme, Host: clusterID, Path: "/" + nodeID}
}

// KeyHash returns the SHA-256 of a certificate's DER SubjectPublicKeyInfo, which identifies a member.
func KeyHash(c *x509.Certificate) [32]byte { return sha256.Sum256(c.RawSubjectPublicKeyInfo) }

// NodeCertificate issues a DER client and server certificate for a node's cluster port. It is valid from
// now-CertificateBackdate until now+CertificateLifetime or the CA's expiry, whichever is earlier.
func NodeCertificate(ca *x509.Certificate, caKey crypto.Signer, clusterID, nodeID string, key crypto.PublicKey, now time.Time) (
	[]byte, error,
) {
	serial, err := rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 127))
	if err != nil {
		return nil, err
	}
	until := now.Add(CertificateLifetime)
	if until.After(ca.NotAfter) {
		until = ca.NotAfter
	}
	t := &x509.Certificate{
		SerialNumber: serial,
		Subject:      pkix.Name{Organization: []string{"CryptoServe"}, CommonName: nodeID},
		URIs:         []*url.URL{NodeURI(clusterID, nodeID)},
		NotBefore:    now.Add(-CertificateBackdate),
		NotAfter:     until,
		KeyUsage:     x509.KeyUsageDigitalSignature,
		ExtKeyUsage:  []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	return x509.CreateCertificate(rand.Reader, t, ca, key, caKey)
}
