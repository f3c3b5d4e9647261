package cluster

import (
	"context"
	"fmt"
	"net"
	"time"

	"github.com/hashicorp/raft"

	"cryptoserve/cluster/transport"
	"cryptoserve/engine/record/directory"
)

// Network is what a node needs of the way to the other ones. The other side of each stream and call is authenticated as the
// member that it is said to be.
type Network interface {
	// Streams opens the way for Raft. Addresses are NODE@HOST:PORT.
	Streams() raft.StreamLayer
	// Call sends a request to a node and returns its answer.
	Call(ctx context.Context, node, address, method string, request []byte) ([]byte, error)
	// Handle sets what answers calls; nil ends that.
	Handle(func(ctx context.Context, from, method string, request []byte) ([]byte, error))
	// Drop closes every connection with a node, Recheck those with nodes that are not members any more: see Node.Member.
	Drop(node string)
	Recheck()
}

// resolver is a stream layer that is given node ids and looks up where the nodes are: in Raft's configuration the address of a
// node is its id, so that it can move without a change there.
type resolver struct {
	raft.StreamLayer
	node    string
	address func(node string) (string, bool)
}

// Dial opens a stream to a node.
func (r resolver) Dial(node raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	address, ok := r.address(string(node))
	if !ok {
		return nil, fmt.Errorf("the node %s is not a member", node)
	}
	return r.StreamLayer.Dial(node+"@"+raft.ServerAddress(address), timeout)
}

// Addr returns this node's id.
func (r resolver) Addr() net.Addr { return nodeAddr(r.node) }

type nodeAddr string

// Network returns "node".
func (nodeAddr) Network() string  { return "node" }
func (a nodeAddr) String() string { return string(a) }

// Member returns the SHA-256 of the SubjectPublicKeyInfo of a member's node key; ok is false for a stranger and for one that was
// removed. It is what a Network decides by.
func (n *Node) Member(id string) (key [32]byte, ok bool) {
	m := n.member(id)
	if m == nil || m.Status != directory.MemberActive {
		return key, false
	}
	return m.Key, true
}

// Address returns where an active member's cluster port is.
func (n *Node) Address(id string) (address string, ok bool) {
	m := n.member(id)
	if m == nil || m.Status != directory.MemberActive {
		return "", false
	}
	if v, ok := n.addressChanges.Load(id); ok {
		if v, ok := v.(addressChange); ok && v.from == m.Address {
			return v.to, true
		}
	}
	if t := n.learnedMember(id); t != nil && t.Key == m.Key {
		return t.Address, true // it may have moved while this node was away
	}
	return m.Address, true
}

// addressChange is a new address that a member announced. It counts until the record of the member has another address
// than it had then: of two nodes that are left neither can record anything before they have found each other.
type addressChange struct{ from, to string }

// recordAddressChange takes over where a member says that it is.
func (n *Node) recordAddressChange(id, address string) {
	if m := n.member(id); m != nil && directory.ValidNodeAddress(address) {
		n.addressChanges.Store(id, addressChange{m.Address, address})
	}
}

// member returns the record of a member. A node that has just started has an old state, or none, until a leader tells it what is
// committed: until then it goes by what it was told. With a lease its state is the newest, and who is not in it is no member,
// whoever said so: a bad member could else have told of nodes that outlive its removal.
func (n *Node) member(id string) *directory.Member {
	if m := n.View().Member(id); m != nil {
		return m
	}
	if n.Current() {
		return nil
	}
	for i := range n.cfg.Seeds {
		if n.cfg.Seeds[i].ID == id {
			return &n.cfg.Seeds[i]
		}
	}
	return n.learnedMember(id)
}

// learnedMember returns what another node said of a member when this one started, nil as soon as this one has had a lease.
func (n *Node) learnedMember(id string) *directory.Member {
	learned := n.learnedMembers.Load()
	if learned == nil || n.Current() {
		return nil
	}
	for i := range *learned {
		if (*learned)[i].ID == id {
			return &(*learned)[i]
		}
	}
	return nil
}

// Current reports whether this node holds a lease: then its state has every member that was recorded before the lease began.
func (n *Node) Current() bool { return !n.Expired(n.Lease()) }

// Over returns a cluster port as a Network.
func Over(t *transport.Transport) Network { return transportNetwork{t} }

type transportNetwork struct{ *transport.Transport }

func (p transportNetwork) Streams() raft.StreamLayer {
	return transport.Streams[raft.ServerAddress](p.Transport)
}

func (p transportNetwork) Call(ctx context.Context, node, address, method string, request []byte) ([]byte, error) {
	return p.Transport.Call(ctx, transport.Peer{ID: node, Address: address}, method, request)
}

func (p transportNetwork) Handle(h func(ctx context.Context, from, method string, request []byte) ([]byte, error)) {
	if h == nil {
		p.Transport.Handle(nil)
		return
	}
	p.Transport.Handle(func(ctx context.Context, from, method string, request []byte) ([]byte, error) {
		response, err := h(ctx, from, method, request)
		if err != nil {
			// The other node is a member: it may know why.
			return nil, &transport.RemoteError{Code: codeFailed, Detail: err.Error()}
		}
		return response, nil
	})
}

// codeFailed is the code of every error that serve gives.
const codeFailed = "failed"
