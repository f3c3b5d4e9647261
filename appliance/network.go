package appliance

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"cryptoserve/cluster"
	"cryptoserve/cluster/transport"
)

// methodMembers is the node call that asks a member whom it knows. What it answers is a list of memberEntry as JSON.
const methodMembers = "members"

// askTimeout bounds one question to another node about the members.
const askTimeout = 2 * time.Second

// openAuthority takes the cluster CA from the node's identity.
func (n *node) openAuthority() error {
	if len(n.identity.CACertificate) == 0 {
		if n.config.Cluster.Listen == "" {
			return nil // an older node: the state has it
		}
		return errors.New("this node was made by an older program: start it once without cluster.listen, then with it")
	}
	return n.readAuthority()
}

func (n *node) useAuthority(certificate, wrapped []byte) error {
	parsed, err := x509.ParseCertificate(certificate)
	if err != nil {
		return fmt.Errorf("certificate of the cluster CA: %w", err)
	}
	signer, err := n.authoritySigner(parsed.PublicKey, wrapped)
	if err != nil {
		return err
	}
	n.authority.Store(&authority{parsed, signer})
	return nil
}

// openNetwork opens the cluster port. Until the engine is there it refuses those who want to join.
func (n *node) openNetwork() (err error) {
	n.members, err = openMemberList(n.config.DataDir, n.viewOrNil)
	if err != nil || n.config.Cluster.Listen == "" {
		return err
	}
	n.members.current = func() bool {
		c := n.opened.Load()
		return c != nil && c.Current()
	}
	log := n.log.With("part", "network")
	n.peerCertificate = &peerCertificate{node: n, log: log}
	n.network, err = transport.Listen(transport.Config{
		ClusterID: n.identity.ClusterID, NodeID: n.identity.NodeID,
		Listen: n.config.Cluster.Listen, Advertise: n.config.Cluster.Advertise,
		Certificate: n.peerCertificate.get, Authority: n.authorityCertificate,
		Member: n.members.Member, Unknown: n.askMembers, Join: &n.joins, Log: log,
	})
	if err != nil {
		return fmt.Errorf("the cluster port: %w", err)
	}
	n.onClose(n.network)
	n.onClose(closer(n.awaitOrderReply))
	return nil
}

func (n *node) viewOrNil() *cluster.View {
	if c := n.opened.Load(); c != nil {
		return c.View()
	}
	return nil
}

func (n *node) authorityCertificate() *x509.Certificate { return n.authority.Load().certificate }

// askMembers asks the members that are known for the members that they know, because one turned up that this node does not. It
// runs one at a time.
func (n *node) askMembers(ctx context.Context, stranger string) {
	for _, m := range n.members.all() {
		if m.Removed || m.ID == n.identity.NodeID || m.ID == stranger {
			continue
		}
		answer, err := n.call(ctx, m, methodMembers)
		if err != nil {
			continue
		}
		var entries []memberEntry
		if err := json.Unmarshal(answer, &entries); err != nil {
			n.log.Warn("a member answered with a list of members that cannot be read", "member", m.ID, "error", err)
			continue
		}
		n.members.learn(entries)
		if _, known := n.members.Member(stranger); known {
			return
		}
	}
}

// call asks a member a question that needs no details.
func (n *node) call(ctx context.Context, m memberEntry, method string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	return n.request(ctx, m, method, nil)
}

func (n *node) request(ctx context.Context, m memberEntry, method string, request []byte) ([]byte, error) {
	return n.network.Call(ctx, transport.Peer{ID: m.ID, Address: m.Address}, method, request)
}

// ownCalls is the cluster port as the cluster uses it, with the call that the appliance answers itself.
type ownCalls struct {
	cluster.Network
	node *node
}

// Handle sets who answers the other calls of other nodes.
func (o ownCalls) Handle(handle func(ctx context.Context, from, method string, request []byte) ([]byte, error)) {
	if handle == nil {
		o.Network.Handle(nil)
		return
	}
	o.Network.Handle(func(ctx context.Context, from, method string, request []byte) ([]byte, error) {
		switch method {
		case methodMembers:
			return json.Marshal(o.node.members.all())
		case methodFacts:
			return json.Marshal(o.node.facts(ctx))
		case methodBackups:
			return json.Marshal(o.node.ownBackups(ctx))
		case methodBackupPart:
			return o.node.ownPart(request)
		case methodAudit:
			return answering(ctx, request, o.node.audit.Search)
		case methodWork:
			return answering(ctx, request, o.node.audit.Work)
		case methodCosign:
			return o.node.cosignFor(ctx, request)
		case methodProve:
			return toMember(o.node.proofFor(ctx, string(request)))
		case methodTile:
			return toMember(o.node.ownTile(string(request)))
		case methodExtent:
			return answering(ctx, request, o.node.extent)
		case methodLines:
			return o.node.ownLines(ctx, request)
		case methodSeal:
			return o.node.handleSeal(from, request)
		case methodShutdown:
			return nil, o.node.handleShutdown(from, request)
		case methodSplitBrain:
			o.node.handleSplitBrain(from)
			return nil, nil
		case methodUpgrade:
			return o.node.handleUpgrade(ctx, from, request)
		case methodSpent:
			return nil, o.node.hearSpent(request)
		case methodAuthority:
			return o.node.authority.Load().certificate.Raw, nil
		}
		return handle(ctx, from, method, request)
	})
}

// peerCertificate is what the node shows on the cluster port. It is replaced when half of its lifetime is over.
type peerCertificate struct {
	node *node
	log  *slog.Logger

	renewing sync.Mutex
	current  atomic.Pointer[tls.Certificate]
}

func (c *peerCertificate) get() (*tls.Certificate, error) {
	if cert := c.current.Load(); cert != nil && !due(cert.Leaf, now()) {
		return cert, nil
	}
	c.renewing.Lock()
	defer c.renewing.Unlock()
	at := now()
	before := c.current.Load()
	if before != nil && !due(before.Leaf, at) {
		return before, nil
	}
	n := c.node
	cert, err := n.newPeerCertificate(at)
	if err == nil {
		c.current.Store(cert)
		return cert, nil
	}
	if before != nil && at.Before(before.Leaf.NotAfter) {
		c.log.Warn("the node's certificate could not be renewed; it is tried again", "error", err, "until", before.Leaf.NotAfter)
		return before, nil
	}
	return nil, fmt.Errorf("certificate of the node: %w", err)
}

func (n *node) newPeerCertificate(now time.Time) (*tls.Certificate, error) {
	key, ca := n.token.NodeSigner(), n.authority.Load()
	der, err := transport.NodeCertificate(ca.certificate, ca.signer, n.identity.ClusterID, n.identity.NodeID, key.Public(), now)
	if err != nil {
		return nil, err
	}
	leaf, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, err
	}
	return &tls.Certificate{Certificate: [][]byte{der, ca.certificate.Raw}, PrivateKey: key, Leaf: leaf}, nil
}

// due reports whether half of a certificate's life is over, or has not begun: a clock that was set right makes it one of the
// future.
func due(leaf *x509.Certificate, now time.Time) bool {
	return now.Before(leaf.NotBefore) || now.After(leaf.NotBefore.Add(leaf.NotAfter.Sub(leaf.NotBefore)/2))
}

// joinDoor answers those who want to join once the engine is there.
type joinDoor struct{ handler atomic.Pointer[http.Handler] }

func (d *joinDoor) open(h http.Handler) { d.handler.Store(&h) }

// ServeHTTP hands the request on, or says that it is too early.
func (d *joinDoor) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if h := d.handler.Load(); h != nil {
		(*h).ServeHTTP(w, r)
		return
	}
	http.Error(w, "this node is starting; try again", http.StatusServiceUnavailable)
}
