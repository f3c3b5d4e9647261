package pki

import (
	"bytes"
	"context"
	"crypto"
	"crypto/x509"
	"encoding/pem"
	"slices"

	"cryptoserve/appliance/internal/host"
	"cryptoserve/engine/record/entity"
)

// apiIssuer returns the CA that issues API certificates: the cluster CA, or its replacement after a CA rotation. Peer
// certificates always use the cluster CA.
func (m *Manager) apiIssuer() *issuer {
	record := m.record()
	if record == nil || record.APIAuthority == nil {
		return m.clusterCA.Load()
	}
	if a := m.apiCA.Load(); a != nil && bytes.Equal(a.certificate.Raw, record.APIAuthority.Certificate) {
		return a
	}
	certificate, err := x509.ParseCertificate(record.APIAuthority.Certificate)
	if err == nil {
		a := &issuer{certificate: certificate}
		if a.signer, err = m.caSigner(certificate.PublicKey, record.APIAuthority.Key); err == nil {
			m.apiCA.Store(a)
			return a
		}
	}
	m.log.Error("failed to load API CA; falling back to cluster CA", "error", err)
	return m.clusterCA.Load()
}

// APIIssuer returns the certificate and the key of the CA that issues API certificates.
func (m *Manager) APIIssuer() (*x509.Certificate, crypto.Signer) {
	a := m.apiIssuer()
	return a.certificate, a.signer
}

// TrustPEM is like ServerCertificates.TrustPEM, but includes a pending CA, so that a client that is configured during a
// CA rotation keeps working afterward.
func (m *Manager) TrustPEM() []byte {
	text := []byte(EncodePEM(m.apiIssuer().certificate))
	if s := m.Server(); s != nil {
		text = s.TrustPEM()
	}
	return append(text, m.pendingPEM()...)
}

// OwnCAsPEM is like TrustPEM, but omits the chain from an external CA.
func (m *Manager) OwnCAsPEM() []byte {
	return append([]byte(EncodePEM(m.apiIssuer().certificate)), m.pendingPEM()...)
}

// pendingPEM returns the CA that a rotation has created but not activated, or nil.
func (m *Manager) pendingPEM() []byte {
	record := m.record()
	if record == nil || record.NextAuthority == nil {
		return nil
	}
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: record.NextAuthority.Certificate})
}

// NewAPICA creates a new CA for API certificates.
func (m *Manager) NewAPICA(ctx context.Context) (next entity.Authority, err error) {
	signer, stored, err := m.newCAKey(ctx)
	if err != nil {
		return next, err
	}
	certificate, err := newCACertificate(m.identity.ClusterID, signer, host.Now())
	return entity.Authority{Certificate: certificate, Key: stored}, err
}

// SaveTrusted writes the CA certificates that clients must trust to the identity file, where 'cryptoserved cluster ca'
// reads them. It must be called from the same goroutine as RenewCA.
func (m *Manager) SaveTrusted() error {
	var list [][]byte
	record := m.record()
	if record == nil {
		return nil
	}
	for _, a := range []*entity.Authority{record.APIAuthority, record.NextAuthority} {
		if a != nil {
			list = append(list, a.Certificate)
		}
	}
	if record.APIAuthority == nil && len(list) > 0 {
		list = slices.Insert(list, 0, m.CABytes())
	}
	if slices.EqualFunc(list, m.identity.APITrusted, bytes.Equal) {
		return nil
	}
	m.identity.APITrusted = list
	return m.dir.WriteIdentity(m.identity)
}
