package pki

import (
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"sync"
	"time"

	"cryptoserve/appliance/internal/host"
)

// rsaBits is the size of the RSA certificate's key, which is replaced with every process.
const rsaBits = 2048

// rsaCertificate is the certificate for KMIP clients that support no ECDSA cipher suite, such as many storage arrays.
// Like the standby certificate, it has an in-memory key. It is issued when the first such client connects.
type rsaCertificate struct {
	mu      sync.Mutex
	key     crypto.Signer
	current *tls.Certificate
	after   *tls.Certificate // the standby certificate at the time of issuance
	retryAt time.Time        // limits the HSM calls that unauthenticated clients can cause
}

// GetKMIPCertificate is like GetCertificate, but gives an RSA certificate to a client that supports no other.
func (c *ServerCertificates) GetKMIPCertificate(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	anyName := *hello // SupportsCertificate also checks the server name, which is the client's concern
	anyName.ServerName = ""
	usual, err := c.GetCertificate(hello)
	if err != nil || anyName.SupportsCertificate(usual) == nil {
		return usual, err
	}
	if external := c.external.loaded.Load(); external.valid() {
		if current := c.external.current.Load(); current != nil && hello.SupportsCertificate(current) == nil {
			return current, nil
		}
	}
	if fallback := c.rsaFallback(host.Now()); fallback != nil {
		return fallback, nil
	}
	return usual, nil
}

// rsaFallback returns the RSA certificate, or nil if it cannot be issued. It is reissued after the standby certificate,
// and thereby follows changes of the names and the CA.
func (c *ServerCertificates) rsaFallback(now time.Time) *tls.Certificate {
	r := &c.rsa
	r.mu.Lock()
	defer r.mu.Unlock()
	standby := c.standby.Load()
	if _, down := c.hsmDown(); r.after == standby || down || now.Before(r.retryAt) {
		return r.current
	}
	next, err := c.issueRSA(now)
	if err != nil {
		c.log.Error("failed to issue RSA certificate for KMIP clients", "error", err)
		r.retryAt = now.Add(10 * time.Second)
		return r.current
	}
	r.current, r.after = next, standby
	return next
}

func (c *ServerCertificates) issueRSA(now time.Time) (*tls.Certificate, error) {
	if c.rsa.key == nil {
		key, err := rsa.GenerateKey(rand.Reader, rsaBits)
		if err != nil {
			return nil, err
		}
		c.rsa.key = key
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.issueLeaf(c.rsa.key, now, standbyLifetime)
}
