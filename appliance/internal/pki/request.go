package pki

import (
	"bytes"
	"crypto"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"slices"
	"strings"

	"cryptoserve/appliance/internal/datadir"
	"cryptoserve/engine/sys/atomicfile"
	"cryptoserve/engine/sys/certfile"
)

// updateRequest rewrites the certificate signing request for an external CA if its names or subject have changed. A
// failure is only logged, because the node works without the request.
func (m *Manager) updateRequest(c ServerConfig) {
	if err := m.writeRequest(c); err != nil {
		m.log.Warn("failed to write certificate signing request", "error", err)
	}
}

func (m *Manager) writeRequest(c ServerConfig) error {
	if len(c.RequestedNames) == 0 {
		return nil
	}
	key, path := m.hsm.NodeSigner(), m.dir.Path(datadir.RequestFile)
	public, err := x509.MarshalPKIXPublicKey(key.Public())
	if err != nil {
		return err
	}
	if existing, err := parseRequestFile(path); err == nil && c.Matches(existing) &&
		bytes.Equal(existing.RawSubjectPublicKeyInfo, public) {
		return nil
	}
	text, err := c.NewRequest(key)
	if err != nil {
		return err
	}
	return atomicfile.Replace(path, text)
}

// NewRequest returns a certificate signing request for key, in PEM.
func (c ServerConfig) NewRequest(key crypto.Signer) ([]byte, error) {
	subject, err := c.requestSubject()
	if err != nil {
		return nil, err
	}
	t := &x509.CertificateRequest{RawSubject: subject}
	t.DNSNames, t.IPAddresses = splitNames(c.RequestedNames)
	der, err := x509.CreateCertificateRequest(rand.Reader, t, key)
	if err != nil {
		return nil, err
	}
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE REQUEST", Bytes: der}), nil
}

// requestSubject returns the subject in DER. The default common name is the first name that is short enough. If there
// is none, the request has no common name; clients use only the subject alternative names.
func (c ServerConfig) requestSubject() ([]byte, error) {
	for _, name := range c.RequestedNames {
		if len(name) <= certfile.MaxCommonName {
			return certfile.ParseName(c.Subject, name)
		}
	}
	return certfile.ParseName(c.Subject, "")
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

// Matches reports whether the certificate signing request r has the configured names and subject.
func (c ServerConfig) Matches(r *x509.CertificateRequest) bool {
	dns, addresses := splitNames(c.RequestedNames)
	subject, err := c.requestSubject()
	return err == nil && bytes.Equal(r.RawSubject, subject) && slices.Equal(r.DNSNames, dns) &&
		slices.EqualFunc(r.IPAddresses, addresses, net.IP.Equal)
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

// ErrNoNames means that the node has no names to request.
var ErrNoNames = errors.New("the configuration has no name that an external CA would certify; add the hostnames " +
	"that clients use to the 'names' setting and reload (systemctl reload cryptoserve)")

// PreparedRequest returns the request that the node has signed with its key in the HSM.
func (c ServerConfig) PreparedRequest(dir datadir.Dir) ([]byte, error) {
	request, err := ReadRequest(dir)
	switch {
	case len(c.RequestedNames) == 0:
		return nil, ErrNoNames
	case errors.Is(err, fs.ErrNotExist):
		return nil, errors.New("the node has not created a certificate signing request yet; start it, and complete " +
			"initial setup if it is new")
	case err != nil:
		return nil, fmt.Errorf("%s: %w", dir.Path(datadir.RequestFile), err)
	case !c.Matches(request):
		return nil, fmt.Errorf("tls.subject or the configured names (%s) have changed; reload the node first "+
			"(systemctl reload cryptoserve)", strings.Join(c.RequestedNames, ", "))
	}
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE REQUEST", Bytes: request.Raw}), nil
}
