package appliance

import (
	"bytes"
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"log/slog"
	"math/big"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	caLife      = 10 * 365 * 24 * time.Hour
	nodeLife    = 30 * 24 * time.Hour
	standbyLife = 48 * time.Hour
	backdate    = 5 * time.Minute // for clients whose clocks are behind
	// caBackdate is for clocks that were ahead when the CA was made, by a wrong time zone too: programs keep its certificate for years.
	caBackdate = 24 * time.Hour
)

// newAuthority returns the self-signed certificate of a cluster's CA.
func newAuthority(clusterID string, key crypto.Signer, now time.Time) ([]byte, error) {
	serial, err := newSerial()
	if err != nil {
		return nil, err
	}
	t := authorityTemplate(now)
	t.SerialNumber, t.Subject = serial, pkix.Name{Organization: []string{"CryptoServe"}, CommonName: "CA of " + clusterID}
	return x509.CreateCertificate(rand.Reader, t, t, key.Public(), key)
}

func authorityTemplate(now time.Time) *x509.Certificate {
	return &x509.Certificate{
		NotBefore:             now.Add(-caBackdate),
		NotAfter:              now.Add(caLife),
		KeyUsage:              x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
		BasicConstraintsValid: true,
		IsCA:                  true,
		MaxPathLenZero:        true,
	}
}

// certificates holds what the API listener shows. The node certificate's key is cs-node, in the token; the standby's key
// is in process memory and lives two days. The standby answers handshakes while the token does not, so that callers get
// their problem document over TLS instead of a broken connection.
type certificates struct {
	authority func() *authority
	nodeKey   crypto.Signer
	nodeID    string
	names     []string
	tokenDown func() (time.Time, bool)
	log       *slog.Logger
	company   *companyCertificate // nil for none
	changed   func()              // called when the corporate certificate or the issuing CA may have changed

	mu      sync.Mutex // one issues at a time
	node    atomic.Pointer[tls.Certificate]
	standby atomic.Pointer[tls.Certificate]
}

// rename makes certificates for other names. When that fails, the ones before go on.
func (c *certificates) rename(names []string, now time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	before := c.names
	if slices.Equal(names, before) {
		return nil
	}
	c.names = names
	err := c.issueLocked(now)
	if err != nil {
		c.names = before
	}
	return err
}

// issue replaces both certificates.
func (c *certificates) issue(now time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.issueLocked(now)
}

func (c *certificates) issueLocked(now time.Time) error {
	node, err := c.leaf(c.nodeKey, now, nodeLife)
	if err != nil {
		return fmt.Errorf("certificate of the node: %w", err)
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	standby, err := c.leaf(key, now, standbyLife)
	if err != nil {
		return fmt.Errorf("standby certificate: %w", err)
	}
	c.node.Store(node)
	c.standby.Store(standby)
	return nil
}

func (c *certificates) leaf(key crypto.Signer, now time.Time, life time.Duration) (*tls.Certificate, error) {
	serial, err := newSerial()
	if err != nil {
		return nil, err
	}
	ca := c.authority()
	t := &x509.Certificate{
		SerialNumber: serial,
		Subject:      pkix.Name{Organization: []string{"CryptoServe"}, CommonName: c.nodeID},
		NotBefore:    now.Add(-backdate),
		NotAfter:     now.Add(life),
		KeyUsage:     x509.KeyUsageDigitalSignature,
		ExtKeyUsage:  []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
	t.DNSNames, t.IPAddresses = splitNames(c.names)
	der, err := x509.CreateCertificate(rand.Reader, t, ca.certificate, key.Public(), ca.signer)
	if err != nil {
		return nil, err
	}
	leaf, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, err
	}
	return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf}, nil
}

// get chooses the certificate of a handshake.
func (c *certificates) get(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	_, down := c.tokenDown()
	if c.company != nil {
		if company := c.company.of(hello, down); company != nil {
			return company, nil
		}
	}
	if down {
		return c.standby.Load(), nil
	}
	return c.node.Load(), nil
}

// run issues new certificates when half of the shorter life is over, and tries again each interval while that fails. The
// log has one line for a row of failures.
func (c *certificates) run(ctx context.Context, interval time.Duration) {
	tick := time.NewTicker(interval)
	defer tick.Stop()
	failed := false
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if c.company != nil && c.company.reread() {
			c.changed()
		}
		leaf := c.standby.Load().Leaf
		now, until := now(), leaf.NotAfter
		replaced := !bytes.Equal(leaf.AuthorityKeyId, c.authority().certificate.SubjectKeyId) // another CA issues them now
		// A clock that was ahead at the start and has been set right made certificates of the future.
		if now.Before(until.Add(-standbyLife/2)) && !now.Before(leaf.NotBefore) && !replaced {
			continue
		}
		err := c.issue(now)
		switch {
		case err != nil && !failed:
			c.log.Error("certificates could not be renewed; it is tried again and again", "error", err, "until", until, "interval", interval)
		case err == nil && failed:
			c.log.Info("certificates were renewed after all")
		}
		if failed = err != nil; !failed && c.changed != nil {
			c.changed() // the issuer may be a new one
		}
	}
}

func (c *certificates) caPEM() []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.authority().certificate.Raw})
}

// localPEM returns what a client must trust under any of the node's names: the cluster CA, then the corporate chain.
func (c *certificates) localPEM() []byte {
	text := c.caPEM()
	if company := c.company.shown.Load(); company != nil {
		for _, der := range company.Certificate {
			text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...)
		}
	}
	return text
}

func newSerial() (*big.Int, error) {
	return rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 127))
}
