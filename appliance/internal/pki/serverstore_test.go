package pki

import (
	"bytes"
	"crypto/x509"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"cryptoserve/appliance/internal/datadir"
	"cryptoserve/tools/dev/testenv"
)

func TestNodeCertificateIsReusedOnlyIfItFits(t *testing.T) {
	other := newCertificates(t)
	for name, c := range map[string]struct {
		elapsed time.Duration
		change  func(*serverFixture)
		reused  bool
	}{
		"unchanged":      {elapsed: nodeLifetime - nodeRenewal - time.Hour, reused: true},
		"due":            {elapsed: nodeLifetime - nodeRenewal},
		"expired":        {elapsed: nodeLifetime + time.Hour},
		"clock set back": {elapsed: -time.Hour},
		"other key":      {change: func(r *serverFixture) { r.nodeKey = other.nodeKey }},
		"other CA":       {change: func(r *serverFixture) { r.currentIssuer = other.currentIssuer }},
		"restored node":  {change: func(r *serverFixture) { r.nodeID = "node_2" }},
		"name removed":   {change: func(r *serverFixture) { r.names = r.names[1:] }},
		"address added":  {change: func(r *serverFixture) { r.names = append(r.names, "192.0.2.8") }},
	} {
		r := newCertificates(t)
		previous := r.node.Swap(nil).Leaf
		r.previous = previous
		if c.change != nil {
			c.change(r)
		}

		if err := r.issue(time.Now().Add(c.elapsed)); err != nil {
			t.Fatal(err)
		}
		if got := r.node.Load().Leaf.Equal(previous); got != c.reused {
			t.Errorf("%s: reused is %v, want %v", name, got, c.reused)
		}
	}
}

func TestNodeCertificateIsRenewedOnlyWhenDue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newCertificates(t)
		r.previous = r.node.Load().Leaf

		const untilDue = 36 * time.Hour // between two renewals of the standby certificate
		advance(nodeLifetime - nodeRenewal - untilDue)
		r.renew(t)

		advance(untilDue - time.Minute)
		if !r.node.Load().Leaf.Equal(r.previous) {
			t.Error("the certificate was renewed before it was due")
		}

		advance(2 * time.Minute)
		if r.node.Load().Leaf.Equal(r.previous) {
			t.Error("the certificate was not renewed when it was due")
		}
	})
}

func TestNodeCertificateOfAFastClockIsReplaced(t *testing.T) {
	r := newCertificates(t)
	for _, now := range []time.Time{time.Now().AddDate(1, 0, 0), time.Now()} {
		if err := r.issue(now); err != nil {
			t.Fatal(err)
		}
		checkChain(t, r.currentIssuer().certificate, r.node.Load().Leaf, now)
	}
}

// restartServer opens the certificates as a node does whose cluster settings add a name.
func restartServer(t *testing.T, m *Manager) *x509.Certificate {
	t.Helper()
	files := Files{Certificate: m.dir.Path(datadir.CertificateFile), Optional: true}
	if err := m.OpenServer(ServerConfig{Names: []string{"localhost"}, Files: files}); err != nil {
		t.Fatal(err)
	}

	commit, err := m.PrepareServer(ServerConfig{Names: []string{"localhost", "keys.example.org"}, Files: files})
	if err != nil {
		t.Fatal(err)
	}
	commit()

	m.Server().OnChange(func() {})
	return m.Server().node.Load().Leaf
}

func TestNodeCertificateSurvivesRestarts(t *testing.T) {
	testenv.Slow(t)
	m := newTestManager(t)
	path := m.dir.Path(nodeCertificateFile)
	first := restartServer(t, m)
	if !restartServer(t, m).Equal(first) {
		t.Error("a restart changed the certificate")
	}

	badSignature := bytes.Clone(first.Raw)
	badSignature[len(badSignature)-1] ^= 1
	for name, damaged := range map[string][]byte{"empty": nil, "truncated": first.Raw[:100], "bad signature": badSignature} {
		if err := os.WriteFile(path, damaged, 0o600); err != nil {
			t.Fatal(err)
		}

		leaf := restartServer(t, m)
		if err := leaf.CheckSignatureFrom(m.apiIssuer().certificate); err != nil {
			t.Errorf("%s: the node serves an invalid certificate: %v", name, err)
		}
		if stored, err := os.ReadFile(path); err != nil || !bytes.Equal(stored, leaf.Raw) {
			t.Errorf("%s: the file must hold the new certificate and nothing else: %v", name, err)
		}
	}
}
