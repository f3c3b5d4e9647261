package pki

import (
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"fmt"
	"math/big"
	"slices"
	"time"

	"cryptoserve/appliance/internal/host"
	"cryptoserve/engine/clock"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
)

const (
	crlLifetime = 24 * time.Hour
	crlRenewal  = time.Hour // after signing
	// kmipPairsPerCA is how many pairs a node may issue under one CA. Nodes of every release must agree on it and on
	// kmipSerial. A removed node adds 2 KiB to the CRL.
	kmipPairsPerCA = 32
)

// kmipSerial returns one of a node's serial numbers. They follow from the node ID, so that any node can revoke all
// certificates of another without having seen them.
func kmipSerial(nodeID string, index int) *big.Int {
	sum := sha256.Sum256(fmt.Appendf(nil, "cryptoserve/1/kmip-serial %s %d", nodeID, index))
	return new(big.Int).SetBytes(sum[:12])
}

// crlPath differs for each CA, because clients cache a CRL by its URL.
func crlPath(ca *x509.Certificate) string { return fmt.Sprintf("/crl/%x.crl", ca.SubjectKeyId) }

type revocationList struct {
	path     string
	removed  []*entity.Member
	signedAt time.Time
	der      []byte
}

// CRL returns the DER-encoded CRL at a URL path. The error has the kind fault.NotFound for an unknown path.
func (k *KMIPCertificates) CRL(path string) ([]byte, error) {
	k.settle()
	switch list := k.crl.Load(); {
	case list == nil || host.Now().After(list.signedAt.Add(crlLifetime)):
		return nil, fault.New(fault.Unavailable, "pki.crl", "this node has no current CRL; check its HSM")
	case path != list.path:
		return nil, fault.New(fault.NotFound, "pki.crl", "there is no such CRL; use the URL in the server certificate")
	default:
		return list.der, nil
	}
}

func (k *KMIPCertificates) updateCRL(ca *issuer, members []*entity.Member, reading clock.Reading) error {
	now := reading.Wall
	next := &revocationList{path: crlPath(ca.certificate), signedAt: now}
	for _, m := range members {
		// Skip nodes that left before the CA existed, or whose certificates have all expired.
		if at := time.UnixMilli(m.RemovedAt); m.Status == entity.MemberRemoved &&
			at.After(ca.certificate.NotBefore) && reading.Earliest().Before(at.Add(kmipLifetime+crlLifetime)) {
			next.removed = append(next.removed, m)
		}
	}
	list := k.crl.Load()
	complete := list != nil && list.path == next.path &&
		slices.EqualFunc(list.removed, next.removed, func(a, b *entity.Member) bool { return a.ID == b.ID })
	if complete && !now.Before(list.signedAt) && now.Before(list.signedAt.Add(crlRenewal)) {
		return nil
	}
	if err := next.sign(ca); err != nil {
		if !complete { // it would vouch for a removed node
			k.crl.Store(nil)
		}
		return fmt.Errorf("sign CRL: %w", err)
	}
	k.crl.Store(next)
	return nil
}

func (l *revocationList) sign(ca *issuer) (err error) {
	t := &x509.RevocationList{
		Number:     big.NewInt(l.signedAt.UnixMicro()), // increases across nodes and restarts
		ThisUpdate: l.signedAt.Add(-backdate), NextUpdate: l.signedAt.Add(crlLifetime),
	}
	for _, m := range l.removed {
		for i := range kmipPairsPerCA * kmipKeyTypes {
			t.RevokedCertificateEntries = append(t.RevokedCertificateEntries, x509.RevocationListEntry{
				SerialNumber: kmipSerial(m.ID, i), RevocationTime: time.UnixMilli(m.RemovedAt).Add(-backdate),
			})
		}
	}
	l.der, err = x509.CreateRevocationList(rand.Reader, t, ca.certificate, ca.signer)
	return err
}
