package fence

import "maps"

// peerLease bounds all leases that a peer may hold.
type peerLease struct {
	index uint64 // no later entry that this node has applied renews the lease
	until int64  // on this node's clock; 0 once the peer has released the lease
}

// PeerReleased reports that Release returned index on the given node, so that Wait can skip it. Call it once this node
// has applied that index. It has no effect on a lease that was renewed later, as after the peer's restart.
func (f *Fence) PeerReleased(node string, index uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()

	if f.leaseOf(node).index <= index {
		f.peers[node] = peerLease{index: index}
	}
}

// leaseOf returns the bound of a peer's lease. f.mu must be held.
func (f *Fence) leaseOf(node string) peerLease {
	if known, ok := f.peers[node]; ok {
		return known
	}
	return f.assumed
}

// forgetExpiredPeers keeps f.peers from growing. f.mu must be held.
func (f *Fence) forgetExpiredPeers(now int64) {
	if f.assumed.until > now { // it would replace a released lease
		return
	}

	maps.DeleteFunc(f.peers, func(_ string, known peerLease) bool { return known.until <= now })
}
