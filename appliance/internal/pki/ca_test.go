package pki

import (
	"bytes"
	"context"
	"crypto"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"log/slog"
	"testing"
	"time"

	"cryptoserve/appliance/internal/host"
	"cryptoserve/cluster/transport"
	"cryptoserve/tools/dev/testenv"
)

// shiftClock offsets the appliance clock for the rest of the test.
func shiftClock(t *testing.T, by time.Duration) {
	t.Helper()
	before := host.Now
	host.Now = func() time.Time { return time.Now().Add(by) }
	t.Cleanup(func() { host.Now = before })
}

// peerCertificateFor returns a source for the certificate that a node presents on its cluster port.
func peerCertificateFor(t *testing.T, ca *issuer, id string, key crypto.Signer, at time.Time) func() (*tls.Certificate, error) {
	t.Helper()
	der, err := transport.NodeCertificate(ca.certificate, ca.signer, "cluster_1", id, key.Public(), at)
	if err != nil {
		t.Fatal(err)
	}
	return func() (*tls.Certificate, error) {
		return &tls.Certificate{Certificate: [][]byte{der, ca.certificate.Raw}, PrivateKey: key}, nil
	}
}

func checkChain(t *testing.T, ca, leaf *x509.Certificate, at time.Time) {
	t.Helper()
	roots := x509.NewCertPool()
	roots.AddCert(ca)
	if _, err := leaf.Verify(x509.VerifyOptions{Roots: roots, CurrentTime: at, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny}}); err != nil {
		t.Errorf("a certificate of %v under the CA of %v: %v", leaf.NotBefore, ca.NotBefore, err)
	}
}

// TestAuthorityRenewsItself checks that the CA certificate is renewed after 18 years without a restart. Certificates
// issued under either CA certificate verify against the other, so nodes and clients can use the previous one until its
// expiry, which is reported.
func TestAuthorityRenewsItself(t *testing.T) {
	m := newTestManager(t)
	first := m.clusterCA.Load().certificate
	if err := renewAsLeader(m); err != nil || m.clusterCA.Load().certificate != first {
		t.Fatalf("renewed on its first day: %v", err)
	}
	shiftClock(t, caLifetime-caOverlap+time.Hour)
	if err := m.Server().issue(host.Now()); err != nil {
		t.Fatal(err)
	}
	old := m.Server().node.Load().Leaf
	if err := renewAsLeader(m); err != nil {
		t.Fatal(err)
	}
	renewed := m.clusterCA.Load().certificate
	if renewed == first || renewed.NotAfter.Before(host.Now().Add(caRenewedLifetime-time.Hour)) {
		t.Fatalf("the CA ends at %v", renewed.NotAfter)
	}
	if err := m.Server().issue(host.Now()); err != nil {
		t.Fatal(err)
	}
	checkChain(t, renewed, old, host.Now())
	checkChain(t, first, m.Server().standby.Load().Leaf, host.Now())
	checkChain(t, renewed, m.Server().standby.Load().Leaf, host.Now())
	if !bytes.Equal(m.CABytes(), renewed.Raw) {
		t.Error("who joins is told of the former certificate")
	}
	for _, c := range []struct {
		at    time.Time
		tells bool
	}{{first.NotAfter.Add(-caOverlap - time.Hour), false}, {first.NotAfter.Add(-time.Hour), true}, {first.NotAfter.Add(time.Hour), true}} {
		if (m.RenewalFinding(c.at) != nil) != c.tells {
			t.Errorf("at %v: %v", c.at, m.RenewalFinding(c.at))
		}
	}
	if err := renewAsLeader(m); err != nil || m.clusterCA.Load().certificate != renewed {
		t.Errorf("renewed twice: %v", err)
	}
	id, err := m.dir.ReadIdentity()
	if err != nil || !bytes.Equal(id.CACertificate, renewed.Raw) || !bytes.Equal(id.FormerCA, first.Raw) {
		t.Errorf("the next start has another CA: %v", err)
	}
}

// TestExpiredAuthorityIsRenewed checks that a site recovers if its CA certificate expired while it was shut down.
func TestExpiredAuthorityIsRenewed(t *testing.T) {
	testenv.Slow(t)
	m := newTestManager(t)
	shiftClock(t, caLifetime+24*time.Hour)
	if err := m.LoadCA(); err != nil {
		t.Fatal(err)
	}
	if end := m.clusterCA.Load().certificate.NotAfter; end.Before(host.Now()) {
		t.Errorf("the CA ended at %v", end)
	}
}

// TestAuthorityOfAFastClock covers a cluster created while the clock was a year ahead. Its nodes must keep working
// after the clock is corrected, with or without a restart. A clock that is briefly far behind, as on a host without an
// RTC battery, must do no harm.
func TestAuthorityOfAFastClock(t *testing.T) {
	testenv.Slow(t)
	for name, renew := range map[string]func(*Manager) error{
		"started again": (*Manager).LoadCA, "running": renewAsLeader,
	} {
		t.Run(name, func(t *testing.T) {
			m := newTestManager(t)
			first := m.clusterCA.Load().certificate
			shiftClock(t, -365*24*time.Hour)
			if err := renew(m); err != nil {
				t.Fatal(err)
			}
			next := m.clusterCA.Load().certificate
			if host.Now().Before(next.NotBefore) || next.NotAfter.Before(first.NotAfter) {
				t.Errorf("a CA of %v to %v became one of %v to %v", first.NotBefore, first.NotAfter, next.NotBefore, next.NotAfter)
			}
			if err := m.Server().issue(host.Now()); err != nil {
				t.Fatal(err)
			}
			checkChain(t, next, m.Server().node.Load().Leaf, host.Now())
		})
	}
}

// TestRenewedByAllNodes checks that nodes starting in the same second after the CA certificate expired agree on one new
// certificate, and keep reporting the one that clients still have.
func TestRenewedByAllNodes(t *testing.T) {
	testenv.Slow(t)
	m := newTestManager(t)
	first := m.clusterCA.Load().certificate
	shiftClock(t, caLifetime-caStartupRenewal+time.Hour)
	made := make([]*x509.Certificate, 2)
	for i := range made {
		var err error
		if made[i], err = m.clusterCA.Load().renew(host.Now()); err != nil {
			t.Fatal(err)
		}
	}
	if supersedes(made[0], made[1], host.Now()) == supersedes(made[1], made[0], host.Now()) {
		t.Error("each keeps its own")
	}
	for _, c := range made {
		if err := m.replaceCA(c); err != nil {
			t.Fatal(err)
		}
	}
	if m.previous.Load() != first || m.RenewalFinding(host.Now()) == nil {
		t.Error("nobody is told that the certificate ends that programs have")
	}
}

// TestAuthorityRenewedByAFastClock checks that peers can immediately use a CA certificate renewed by a node whose clock
// is ahead, and that they compare their own against it for a day. They never adopt a certificate that is not yet valid.
func TestAuthorityRenewedByAFastClock(t *testing.T) {
	signer, at := newSigner(t), time.Now().Truncate(time.Second)
	certificate := func(made time.Time) *x509.Certificate {
		der, err := newCACertificate("cluster_1", signer, made)
		if err != nil {
			t.Fatal(err)
		}
		c, err := x509.ParseCertificate(der)
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	former, fast := certificate(at.Add(caOverlap-caLifetime)), at.Add(caSettleTime/2)
	next, err := (&issuer{former, signer}).renew(fast)
	if err != nil || !supersedes(next, former, at) {
		t.Fatalf("%v: the others do not take it", err)
	}
	shown, err := peerCertificateFor(t, &issuer{next, signer}, "node_a", newSigner(t), at)()
	if err != nil {
		t.Fatal(err)
	}
	leaf, err := x509.ParseCertificate(shown.Certificate[0])
	if err != nil {
		t.Fatal(err)
	}
	checkChain(t, next, leaf, at)
	if !renewedAt(next).Equal(fast) {
		t.Errorf("made at %v, not %v", renewedAt(next), fast)
	}
	if supersedes(certificate(at.Add(caBackdate+time.Minute)), former, at) {
		t.Error("they take one that is not valid yet")
	}
}

// TestNodesTrustBothAuthorities checks that a node with the renewed CA certificate and a node without it, such as one
// on the released version, can connect in both directions.
func TestNodesTrustBothAuthorities(t *testing.T) {
	signer := newSigner(t)
	at := time.Now()
	der, err := newCACertificate("cluster_1", signer, at.Add(caOverlap-caLifetime))
	if err != nil {
		t.Fatal(err)
	}
	certificate, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	former := &issuer{certificate, signer}
	next, err := former.renew(at)
	if err != nil || !supersedes(next, certificate, at) || supersedes(certificate, next, at) {
		t.Fatalf("%v: the renewed certificate does not succeed the former one", err)
	}
	other, err := (&issuer{certificate, newSigner(t)}).renew(at)
	if err == nil && supersedes(other, certificate, at) {
		t.Error("a certificate of another key succeeds")
	}
	keys := map[string]*flakySigner{"node_a": newSigner(t), "node_b": newSigner(t)}
	ports := map[string]*transport.Transport{}
	for id, ca := range map[string]*issuer{"node_a": former, "node_b": {next, signer}} {
		peer := peerCertificateFor(t, ca, id, keys[id], at)
		ports[id], err = transport.Listen(transport.Config{
			ClusterID: "cluster_1", NodeID: id, Listen: "127.0.0.1:0", Certificate: peer, Log: slog.New(slog.DiscardHandler),
			Authority: func() *x509.Certificate { return ca.certificate },
			Member: func(id string) (hash [32]byte, ok bool) {
				der, err := x509.MarshalPKIXPublicKey(keys[id].Public())
				return sha256.Sum256(der), err == nil
			},
		})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			if err := ports[id].Close(); err != nil {
				t.Error(err)
			}
		})
		ports[id].Handle(func(_ context.Context, from, _ string, _ []byte) ([]byte, error) { return []byte(from), nil })
	}
	for from, to := range map[string]string{"node_a": "node_b", "node_b": "node_a"} {
		answer, err := ports[from].Call(t.Context(), transport.Peer{ID: to, Address: ports[to].Addr()}, "any", nil)
		if err != nil || string(answer) != from {
			t.Errorf("%s calls %s: %q, %v", from, to, answer, err)
		}
	}
}

// TestClientsOfAFastClock covers a cluster created while the clock was an hour ahead. The CA certificate given to
// clients must be valid after the clock is corrected, as must the certificate of a node awaiting initial setup.
func TestClientsOfAFastClock(t *testing.T) {
	testenv.Slow(t)
	shiftClock(t, time.Hour)
	m := newTestManager(t)
	ca := m.clusterCA.Load().certificate
	waiting, err := TemporaryCertificate([]string{"localhost"})
	if err != nil {
		t.Fatal(err)
	}
	shiftClock(t, 0)
	if err := m.Server().issue(host.Now()); err != nil { // a running node does this within seconds
		t.Fatal(err)
	}
	checkChain(t, ca, m.Server().node.Load().Leaf, host.Now())
	for _, at := range []time.Time{time.Unix(1, 0), host.Now(), host.Now().AddDate(50, 0, 0)} {
		checkChain(t, waiting.Leaf, waiting.Leaf, at)
	}
}
