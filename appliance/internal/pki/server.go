package pki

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

	"cryptoserve/appliance/internal/host"
)

const (
	nodeLifetime    = 90 * 24 * time.Hour
	nodeRenewal     = 30 * 24 * time.Hour // before expiry; any later would trigger common expiry alerts
	standbyLifetime = 48 * time.Hour
	backdate        = 5 * time.Minute // for clients whose clocks are behind
)

// ServerCertificates holds the certificates of the API listener. The node certificate uses the node key in the HSM. The
// standby certificate has an in-memory key and is valid for two days. It is served during an HSM outage, so that
// clients get an error response instead of a failed TLS handshake, and while the HSM is busy, so that handshakes do not
// queue there.
type ServerCertificates struct {
	currentIssuer func() *issuer
	nodeKey       crypto.Signer
	nodeID        string
	names         []string
	hsmDown       func() (time.Time, bool)
	hsmBusy       func() bool
	hsmReserve    func() (release func())
	handshakes    handshakeSlots
	log           *slog.Logger
	external      *externalCertificate // nil for none
	onChange      func()               // called when the external certificate or the issuing CA may have changed

	path string // of nodeCertificateFile
	// previous is the node certificate of the previous run, or nil. It remains a candidate for reuse, because a starting
	// node learns its service name and a rotated CA only after its first issuance.
	previous *x509.Certificate

	mu      sync.Mutex // serializes issuance
	node    atomic.Pointer[tls.Certificate]
	standby atomic.Pointer[tls.Certificate]
}

// prepareNames issues certificates for new names, and returns a function that switches to them.
func (c *ServerCertificates) prepareNames(names []string, now time.Time) (commit func(), err error) {
	c.mu.Lock()
	same := slices.Equal(names, c.names)
	c.mu.Unlock()
	if same {
		return func() {}, nil
	}

	next := &ServerCertificates{
		currentIssuer: c.currentIssuer, nodeKey: c.nodeKey, nodeID: c.nodeID, names: names, previous: c.previous,
	}
	if err := next.issue(now); err != nil {
		return nil, err
	}
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.names = names
		c.node.Store(next.node.Load())
		c.standby.Store(next.standby.Load())
	}, nil
}

// issue replaces the standby certificate, and issues or reuses the node certificate.
func (c *ServerCertificates) issue(now time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	node, err := c.nodeCertificate(now)
	if err != nil {
		return fmt.Errorf("node certificate: %w", err)
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	standby, err := c.issueLeaf(key, now, standbyLifetime)
	if err != nil {
		return fmt.Errorf("standby certificate: %w", err)
	}
	c.node.Store(node)
	c.standby.Store(standby)
	return nil
}

func (c *ServerCertificates) issueLeaf(key crypto.Signer, now time.Time, life time.Duration) (*tls.Certificate, error) {
	serial, err := newSerial()
	if err != nil {
		return nil, err
	}
	ca := c.currentIssuer()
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

func handshakeContext(hello *tls.ClientHelloInfo) context.Context {
	if hello != nil && hello.Context() != nil {
		return hello.Context()
	}
	return context.Background()
}

// externalFor returns the certificate from an external CA if the client should get it, or nil.
func (c *ServerCertificates) externalFor(hello *tls.ClientHelloInfo) *tls.Certificate {
	if c.external == nil {
		return nil
	}
	_, down := c.hsmDown()
	external := c.external.forHandshake(hello, c.node.Load().Leaf, down)
	if external != nil && external.PrivateKey == c.nodeKey { // its clients may not trust the CA of the standby certificate
		return c.handshakes.queue(handshakeContext(hello), external, apiHandshakeWait)
	}
	return external
}

// GetCertificate implements tls.Config.GetCertificate.
func (c *ServerCertificates) GetCertificate(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	if external := c.externalFor(hello); external != nil {
		return external, nil
	}
	_, down := c.hsmDown()
	ctx := handshakeContext(hello)
	node, standby := c.node.Load(), c.standby.Load()
	switch {
	case down:
		return standby, nil
	case ctx.Done() == nil, host.Now().After(standby.Leaf.NotAfter): // a reservation would never end, or has no fallback
		return c.handshakes.queue(ctx, node, apiHandshakeWait), nil
	}
	release := c.hsmReserve() // or a key generation could start before the signature
	if !c.hsmBusy() {
		if cert := c.handshakes.reserve(ctx, node, release); cert != nil {
			return cert, nil
		}
	}
	release()
	return standby, nil
}

// isDue reports whether a certificate expires within the margin, or is not yet valid because it was issued while the
// clock was ahead.
func isDue(leaf *x509.Certificate, now time.Time, margin time.Duration) bool {
	return now.Before(leaf.NotBefore) || leaf.NotAfter.Sub(now) <= margin
}

// Run renews the standby certificate halfway through its lifetime, and the node certificate when nodeRenewal remains.
// It checks at the given interval until ctx is canceled. Consecutive failures are logged once.
func (c *ServerCertificates) Run(ctx context.Context, interval time.Duration) {
	tick := time.NewTicker(interval)
	defer tick.Stop()
	failed := false
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if c.external != nil && c.external.reload() {
			c.onChange()
		}
		leaf := c.standby.Load().Leaf
		now, until := host.Now(), leaf.NotAfter
		// Reissue after a CA rotation.
		replaced := !bytes.Equal(leaf.AuthorityKeyId, c.currentIssuer().certificate.SubjectKeyId)
		due := isDue(leaf, now, standbyLifetime/2) || isDue(c.node.Load().Leaf, now, nodeRenewal)
		if !due && !replaced {
			continue
		}

		err := c.issue(now)
		switch {
		case err != nil && !failed:
			c.log.Error("failed to renew API certificates; retrying",
				"error", err, "until", until, "interval", interval)
		case err == nil && failed:
			c.log.Info("renewed API certificates after earlier failure")
		}
		if failed = err != nil; !failed && c.onChange != nil {
			c.onChange() // the issuer may be a new one
		}
	}
}

// CAPEM returns the certificate of the issuing CA in PEM.
func (c *ServerCertificates) CAPEM() []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.currentIssuer().certificate.Raw})
}

// TrustPEM returns the certificates that a client must trust to connect under any of the node's hostnames: the CA that
// issues the node's own certificates, followed by the chain from an external CA, if there is one.
func (c *ServerCertificates) TrustPEM() []byte {
	text := c.CAPEM()
	if external := c.external.current.Load(); external != nil {
		for _, der := range external.Certificate {
			text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...)
		}
	}
	return text
}

func newSerial() (*big.Int, error) {
	return rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 127))
}

// EncodePEM returns a certificate in PEM.
func EncodePEM(c *x509.Certificate) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw}))
}

// OnChange calls notify now, and again whenever the result of TrustPEM may have changed. It must be called before Run.
// From then on, the node certificate is also saved for the next run.
func (c *ServerCertificates) OnChange(notify func()) {
	c.onChange = func() {
		notify()
		c.saveNodeCertificate()
	}
	c.onChange()
}

// External returns the certificate from an external CA, or nil if there is none.
func (c *ServerCertificates) External() *x509.Certificate {
	if chain := c.external.current.Load(); chain != nil {
		return chain.Leaf
	}
	return nil
}
