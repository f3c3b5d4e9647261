package pki

import (
	"bytes"
	"context"
	"crypto/x509"
	"slices"

	"cryptoserve/appliance/internal/host"
	"cryptoserve/engine/record/directory"
)

// apiIssuer returns the CA that issues the certificates of the API: the cluster's, until another one has taken its
// place there. Nodes go on knowing each other by the cluster's.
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
	m.log.Error("the CA of the API cannot be used, so the cluster's goes on", "error", err)
	return m.clusterCA.Load()
}

// NewAPICA makes another CA for the certificates of the API.
func (m *Manager) NewAPICA(ctx context.Context) (next directory.Authority, err error) {
	signer, stored, err := m.newCAKey(ctx)
	if err != nil {
		return next, err
	}
	certificate, err := newCACertificate(m.identity.ClusterID, signer, host.Now())
	return directory.Authority{Certificate: certificate, Key: stored}, err
}

// SaveTrusted has the node's identity know which CAs programs must trust when it is not the cluster's: 'cryptoserved
// cluster ca' reads it there. Only the goroutine of RenewCA calls it.
func (m *Manager) SaveTrusted() error {
	var list [][]byte
	record := m.record()
	if record == nil {
		return nil
	}
	for _, a := range []*directory.Authority{record.APIAuthority, record.NextAuthority} {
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
