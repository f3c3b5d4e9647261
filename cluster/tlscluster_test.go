package cluster

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"cryptoserve/cluster/state/statetest"
	"cryptoserve/cluster/transport"
	"cryptoserve/engine/record/command"
)

const tlsClusterID = "cls_0123456789abcdef"

// tlsCluster is a testCluster over the real transport, in which each node has its own wall clock. Its connections are
// in memory, so it runs under testing/synctest.
type tlsCluster struct {
	*testCluster
	hosts map[string]*tlsHost
}

// newTLSCluster starts a voter for each of the given certificate ages. The first is the leader.
func newTLSCluster(t *testing.T, certificateAges ...time.Duration) *tlsCluster {
	t.Helper()
	g := &tlsCluster{
		testCluster: &testCluster{t: t, dir: t.TempDir(), nodes: map[string]*Node{}, adapt: func(*Config) {}},
		hosts:       map[string]*tlsHost{},
	}

	ca, key := newTestCA(t)
	for i, age := range certificateAges {
		h := &tlsHost{id: nodeID(i + 1), ca: ca, key: key, incoming: make(chan net.Conn), closed: make(chan struct{})}
		if err := h.issue(time.Now().Add(-age)); err != nil {
			t.Fatal(err)
		}
		g.hosts[h.id] = h
	}

	first := g.startHost(1)
	g.awaitReady(first)
	mustPropose(t, first, statetest.Seed()...)
	mustPropose(t, first, command.AddMember{Member: member(nodeID(1))})

	for i := 2; i <= len(g.hosts); i++ {
		g.startHost(i)
		g.completeJoin(first, i)
	}
	g.awaitVoters(len(g.hosts))

	return g
}

func newTestCA(t *testing.T) (*x509.Certificate, ed25519.PrivateKey) {
	t.Helper()
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: "test CA"}, NotBefore: time.Now().AddDate(-1, 0, 0), NotAfter: time.Now().AddDate(9, 0, 0),
		KeyUsage: x509.KeyUsageCertSign, BasicConstraintsValid: true, IsCA: true,
	}

	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	ca, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	return ca, key
}

func (g *tlsCluster) startHost(i int) *Node {
	g.t.Helper()
	h := g.hosts[nodeID(i)]

	hostAt := map[string]string{}
	for j := 1; j <= len(g.hosts); j++ {
		hostAt[member(nodeID(j)).Address] = nodeID(j)
		hostAt[statetest.NewJoin(j, 0, 0).Join.Address] = nodeID(j)
	}

	port, err := transport.Listen(transport.Config{
		ClusterID: tlsClusterID, NodeID: h.id, Listener: h, AddressMap: hostAt, Now: h.now, Certificate: h.certificate,
		Authority: func() *x509.Certificate { return h.ca },
		Member:    func(string) ([32]byte, bool) { return transport.KeyHash(h.ca), true },
		Dial:      func(ctx context.Context, _, id string) (net.Conn, error) { return g.hosts[id].connect(ctx) },
	})
	if err != nil {
		g.t.Fatal(err)
	}
	g.t.Cleanup(func() { _ = port.Close() })

	cfg := g.config(i, i > 1)
	cfg.Network = Over(port)
	n := mustOpen(g.t, cfg)
	g.t.Cleanup(func() { _ = n.raft.Shutdown().Error() }) // skip the leadership transfer in Close

	g.nodes[h.id] = n
	return n
}

// tlsHost is a node's wall clock, certificate and net.Listener.
type tlsHost struct {
	id       string
	ca       *x509.Certificate
	key      ed25519.PrivateKey // shared by the CA and all nodes
	offset   atomic.Int64
	incoming chan net.Conn
	closed   chan struct{}

	mu      sync.Mutex
	current *tls.Certificate
}

func (h *tlsHost) setClock(offset time.Duration) { h.offset.Store(int64(offset)) }

func (h *tlsHost) now() time.Time { return time.Now().Add(time.Duration(h.offset.Load())) }

// certificate renews as the appliance does: halfway through the lifetime, or if the certificate is not yet valid.
func (h *tlsHost) certificate() (*tls.Certificate, error) {
	h.mu.Lock()
	defer h.mu.Unlock()

	age := h.now().Sub(h.current.Leaf.NotBefore)
	if age < 0 || age > transport.CertificateLifetime/2 {
		if err := h.issue(h.now()); err != nil {
			return nil, err
		}
	}
	return h.current, nil
}

func (h *tlsHost) issue(at time.Time) error {
	der, err := transport.NodeCertificate(h.ca, h.key, tlsClusterID, h.id, h.key.Public(), at)
	if err != nil {
		return err
	}
	leaf, err := x509.ParseCertificate(der)
	if err != nil {
		return err
	}

	h.current = &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: h.key, Leaf: leaf}
	return nil
}

// connect opens a connection to h. The relays buffer it, so that both ends can write at once, as with a TLS alert.
func (h *tlsHost) connect(ctx context.Context) (net.Conn, error) {
	client, clientRelay := net.Pipe()
	server, serverRelay := net.Pipe()
	select {
	case h.incoming <- server:
	case <-h.closed:
		return nil, net.ErrClosed
	case <-ctx.Done():
		return nil, ctx.Err()
	}

	relay := func(to, from net.Conn) {
		_, _ = io.Copy(to, from)
		_ = to.Close()
	}
	go relay(clientRelay, serverRelay)
	go relay(serverRelay, clientRelay)

	return client, nil
}

func (h *tlsHost) Accept() (net.Conn, error) {
	select {
	case c := <-h.incoming:
		return c, nil
	case <-h.closed:
		return nil, net.ErrClosed
	}
}

func (h *tlsHost) Close() error {
	close(h.closed)
	return nil
}

func (h *tlsHost) Addr() net.Addr { return nodeAddr(h.id) }
