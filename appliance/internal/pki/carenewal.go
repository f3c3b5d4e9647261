package pki

import (
	"crypto/x509"
	"time"

	"cryptoserve/engine/service/nodes"
)

// RenewalFinding reports that clients may still hold a CA certificate that a renewal has replaced, or returns nil.
// The finding outlasts that certificate, because a node cannot tell whether its clients were updated.
func (m *Manager) RenewalFinding(now time.Time) *nodes.Problem {
	current := m.clusterCA.Load()
	if current == nil || m.apiCA.Load() != nil {
		return nil
	}
	replaced := m.replacedCA(current.certificate, now)
	if replaced == nil {
		return nil
	}

	// A node that joins late issues its own certificate, which the others adopt only when theirs is due.
	switched := renewedAt(current.certificate)
	if adopted := replaced.NotAfter.Add(caSettleTime - caOverlap); switched.Before(adopted) {
		switched = adopted
	}
	issued := "before " + switched.UTC().Format(time.RFC3339)
	if switched.After(now.Add(caSettleTime)) { // renewed while the clock was wrong
		issued = "so far"
	}

	// Acceptances store and compare the detail, so it must keep its wording and vary only in the expiry.
	return &nodes.Problem{
		Code: "ca-renewed",
		Detail: "The cluster CA certificate was renewed. Credential files, saved logins and CA files from before the " +
			"renewal hold only the previous certificate, and fail to connect after " +
			replaced.NotAfter.UTC().Format(time.RFC3339) + ".",
		NextStep: "Update the credentials that were issued " + issued + " with the output of 'cryptoserve cluster ca', " +
			"and restart their clients; see operate/ca.md. Then run 'cryptoserve cluster accept-finding ca-renewed'.",
	}
}

// replacedCA returns the latest known predecessor of current that has expired or expires within caOverlap, or nil.
func (m *Manager) replacedCA(current *x509.Certificate, now time.Time) *x509.Certificate {
	extended := func(c *x509.Certificate) bool { return c != nil && c.NotAfter.Before(current.NotAfter) }
	expiring := func(c *x509.Certificate) bool { return extended(c) && now.After(c.NotAfter.Add(-caOverlap)) }

	previous := m.previous.Load()
	if expiring(previous) {
		return previous
	}

	// The node may have renewed again while its clock was wrong.
	first := m.firstCA()
	if !expiring(first) {
		return nil
	}
	return first
}

// firstCA returns the CA certificate in the cluster record, which renewals do not change, or nil if there is none.
func (m *Manager) firstCA() *x509.Certificate {
	if first := m.first.Load(); first != nil {
		return first
	}
	record := m.record()
	if record == nil {
		return nil
	}

	first, err := x509.ParseCertificate(record.CACertificate)
	if err != nil {
		return nil
	}
	m.first.Store(first)
	return first
}
