package pki

import (
	"cmp"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"os"
	"time"

	"cryptoserve/api/wire"
	"cryptoserve/engine/sys/certfile"
)

// noExpiry is the NotAfter value for a certificate without an expiry (RFC 5280, section 4.1.2.5).
var noExpiry = time.Date(9999, time.December, 31, 23, 59, 59, 0, time.UTC)

// TemporaryCertificate returns a self-signed certificate for an unprovisioned or sealed node. The key stays in memory,
// and clients pin the certificate by fingerprint. The validity period is unlimited, because a new host's clock may be
// corrected while the certificate is in use.
func TemporaryCertificate(names []string) (*tls.Certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	serial, err := newSerial()
	if err != nil {
		return nil, err
	}
	t := caTemplate(time.Time{})
	t.SerialNumber = serial
	t.Subject = pkix.Name{Organization: []string{"CryptoServe"}, CommonName: wire.TemporaryCertificateName}
	t.NotBefore, t.NotAfter = time.Unix(0, 0), noExpiry
	t.KeyUsage |= x509.KeyUsageDigitalSignature
	t.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
	if hostname, err := os.Hostname(); err == nil {
		names = append(names[:len(names):len(names)], hostname)
	}
	t.DNSNames, t.IPAddresses = splitNames(names)
	der, err := x509.CreateCertificate(rand.Reader, t, t, key.Public(), key)
	if err != nil {
		return nil, err
	}
	leaf, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, err
	}
	return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf}, nil
}

// BootstrapCertificates holds the API certificates of an unprovisioned or sealed node: the temporary certificate, and
// the one from an external CA if its key is in a file. A key in the HSM is not available in these states.
type BootstrapCertificates struct {
	Temporary *tls.Certificate
	external  externalCertificate
}

// Load reads the certificate from an external CA. On error, the previous one stays in use.
func (c *BootstrapCertificates) Load(files Files) error {
	pair, err := files.load(nil, x509.ExtKeyUsageServerAuth)
	if files.Key == "" && errors.Is(err, certfile.ErrNoKey) { // the key is in the HSM
		err = nil
	}
	if c.external.loaded.Load().valid() { // an invalid chain never replaces a valid one
		err = cmp.Or(err, pair.problem())
	}
	if err == nil {
		c.external.use(pair)
	}
	return err
}

// SetDefault selects the certificate for clients that send no server name.
func (c *BootstrapCertificates) SetDefault(d DefaultCertificate) { c.external.byDefault.Store(&d) }

// GetCertificate implements tls.Config.GetCertificate.
func (c *BootstrapCertificates) GetCertificate(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	return cmp.Or(c.external.forHandshake(hello, c.Temporary.Leaf, false), c.Temporary), nil
}

// TrustPEM returns the certificates that a client must trust to connect under any of the node's hostnames.
func (c *BootstrapCertificates) TrustPEM() string {
	text := EncodePEM(c.Temporary.Leaf)
	if external := c.external.current.Load(); external != nil {
		text += EncodePEM(external.Leaf)
	}
	return text
}
