package pki

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"log/slog"
	"net/url"
	"testing"
	"time"

	"cryptoserve/cluster/transport"
	"cryptoserve/engine"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/applications"
	"cryptoserve/engine/sys/certfile"
)

// issueToClient enrolls a KMIP client whose signing request asks for the names of the node "node_b".
func issueToClient(t *testing.T, m *Manager, key crypto.Signer) *x509.Certificate {
	t.Helper()
	n := enginetest.New(t, func(c *engine.Config) { c.Applications.ClientCA, c.Now, c.Clock = m, time.Now, nil })
	request, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{
		Subject:  pkix.Name{Organization: []string{"CryptoServe"}, CommonName: "node_b"},
		DNSNames: []string{"node_b"}, URIs: []*url.URL{transport.NodeURI("cluster_1", "node_b")},
	}, key)
	n.Check(err)
	client, err := n.Engine.Applications.EnrollKMIPClient(t.Context(), n.Call(), applications.KMIPEnrollment{
		Name: "client", KMIPCredential: applications.KMIPCredential{CSR: request},
	})
	n.Check(err)
	return client.Certificate
}

func newClientKey(t *testing.T) crypto.Signer {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	return key
}

// TestClientCertificateIsNoNodeCertificate uses the cluster CA, and a key that is even registered as a member's.
func TestClientCertificateIsNoNodeCertificate(t *testing.T) {
	m := newTestManager(t)
	ca, keys := m.clusterCA.Load(), map[string]crypto.Signer{"node_a": newClientKey(t), "node_b": newClientKey(t)}
	leaf := issueToClient(t, m, keys["node_b"])
	checkChain(t, ca.certificate, leaf, time.Now())
	if _, err := leaf.Verify(x509.VerifyOptions{Roots: certfile.Pool([]*x509.Certificate{ca.certificate})}); err == nil {
		t.Error("the certificate is valid for a server")
	}
	if leaf.VerifyHostname("node_b") == nil {
		t.Error("the certificate is valid for a hostname")
	}

	listen := func(id string, certificate func() (*tls.Certificate, error)) *transport.Transport {
		port, err := transport.Listen(transport.Config{
			ClusterID: "cluster_1", NodeID: id, Listen: "127.0.0.1:0", Certificate: certificate, Authority: m.CACertificate,
			Log: slog.New(slog.DiscardHandler),
			Member: func(id string) ([32]byte, bool) {
				der, err := x509.MarshalPKIXPublicKey(keys[id].Public())
				return sha256.Sum256(der), err == nil
			},
		})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = port.Close() })
		port.Handle(func(context.Context, string, string, []byte) ([]byte, error) { return nil, nil })
		return port
	}
	node := listen("node_a", peerCertificateFor(t, ca, "node_a", keys["node_a"], time.Now()))
	client := listen("node_b", func() (*tls.Certificate, error) {
		return &tls.Certificate{Certificate: [][]byte{leaf.Raw, ca.certificate.Raw}, PrivateKey: keys["node_b"]}, nil
	})
	if _, err := client.Call(t.Context(), transport.Peer{ID: "node_a", Address: node.Addr()}, "any", nil); !errors.Is(err, transport.ErrUnreachable) {
		t.Errorf("the client calls a node: %v", err)
	}
	if _, err := node.Call(t.Context(), transport.Peer{ID: "node_b", Address: client.Addr()}, "any", nil); !errors.Is(err, transport.ErrRefused) {
		t.Errorf("a node calls the client: %v", err)
	}
}

func TestClientCertificatesDuringCARotation(t *testing.T) {
	m, record := newTestManager(t), &entity.Cluster{}
	m.record = func() *entity.Cluster { return record }
	next, err := m.NewAPICA(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	record.NextAuthority = &next
	trusted, err := certfile.PublicCertificates(m.TrustPEM())
	if err != nil || len(trusted) != 2 {
		t.Fatalf("%d CAs are trusted during the rotation: %v", len(trusted), err)
	}
	checkChain(t, trusted[0], issueToClient(t, m, newClientKey(t)), time.Now())
	record.APIAuthority, record.NextAuthority = &next, nil
	checkChain(t, trusted[1], issueToClient(t, m, newClientKey(t)), time.Now())
}
