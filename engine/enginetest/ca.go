package enginetest

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"sync"
	"time"

	"cryptoserve/engine/sys/certfile"
)

// CA is the API CA of every test cluster. It is valid for ten years from Start.
type CA struct {
	Certificate *x509.Certificate
	key         crypto.Signer
}

// SharedCA returns the CA, which is generated on first use.
var SharedCA = sync.OnceValues(func() (*CA, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	start := time.UnixMilli(Start).UTC()
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: "CA of " + ClusterID}, NotBefore: start.AddDate(0, 0, -1), NotAfter: start.AddDate(10, 0, 0),
		KeyUsage: x509.KeyUsageCertSign, BasicConstraintsValid: true, IsCA: true,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, err
	}
	certificate, err := x509.ParseCertificate(der)
	return &CA{certificate, key}, err
})

// APIIssuer implements applications.ClientCA.
func (c *CA) APIIssuer() (*x509.Certificate, crypto.Signer) { return c.Certificate, c.key }

// TrustPEM implements applications.ClientCA.
func (c *CA) TrustPEM() []byte { return certfile.EncodePEM(c.Certificate) }
