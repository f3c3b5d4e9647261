package pki

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"cryptoserve/appliance/internal/host"
	"cryptoserve/cluster/transport"
)

// PeerCertificate is the node's mTLS certificate for the cluster port. It is renewed halfway through its lifetime.
type PeerCertificate struct {
	manager *Manager
	log     *slog.Logger
	// Handshakes with the node key share a quarter of the HSM's sessions.
	handshakes handshakeSlots

	renewing sync.Mutex
	current  atomic.Pointer[tls.Certificate]
}

// Get returns the certificate, after renewing it if that is due.
func (c *PeerCertificate) Get() (*tls.Certificate, error) {
	if cert := c.current.Load(); cert != nil && !renewalDue(cert.Leaf, host.Now()) {
		return cert, nil
	}
	c.renewing.Lock()
	defer c.renewing.Unlock()
	at := host.Now()
	before := c.current.Load()
	if before != nil && !renewalDue(before.Leaf, at) {
		return before, nil
	}
	cert, err := c.manager.issuePeer(c.manager.hsm.NodeSigner(), at)
	if err == nil {
		if c.handshakes == nil {
			c.handshakes = newHandshakeSlots(c.manager.hsm.Sessions() / 4)
		}
		cert = c.handshakes.queue(context.Background(), cert, peerHandshakeWait)
		c.current.Store(cert)
		return cert, nil
	}
	if before != nil && at.Before(before.Leaf.NotAfter) {
		c.log.Warn("failed to renew peer certificate; retrying",
			"error", err, "until", before.Leaf.NotAfter)
		return before, nil
	}
	return nil, fmt.Errorf("peer certificate: %w", err)
}

func (m *Manager) issuePeer(key crypto.Signer, now time.Time) (*tls.Certificate, error) {
	ca := m.clusterCA.Load()
	der, err := transport.NodeCertificate(ca.certificate, ca.signer, m.identity.ClusterID, m.identity.NodeID,
		key.Public(), now)
	if err != nil {
		return nil, err
	}
	leaf, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, err
	}
	return &tls.Certificate{Certificate: [][]byte{der, ca.certificate.Raw}, PrivateKey: key, Leaf: leaf}, nil
}

// renewalDue reports whether a certificate is past half of its lifetime or is not yet valid. The latter happens when
// the certificate was issued while the clock was ahead, and the clock has since been corrected.
func renewalDue(leaf *x509.Certificate, now time.Time) bool {
	return now.Before(leaf.NotBefore) || now.After(leaf.NotBefore.Add(leaf.NotAfter.Sub(leaf.NotBefore)/2))
}

// NewPeerCertificate returns a certificate for temporary outgoing connections. It is issued on first use.
func (m *Manager) NewPeerCertificate(log *slog.Logger) *PeerCertificate {
	return &PeerCertificate{manager: m, log: log}
}

// NewGraceKey returns a new key in memory with a certificate for the cluster port; see transport.Grace.
func (m *Manager) NewGraceKey() (*tls.Certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	return m.issuePeer(key, host.Now())
}

// OpenPeer returns the certificate of the cluster port. The Manager includes this certificate in its status reports and
// reissues it when the CA certificate is renewed.
func (m *Manager) OpenPeer(log *slog.Logger) *PeerCertificate {
	c := m.NewPeerCertificate(log)
	m.peer.Store(c)
	return c
}

// CheckPeer reports whether the cluster port, if there is one, has a valid certificate.
func (m *Manager) CheckPeer() error {
	c := m.peer.Load()
	if c == nil {
		return nil
	}
	_, err := c.Get()
	return err
}
