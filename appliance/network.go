package appliance

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"sync/atomic"
	"time"

	"cryptoserve/cluster"
	"cryptoserve/cluster/transport"
	"cryptoserve/engine/record/directory"
)

// methodMembers is the node call that asks a member whom it knows. What it answers is a list of memberEntry as JSON.
const methodMembers = "members"

// askTimeout bounds one question to another node about the members.
const askTimeout = 2 * time.Second

// openAuthority takes the cluster CA from the node's identity.
func (n *node) openAuthority() error {
	if len(n.identity.CACertificate) == 0 {
		if n.cfg.Cluster.Listen == "" {
			return nil // an older node: the state has it
		}
		return errors.New("this node was made by an older program: start it once without cluster.listen, then with it")
	}
	return n.pki.LoadCA()
}

// openNetwork opens the cluster port. Until the engine is there it refuses those who want to join.
func (n *node) openNetwork() (err error) {
	n.members, err = openMemberList(n.cfg.DataDir, n.viewOrNil)
	if err != nil || n.cfg.Cluster.Listen == "" {
		return err
	}
	n.members.current = func() bool {
		c := n.opened.Load()
		return c != nil && c.Current()
	}
	log := n.log.With("part", "network")
	certificate := n.pki.OpenPeer(log)
	n.network, err = transport.Listen(transport.Config{
		ClusterID: n.identity.ClusterID, NodeID: n.identity.NodeID,
		Listen: n.cfg.Cluster.Listen, Advertise: n.cfg.Cluster.Advertise,
		Certificate: certificate.Get, Authority: n.pki.CACertificate,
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
			return o.node.pki.CABytes(), nil
		}
		return handle(ctx, from, method, request)
	})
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

// methodAuthority is the node call that asks a member for its certificate of the CA, DER. Older programs do not answer it.
const methodAuthority = "authority"

// clusterRecord returns the cluster record, or nil until the replicated state has one.
func (n *node) clusterRecord() *directory.Cluster {
	if view := n.viewOrNil(); view != nil {
		return view.Cluster()
	}
	return nil
}

// peerCAs fetches the CA certificates of the other members, in DER.
func (n *node) peerCAs(ctx context.Context) (certificates [][]byte) {
	if n.network == nil {
		return nil
	}
	for _, m := range n.members.all() {
		if m.Removed || m.ID == n.identity.NodeID {
			continue
		}
		if der, err := n.call(ctx, m, methodAuthority); err == nil { // otherwise it is unavailable, or an older version
			certificates = append(certificates, der)
		}
	}
	return certificates
}
