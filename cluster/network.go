package cluster

import (
	"context"
	"fmt"
	"net"
	"time"

	"github.com/hashicorp/raft"

	"cryptoserve/cluster/transport"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

// Network connects a node to its peers. It must authenticate the remote member of every stream and call.
type Network interface {
	// Streams returns the stream layer for Raft. Addresses have the form NODE@HOST:PORT.
	Streams() raft.StreamLayer
	// Call sends a peer RPC and returns the response.
	Call(ctx context.Context, node, address, method string, request []byte) ([]byte, error)
	// MeasureSkew returns how far a peer's wall clock is ahead of this node's.
	MeasureSkew(ctx context.Context, node, address string) (time.Duration, error)
	// Handle sets the handler for peer RPCs; nil removes it.
	Handle(func(ctx context.Context, from, method string, request []byte) ([]byte, error))
	// Drop closes all connections to a node. Recheck closes the connections to nodes that Node.Member no longer
	// accepts.
	Drop(node string)
	Recheck()
}

// resolver is a stream layer that resolves node IDs to addresses. The Raft configuration uses IDs as addresses, so a
// node can change its address without a configuration change.
type resolver struct {
	raft.StreamLayer
	node    string
	address func(node string) (string, bool)
}

// Dial opens a stream to a node.
func (r resolver) Dial(node raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	address, ok := r.address(string(node))
	if !ok {
		return nil, fmt.Errorf("node %s is not a member", node)
	}
	return r.StreamLayer.Dial(node+"@"+raft.ServerAddress(address), timeout)
}

// Addr returns this node's ID.
func (r resolver) Addr() net.Addr { return nodeAddr(r.node) }

type nodeAddr string

// Network returns "node".
func (nodeAddr) Network() string  { return "node" }
func (a nodeAddr) String() string { return string(a) }

// Member returns the SHA-256 of the SubjectPublicKeyInfo of a member's node key. ok is false for unknown and removed
// nodes. A Network uses it to authenticate peers.
func (n *Node) Member(id string) (key [32]byte, ok bool) {
	m := n.member(id)
	if m == nil || m.Status != entity.MemberActive {
		return key, false
	}
	return m.Key, true
}

// Address returns the cluster address of an active member.
func (n *Node) Address(id string) (address string, ok bool) {
	m := n.member(id)
	if m == nil || m.Status != entity.MemberActive {
		return "", false
	}
	if v, ok := n.addressChanges.Load(id); ok {
		if v, ok := v.(addressChange); ok && v.from == m.Address {
			return v.to, true
		}
	}
	if t := n.learnedMember(id); t != nil && t.Key == m.Key {
		return t.Address, true // the address may have changed while this node was down
	}
	return m.Address, true
}

// addressChange is a new address that a member announced at startup. It overrides the address in the member record
// until that record is updated. The override is needed because updating the record takes a quorum, and the nodes may be
// unable to form one without knowing the new address.
type addressChange struct{ from, to string }

// recordAddressChange stores the address that a member announced.
func (n *Node) recordAddressChange(id, address string) {
	if m := n.member(id); m != nil && entity.ValidNodeAddress(address) {
		n.addressChanges.Store(id, addressChange{m.Address, address})
	}
}

// member returns a member record, or nil if the member is unknown or Removed. A node that has just started has a stale
// or empty state, so it falls back to Config.Seeds and to the members that peers reported. Once the node holds a lease,
// it uses only the replicated state. Otherwise a compromised peer could report fake members, and they would still be
// accepted after that peer was removed.
func (n *Node) member(id string) *entity.Member {
	if n.Removed(id) {
		return nil
	}
	if m := n.View().Member(id); m != nil {
		return m
	}
	if n.KnowsMembers() {
		return nil
	}
	for i := range n.cfg.Seeds {
		if n.cfg.Seeds[i].ID == id {
			return &n.cfg.Seeds[i]
		}
	}
	return n.learnedMember(id)
}

// learnedMember returns a member record that a peer reported at startup. It returns nil once this node has held a
// lease, because the node's own state is then up to date.
func (n *Node) learnedMember(id string) *entity.Member {
	learned := n.learnedMembers.Load()
	if learned == nil || n.KnowsMembers() {
		return nil
	}
	for i := range *learned {
		if (*learned)[i].ID == id {
			return &(*learned)[i]
		}
	}
	return nil
}

// Current reports whether this node holds a lease, in which case its state includes every member recorded before the
// lease began.
func (n *Node) Current() bool { return !n.Expired(n.Lease()) }

// Over adapts a Transport to the Network interface.
func Over(t *transport.Transport) Network { return transportNetwork{t} }

type transportNetwork struct{ *transport.Transport }

func (p transportNetwork) Streams() raft.StreamLayer {
	return transport.Streams[raft.ServerAddress](p.Transport)
}

func (p transportNetwork) Call(ctx context.Context, node, address, method string, request []byte) ([]byte, error) {
	peer := transport.Peer{ID: node, Address: address}
	if method == methodStatus || method == methodNodes || method == methodDigest {
		return p.Query(ctx, peer, method, request)
	}
	return p.Transport.Call(ctx, peer, method, request)
}

// MeasureSkew sends the cheapest request that every version knows. Each response carries the peer's time.
func (p transportNetwork) MeasureSkew(ctx context.Context, node, address string) (time.Duration, error) {
	request, err := command.Marshal(indexRequest{})
	if err != nil {
		return 0, err
	}

	if _, err := p.Call(ctx, node, address, methodApplied, request); err != nil {
		return 0, err
	}
	return p.Skew(node), nil
}

func (p transportNetwork) Handle(h func(ctx context.Context, from, method string, request []byte) ([]byte, error)) {
	if h == nil {
		p.Transport.Handle(nil)
		return
	}
	p.Transport.Handle(func(ctx context.Context, from, method string, request []byte) ([]byte, error) {
		response, err := h(ctx, from, method, request)
		if err != nil {
			// The caller is an authenticated member, so it may see the error text.
			return nil, &transport.RemoteError{Code: codeFailed, Detail: err.Error()}
		}
		return response, nil
	})
}

// codeFailed is the remote error code for all errors from serve.
const codeFailed = "failed"
