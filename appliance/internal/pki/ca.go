package pki

import (
	"bytes"
	"context"
	"crypto"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"time"

	"cryptoserve/appliance/internal/host"
)

const (
	// caLifetime is the lifetime of a new CA's certificate: 20 years, including leap days.
	caLifetime = (20*365 + 5) * 24 * time.Hour
	// caRenewedLifetime is the lifetime of a renewed certificate.
	caRenewedLifetime = 10 * 365 * 24 * time.Hour
)

// caBackdate is how far the start of a CA certificate's validity is backdated. It allows for a clock that was ahead
// when the CA was created, for example because of a wrong time zone. Such an error is hard to fix later, because
// clients keep the CA certificate for years.
const caBackdate = 24 * time.Hour

const (
	// caOverlap is how long before expiry the CA certificate is renewed, and thus how long clients have to install the
	// new one.
	caOverlap = 2 * 365 * 24 * time.Hour
	// caSettleTime is how long after a CA renewal the nodes keep comparing their CA certificates in order to agree on
	// one. It is also how long a follower waits for the leader to renew the certificate before doing so itself.
	caSettleTime = 24 * time.Hour
	// caStartupRenewal is how long before expiry a starting node renews the CA certificate without waiting for the
	// leader. With an expired certificate, the node could not connect to its peers.
	caStartupRenewal = 30 * 24 * time.Hour
)

// issuer is a CA certificate with its HSM-protected signing key.
//
// A renewed CA certificate keeps the subject and key, so the old and the new one each verify certificates issued under
// the other. Nodes can therefore exchange a renewed certificate by peer RPC instead of through the Raft log.
type issuer struct {
	certificate *x509.Certificate
	signer      crypto.Signer
}

// newCACertificate returns the self-signed certificate of a cluster's CA.
func newCACertificate(clusterID string, key crypto.Signer, now time.Time) ([]byte, error) {
	serial, err := newSerial()
	if err != nil {
		return nil, err
	}
	t := caTemplate(now)
	t.SerialNumber = serial
	t.Subject = pkix.Name{Organization: []string{"CryptoServe"}, CommonName: "CA of " + clusterID}
	return x509.CreateCertificate(rand.Reader, t, t, key.Public(), key)
}

func caTemplate(now time.Time) *x509.Certificate {
	return &x509.Certificate{
		NotBefore:             now.Add(-caBackdate),
		NotAfter:              now.Add(caLifetime),
		KeyUsage:              x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
		BasicConstraintsValid: true,
		IsCA:                  true,
		MaxPathLenZero:        true,
	}
}

// supersedes reports whether "next" is a valid renewal of the certificate "before". If two nodes renew concurrently
// with the same expiry, the encoded bytes break the tie, so that all nodes choose the same certificate.
func supersedes(next, before *x509.Certificate, now time.Time) bool {
	later := next.NotAfter.Compare(before.NotAfter)
	plausibleExpiry := later == 0 || !next.NotAfter.After(now.Add(caRenewedLifetime+caSettleTime))

	return next.IsCA && (later > 0 || later == 0 && bytes.Compare(next.Raw, before.Raw) > 0) &&
		plausibleExpiry && !now.Before(next.NotBefore) &&
		bytes.Equal(next.RawSubject, before.RawSubject) &&
		bytes.Equal(next.RawSubjectPublicKeyInfo, before.RawSubjectPublicKeyInfo) &&
		before.CheckSignature(next.SignatureAlgorithm, next.RawTBSCertificate, next.Signature) == nil
}

// renewedAt returns when a renewal set a CA certificate's expiry, according to the renewing node's clock.
func renewedAt(c *x509.Certificate) time.Time { return c.NotAfter.Add(-caRenewedLifetime) }

// settling reports whether either end of a CA certificate's validity was set so recently that the nodes may still have
// different certificates.
func settling(c *x509.Certificate, now time.Time) bool {
	return now.Sub(renewedAt(c)).Abs() <= caSettleTime || now.Sub(c.NotBefore) <= caBackdate+caSettleTime
}

// renew returns a new CA certificate for the same subject and key. The new validity period includes the old one, so the
// certificate is usable even if this node's clock is wrong.
func (a *issuer) renew(now time.Time) (*x509.Certificate, error) {
	serial, err := newSerial()
	if err != nil {
		return nil, err
	}
	t := caTemplate(now)
	t.NotAfter = now.Add(caRenewedLifetime)
	// Keep the subject key ID, which existing certificates refer to.
	t.SerialNumber, t.RawSubject, t.SubjectKeyId = serial, a.certificate.RawSubject, a.certificate.SubjectKeyId
	if a.certificate.NotBefore.Before(t.NotBefore) {
		t.NotBefore = a.certificate.NotBefore
	}
	if a.certificate.NotAfter.After(t.NotAfter) {
		t.NotAfter = a.certificate.NotAfter
	}
	der, err := x509.CreateCertificate(rand.Reader, t, t, a.signer.Public(), a.signer)
	if err != nil {
		return nil, err
	}
	return x509.ParseCertificate(der)
}

// CreateCA generates the key and certificate of the cluster CA.
func (m *Manager) CreateCA(ctx context.Context) error {
	signer, stored, err := m.newCAKey(ctx)
	if err != nil {
		return fmt.Errorf("cluster CA key: %w", err)
	}
	certificate, err := newCACertificate(m.identity.ClusterID, signer, time.Now())
	if err != nil {
		return fmt.Errorf("cluster CA certificate: %w", err)
	}
	return m.ImportCA(certificate, stored)
}

// ImportCA adopts an existing CA, given its DER certificate and its HSM-protected key. It records both in the node
// identity. The caller must save the identity.
func (m *Manager) ImportCA(certificate, key []byte) error {
	m.identity.CACertificate, m.identity.CAKey = certificate, key
	return m.useCA(certificate, key)
}

// newestCA returns the newest of the DER-encoded candidates that is a valid renewal of the current certificate. If
// there is none, it returns the current certificate.
func newestCA(current *x509.Certificate, candidates [][]byte, now time.Time) *x509.Certificate {
	for _, der := range candidates {
		if c, err := x509.ParseCertificate(der); err == nil && supersedes(c, current, now) {
			current = c
		}
	}
	return current
}

// LoadCA loads the cluster CA from the node's identity. It renews a certificate that expires soon, has expired or is
// not yet valid.
func (m *Manager) LoadCA() error {
	if err := m.useCA(m.identity.CACertificate, m.identity.CAKey); err != nil {
		return err
	}
	if len(m.identity.FormerCA) > 0 {
		previous, err := x509.ParseCertificate(m.identity.FormerCA)
		if err != nil {
			return fmt.Errorf("previous cluster CA certificate: %w", err)
		}
		m.previous.Store(previous)
	}
	a := m.clusterCA.Load()
	now := host.Now()
	if !now.Before(a.certificate.NotBefore) && now.Before(a.certificate.NotAfter.Add(-caStartupRenewal)) {
		return nil
	}
	next, err := a.renew(now)
	if err != nil {
		return errors.Join(errors.New("the cluster CA certificate is due for renewal and could not be renewed"), err)
	}
	return m.replaceCA(next)
}

func (m *Manager) useCA(certificate, wrapped []byte) error {
	parsed, err := x509.ParseCertificate(certificate)
	if err != nil {
		return fmt.Errorf("cluster CA certificate: %w", err)
	}
	signer, err := m.caSigner(parsed.PublicKey, wrapped)
	if err != nil {
		return err
	}
	m.clusterCA.Store(&issuer{parsed, signer})
	return nil
}

// RenewCA renews the CA certificate when it is due, or adopts one that another node has renewed. The peerCAs callback
// fetches the other nodes' DER certificates and is called only around the time of a renewal. RenewCA is not safe for
// concurrent use.
func (m *Manager) RenewCA(leader func() bool, peerCAs func() [][]byte) error {
	a, now := m.clusterCA.Load(), host.Now()
	early := now.Before(a.certificate.NotBefore) // not yet valid, so peers cannot connect
	due := early || now.After(a.certificate.NotAfter.Add(-caOverlap))
	if !due && !settling(a.certificate, now) {
		return nil
	}
	best := newestCA(a.certificate, peerCAs(), now)
	if best == a.certificate && due &&
		(early || leader() || now.After(a.certificate.NotAfter.Add(caSettleTime-caOverlap))) {
		var err error
		if best, err = a.renew(now); err != nil {
			return fmt.Errorf("renew cluster CA certificate: %w", err)
		}
	}
	if best == a.certificate {
		return nil
	}
	return m.replaceCA(best)
}

// replaceCA switches to a renewed CA certificate. Certificates that were already issued stay valid.
func (m *Manager) replaceCA(next *x509.Certificate) error {
	before := m.clusterCA.Load()
	previous := before.certificate
	// Clients still have the earlier certificate after two quick renewals, or after one that a slow clock caused.
	sameRenewal := settling(previous, host.Now()) || next.NotAfter.Equal(previous.NotAfter)
	if f := m.previous.Load(); f != nil && sameRenewal {
		previous = f
	}

	m.identity.FormerCA, m.identity.CACertificate = previous.Raw, next.Raw
	if err := m.dir.WriteIdentity(m.identity); err != nil {
		return err
	}
	m.previous.Store(previous)
	m.clusterCA.Store(&issuer{next, before.signer})
	if peer := m.peer.Load(); peer != nil {
		peer.current.Store(nil) // reissue with the new CA in its chain
	}
	m.log.Warn("cluster CA certificate renewed; update clients before the previous one expires",

		"until", next.NotAfter, "former_until", previous.NotAfter)
	return nil
}

// CABytes returns the DER certificate of the cluster CA, or nil if it is not loaded.
func (m *Manager) CABytes() []byte {
	if a := m.clusterCA.Load(); a != nil {
		return a.certificate.Raw
	}
	return nil
}

// CACertificate returns the certificate of the cluster CA, which must be loaded.
func (m *Manager) CACertificate() *x509.Certificate { return m.clusterCA.Load().certificate }
