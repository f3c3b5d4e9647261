package pki

import (
	"bytes"
	"crypto"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"time"

	"cryptoserve/appliance/internal/datadir"
	"cryptoserve/engine/sys/atomicfile"
)

// updateRequest rewrites the certificate signing request for an external CA if the given DNS names and IP addresses
// have changed. A failure is only logged, because the node works without the request.
func (m *Manager) updateRequest(names []string) {
	if err := m.writeRequest(names); err != nil {
		m.log.Warn("failed to write certificate signing request", "error", err)
	}
}

func (m *Manager) writeRequest(names []string) error {
	if len(names) == 0 {
		return nil
	}
	key, path := m.hsm.NodeSigner(), m.dir.Path(datadir.RequestFile)
	public, err := x509.MarshalPKIXPublicKey(key.Public())
	if err != nil {
		return err
	}
	if existing, err := parseRequestFile(path); err == nil && RequestCovers(existing, names) &&
		bytes.Equal(existing.RawSubjectPublicKeyInfo, public) {
		return nil
	}
	t := &x509.CertificateRequest{Subject: pkix.Name{CommonName: names[0]}}
	t.DNSNames, t.IPAddresses = splitNames(names)
	der, err := x509.CreateCertificateRequest(rand.Reader, t, key)
	if err != nil {
		return err
	}
	return atomicfile.Replace(path, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE REQUEST", Bytes: der}))
}

func parseRequestFile(path string) (*x509.CertificateRequest, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	block, _ := pem.Decode(text)
	if block == nil {
		return nil, errors.New("the certificate signing request file contains no PEM data")
	}
	return x509.ParseCertificateRequest(block.Bytes)
}

// RequestCovers reports whether the certificate signing request r was created for the given names.
func RequestCovers(r *x509.CertificateRequest, names []string) bool {
	dns, addresses := splitNames(names)
	return slices.Equal(r.DNSNames, dns) && slices.EqualFunc(r.IPAddresses, addresses, net.IP.Equal)
}

// splitNames separates DNS names from IP addresses.
func splitNames(names []string) (dns []string, addresses []net.IP) {
	for _, n := range names {
		if ip := net.ParseIP(n); ip != nil {
			addresses = append(addresses, ip)
		} else {
			dns = append(dns, n)
		}
	}
	return dns, addresses
}

// publicKeyOnly is a crypto.Signer that cannot sign. It stands in for a key that is stored in the HSM.
type publicKeyOnly struct{ key crypto.PublicKey }

func (p publicKeyOnly) Public() crypto.PublicKey { return p.key }

func (publicKeyOnly) Sign(io.Reader, []byte, crypto.SignerOpts) ([]byte, error) {
	return nil, errors.New("the private key is only available in the HSM")
}

// ReadRequest returns the signing request that the node has prepared.
func ReadRequest(dir datadir.Dir) (*x509.CertificateRequest, error) {
	return parseRequestFile(dir.Path(datadir.RequestFile))
}

// ParseIssued parses and checks the chain, in PEM, that an external CA has issued for a request.
func ParseIssued(text []byte, request *x509.CertificateRequest, now time.Time) (*tls.Certificate, error) {
	return parseChain(text, publicKeyOnly{request.PublicKey}, now)
}
